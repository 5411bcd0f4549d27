/**
 * Starts and watches the processes that `up` keeps running: `cotal deliver` and `cotal manager`, each in its own
 * session (U5).
 *
 * `spawn` checks for a stop mark before it starts a process and again right after it. `cotal down` writes the mark
 * first and looks for processes afterwards, so one of the two always notices the other (U3).
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readFileSync, statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Numbers } from '../domain/daemon/numbers.ts';
import { isSame } from '../domain/launcher/process-record.ts';
import { causeOf, restartWait } from '../domain/launcher/restart.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import type { ChildName, ExitFact } from '../machines/launcher/child.machine.ts';
import {
  isStopped,
  logPath,
  type ProcessName,
  readProcess,
  recordStarting,
  restoreRecord,
} from '../services/local/process-record.ts';
import { lookAt, startOf } from '../services/local/processes.ts';
import { type Plane, servesAs } from '../services/nats/rails/serving-probe.ts';
import type { Journal } from '../services/ports.ts';
import type { ChildServices } from './bind-launcher.ts';
import { endSchema } from './end-report.ts';
import { when } from './when.ts';

const LOOK_AGAIN_MS = 100;
/** Added to the remaining life of a lease row, so that a restart does not come just before it expires. */
const EXPIRY_MARGIN_MS = 250;
const COMMAND: Readonly<Record<ChildName, string>> = { delivery: 'deliver', manager: 'manager' };

export interface ChildrenOptions {
  readonly root: string;
  readonly space: string;
  readonly numbers: Numbers;
  readonly journal: Journal;
  /** Where the child's stderr goes: to ours, or to its log file. */
  readonly output: 'inherit' | 'log';
  /** The broker's address. Known only once the broker is running. */
  broker(): { url: string; tls: boolean };
  /** Called before each start: issues credentials that are missing or about to expire. */
  prepareCredentials(): Promise<unknown>;
  /** Asks the broker whether a child is serving. Answers are undefined if the broker cannot be reached. */
  readonly plane: PlaneProbe;
  /** Additional command-line arguments of a child. */
  wordsFor?(what: ChildName): readonly string[];
}

export interface PlaneProbe {
  look(): Promise<Plane | undefined>;
  /** The manager whose lease row says that it is ready. */
  manager(): Promise<{ incarnation: string } | undefined>;
  close(): Promise<void>;
}

interface Kept {
  readonly child: ChildProcess;
  readonly incarnation: string;
  /** What the child reported about its own end. */
  said: string;
  readonly exit: Promise<ExitFact>;
}

export function childServices(options: ChildrenOptions): ChildServices {
  const { root, space, numbers, journal, plane } = options;
  const kept = new Map<number, Kept>();
  const adoptedAt = new Map<number, number>();
  const nameOf = (what: ChildName): ProcessName => ({ root, what, space });

  const serves = async (what: ChildName, incarnation: string | undefined): Promise<boolean> => {
    if (what === 'manager') {
      const seen = await plane.manager();
      return seen !== undefined && (incarnation === undefined || seen.incarnation === incarnation);
    }
    const seen = await plane.look();
    return seen !== undefined && servesAs(seen, incarnation);
  };

  return {
    journal,
    numbers,

    running: (name) => {
      restoreRecord(nameOf(name));
      const record = readProcess(nameOf(name));
      if (record.kind !== 'running') return undefined;
      adoptedAt.set(record.pid, sizeOf(logPath(nameOf(name))));
      journal.tell('up.adopted', { what: name, pid: record.pid });
      const words = options.wordsFor?.(name) ?? [];
      const seen = lookAt(record.pid);
      if (seen.kind === 'alive' && words.some((word) => seen.argv?.includes(word) === false)) {
        journal.tell('up.unheeded', { what: name, options: words.join(' ') });
      }
      return record.pid;
    },

    spawn: async (what, signal) => {
      const name = nameOf(what);
      await options.prepareCredentials();
      if (signal.aborted || isStopped(name)) return { type: 'process.marked' };
      const { pid, kept: started } = start(options, what);
      let mayRun = false;
      try {
        recordStarting(name, { pid, start: startOf(pid) });
        mayRun = !isStopped(name);
      } finally {
        if (!mayRun) {
          started.child.kill('SIGKILL');
          await started.exit;
        }
      }
      if (!mayRun) return { type: 'process.marked' };
      kept.set(pid, started);
      return { type: 'process.spawned', pid };
    },

    watch: ({ pid }, tell) => {
      const own = kept.get(pid);
      let stopped = false;
      if (own !== undefined) {
        void own.exit.then((exit) => {
          if (!stopped) tell(exit);
        });
        return {
          stop: async () => {
            stopped = true;
          },
        };
      }
      return when(
        LOOK_AGAIN_MS,
        () => !isSame({ pid, start: '-' }, lookAt(pid)) || !isRecorded(nameOf, pid),
        () => tell({ type: 'process.exited', code: null, signal: null }),
      );
    },

    prove: ({ name, pid }, tell) =>
      when(
        LOOK_AGAIN_MS,
        async () => isStopped(nameOf(name)) || (await serves(name, kept.get(pid)?.incarnation)),
        async () => {
          await plane.close();
          // The child may have been marked as stopped while we waited for the broker.
          tell({ type: isStopped(nameOf(name)) ? 'process.marked' : 'serving.proved' });
        },
      ),

    explain: async ({ name, pid, code, signal }) => {
      const record = nameOf(name);
      const own = kept.get(pid);
      kept.delete(pid);
      const words = readSince(logPath(record), adoptedAt.get(pid) ?? sizeOf(logPath(record)));
      // A manager waits for its lease by itself.
      const seen = name === 'delivery' ? await plane.look() : undefined;
      await plane.close();
      const age = seen?.lease.kind === 'held' || seen?.lease.kind === 'unreadable' ? seen.lease.ageMs : undefined;
      const expiresInMs = age === undefined ? undefined : Math.max(0, numbers.leaseTtlMs - age) + EXPIRY_MARGIN_MS;
      const cause = causeOf({ code, signal });
      const said = own === undefined ? undefined : shaped(endSchema, readJson(new TextEncoder().encode(own.said)));
      return {
        asked:
          isStopped(record) || words.some((line) => /^(\S+ )?• (delivery|manager): received \S+, exiting/.test(line)),
        cause,
        reason:
          said?.end === 'lease-refused' && name === 'delivery'
            ? heldReason(readProcess(record).kind === 'running' || isAnswered(seen), expiresInMs)
            : (said?.message ?? `it ended (${cause}) without giving a reason; log: ${logPath(record)}`),
        waitMs: restartWait({ expiresInMs, most: numbers.restartWaitMs }),
      };
    },
  };
}

/** Either another daemon is serving, or a crashed one left its lease row behind. */
function heldReason(isServed: boolean, expiresInMs: number | undefined): string {
  if (isServed) return 'another delivery daemon holds the lease of this space';
  const rest = expiresInMs === undefined ? '' : `; it ends in ${Math.ceil(expiresInMs / 1000)} s at the latest`;
  return `the lease of a crashed holder has not expired yet${rest}`;
}

const isAnswered = (seen: Plane | undefined): boolean => seen?.responder !== undefined;

/** Whether the process record that we adopted still has this pid. */
const isRecorded = (nameOf: (what: ChildName) => ProcessName, pid: number): boolean =>
  (['delivery', 'manager'] as const).some((what) => {
    const record = readProcess(nameOf(what));
    return record.kind === 'running' && record.pid === pid;
  });

function start(options: ChildrenOptions, what: ChildName): { pid: number; kept: Kept } {
  const { root, space, output } = options;
  const { url, tls } = options.broker();
  const incarnation = randomBytes(12).toString('hex');
  const words = [
    COMMAND[what],
    '--space',
    space,
    '--root',
    root,
    '--server',
    url,
    ...(tls ? ['--tls'] : []),
    ...(options.wordsFor?.(what) ?? []),
  ];
  const log = output === 'log' ? openSync(logPath({ root, what, space }), 'a', 0o600) : undefined;
  try {
    const child = spawn(process.execPath, [...programOf(), ...words, '--launched', incarnation], {
      cwd: root,
      detached: true,
      stdio: ['ignore', log ?? 'ignore', log ?? 'inherit', 'pipe'],
    });
    child.on('error', () => {});
    if (child.pid === undefined) throw new Error(`${process.execPath} could not be started`);
    const exit = new Promise<ExitFact>((resolve) => {
      // Not `exit`: the reason for its end may not have been read then.
      child.once('close', (code, signal) => resolve({ type: 'process.exited', code, signal }));
    });
    const kept: Kept = { child, incarnation, said: '', exit };
    const said = child.stdio[3];
    said?.on('data', (bytes: Buffer) => {
      kept.said += bytes.toString('utf8');
    });
    said?.on('error', () => {});
    return { pid: child.pid, kept };
  } finally {
    if (log !== undefined) closeSync(log);
  }
}

/** Node options of every child. The small young generation saves memory when a daemon starts with a large backlog. */
const NODE_WORDS = ['--disable-warning=ExperimentalWarning', '--max-semi-space-size=16'];

/** Node options and the path of the CLI, either from source or from the build. */
function programOf(): string[] {
  const source = import.meta.url.endsWith('.ts');
  const file = fileURLToPath(new URL(source ? '../cli/cotal.ts' : '../cli/cotal.js', import.meta.url));
  return [...(source ? ['--conditions=plane3-source'] : []), ...NODE_WORDS, file];
}

const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

function readSince(path: string, from: number): string[] {
  try {
    return readFileSync(path).subarray(from).toString('utf8').split('\n');
  } catch {
    return [];
  }
}

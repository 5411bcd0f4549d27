/**
 * Starts and watches the processes that `up` keeps running: `cotal deliver` and `cotal manager`, each in its own
 * session.
 *
 * `spawn` checks for a stop mark before it starts a process and again right after it. `cotal down` writes the mark
 * first and looks for processes afterwards, so one of the two always notices the other.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Numbers } from '../domain/daemon/numbers.ts';
import { isSame, lackingOptions, optionOf } from '../domain/launcher/process-record.ts';
import { causeOf, restartWait } from '../domain/launcher/restart.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import type { ChildName, ExitFact } from '../machines/launcher/child.machine.ts';
import type { StdioMask } from '../services/local/processes/inherited-descriptors.ts';
import {
  isStopped,
  logPath,
  type ProcessName,
  readProcess,
  recordStarting,
} from '../services/local/processes/process-record.ts';
import { inspectProcess, startOf } from '../services/local/processes/processes.ts';
import { openLog } from '../services/local/workspace/files.ts';
import { readFileSync } from '../services/local/workspace/workspace-fs.ts';
import { type Plane, servesAs } from '../services/nats/rails/serving-probe.ts';
import type { Journal } from '../services/ports.ts';
import type { ChildServices } from './bind-launcher.ts';
import { endSchema } from './end-report.ts';
import { type BrokerAddress, type Survivor, stopIfMisdirected, survivorOf } from './survivors.ts';
import { when } from './when.ts';

const POLL_MS = 100;
/** Added to the remaining life of a lease row, so that a restart does not come just before it expires. */
const EXPIRY_MARGIN_MS = 250;
/** A manager gets this many times longer, because it waits for the daemon before it registers. */
const MANAGER_PATIENCE = 3;
const COMMAND: Readonly<Record<ChildName, string>> = { delivery: 'deliver', manager: 'manager' };

export interface ChildrenOptions {
  readonly root: string;
  readonly space: string;
  readonly numbers: Numbers;
  readonly journal: Journal;
  /** Where the child's stderr goes: to ours, or to its log file if `up` is detached. */
  readonly output: 'inherit' | 'log';
  /** Keeps the caller's descriptors from the child. */
  readonly mask?: StdioMask | undefined;
  /** The broker's address. Known only once the broker is running. */
  broker(): BrokerAddress;
  /** Its address before this run, if it had one. */
  readonly brokerBefore?: BrokerAddress | undefined;
  /** Whether the daemon waits for a lease that another one holds. */
  readonly standby?: boolean;
  /** Whether this run has stopped a daemon before it started the broker. */
  hasStoppedDaemon?(): boolean;
  readonly progress?: (line: string) => void;
  /** Called before each start: issues credentials that are missing or about to expire. */
  prepare(what: ChildName): Promise<unknown>;
  /** Asks the broker whether a child is serving. Answers are undefined if the broker cannot be reached. */
  readonly plane: PlaneProbe;
  /** Additional command-line arguments of a child. */
  wordsFor?(what: ChildName): readonly string[];
}

export interface PlaneProbe {
  look(): Promise<Plane | undefined>;
  /** Whether this run of a daemon answers, serving or not. */
  answers(incarnation: string): Promise<boolean | undefined>;
  /** The manager whose lease row says that it is ready. */
  manager(): Promise<{ incarnation: string } | undefined>;
  close(): Promise<void>;
}

interface Kept {
  readonly child: ChildProcess;
  readonly argv: readonly string[];
  /** What the child reported about its own end. */
  said: string;
  readonly exit: Promise<ExitFact>;
}

export function childServices(options: ChildrenOptions): ChildServices {
  const { root, space, numbers, journal, plane } = options;
  const kept = new Map<number, Kept>();
  const adopted = new Map<number, Survivor & { readonly logSize: number }>();
  const nameOf = (what: ChildName): ProcessName => ({ root, what, space });
  /** Also true once a surviving daemon has ended: without its broker, it could not release its lease. */
  let awaitsLease = options.standby === true;
  /** That of its bucket, once a lease was seen. */
  let { leaseTtlMs } = numbers;
  let hasLooked = false;

  /** Lease and liveness must report this very process, by the id of its `--launched`: another machine's daemon is not it. */
  const serves = async (what: ChildName, argv: readonly string[] = []): Promise<boolean> => {
    const incarnation = optionOf(argv, '--launched');
    if (what === 'manager') {
      const seen = await plane.manager();
      return seen !== undefined && (incarnation === undefined || seen.incarnation === incarnation);
    }
    const seen = await plane.look();
    if (seen === undefined) return false;
    if (servesAs(seen, incarnation)) return true;
    if (!argv.includes('--standby') || incarnation === undefined) return false;
    if (seen.lease.kind === 'held' && !isAnswered(seen))
      options.progress?.('waiting for the lease of a crashed daemon');
    return servesAs(seen) && (await plane.answers(incarnation)) === true;
  };

  return {
    journal,
    patienceMs: (name) =>
      numbers.launchPatienceMs * (name === 'manager' ? MANAGER_PATIENCE : 1) + (awaitsLease ? leaseTtlMs : 0),

    running: async (what) => {
      const addresses = { now: options.broker(), before: options.brokerBefore };
      const wasAstray = await stopIfMisdirected(options, what, addresses);
      const survivor = survivorOf(nameOf(what));
      awaitsLease ||= what === 'delivery' && (wasAstray || hasLooked || options.hasStoppedDaemon?.() === true);
      hasLooked ||= what === 'delivery';
      if (survivor === undefined) return undefined;
      const { pid, argv } = survivor;
      adopted.set(pid, { ...survivor, logSize: sizeOf(logPath(nameOf(what))) });
      journal.tell('up.adopted', { what, pid });
      const lacking = argv ? lackingOptions(argv, options.wordsFor?.(what) ?? []) : [];
      if (lacking.length > 0) journal.tell('up.unheeded', { what, options: lacking.join(' ') });
      return pid;
    },

    spawn: async (what, signal) => {
      const name = nameOf(what);
      await options.prepare(what);
      if (signal.aborted || isStopped(name)) return { type: 'process.marked' };
      const { pid, kept: started } = start(options, what, awaitsLease);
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
        POLL_MS,
        () => !isSame(adopted.get(pid) ?? { pid, start: '-' }, inspectProcess(pid)),
        () => tell({ type: 'process.exited', code: null, signal: null }),
      );
    },

    prove: ({ name, pid }, tell) =>
      when(
        POLL_MS,
        async () => isStopped(nameOf(name)) || (await serves(name, (kept.get(pid) ?? adopted.get(pid))?.argv)),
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
      const words = readSince(logPath(record), adopted.get(pid)?.logSize ?? sizeOf(logPath(record)));
      // A manager waits for its lease by itself.
      const seen = name === 'delivery' ? await plane.look() : undefined;
      await plane.close();
      const row = seen?.lease.kind === 'held' || seen?.lease.kind === 'unreadable' ? seen.lease : undefined;
      leaseTtlMs = row?.ttlMs ?? leaseTtlMs;
      const isPostdated = seen?.lease.kind === 'held' && seen.lease.isPostdated === true;
      // Only a standby replaces a row that the broker keeps.
      awaitsLease ||= isPostdated;
      const expiresInMs =
        row === undefined || isPostdated ? undefined : Math.max(0, leaseTtlMs - row.ageMs) + EXPIRY_MARGIN_MS;
      const cause = causeOf({ code, signal });
      const said = own === undefined ? undefined : shaped(endSchema, readJson(new TextEncoder().encode(own.said)));
      return {
        asked:
          isStopped(record) ||
          words.some((line) => /(^(\S+ )?|"msg":")• (delivery|manager): received \S+, exiting/.test(line)),
        cause,
        reason:
          said?.end === 'lease-refused' && name === 'delivery'
            ? heldReason(readProcess(record).kind === 'running' || isAnswered(seen), expiresInMs, options)
            : (said?.message ?? `it ended (${cause}) without giving a reason; log: ${logPath(record)}`),
        waitMs: restartWait({ expiresInMs, most: numbers.restartWaitMs }),
      };
    },
  };
}

/** Either another daemon is serving, or a crashed one left its lease row behind. */
function heldReason(isServed: boolean, expiresInMs: number | undefined, { output }: ChildrenOptions): string {
  const standby = `"cotal up${output === 'log' ? ' --detach' : ''} --standby"`;
  if (isServed) return `another delivery daemon holds the lease of this space; ${standby} runs beside it`;
  const rest = expiresInMs === undefined ? '' : `; it ends in ${Math.ceil(expiresInMs / 1000)} s at the latest`;
  return `the lease of a crashed holder has not expired yet${rest}; ${standby} waits for that`;
}

const isAnswered = (seen: Plane | undefined): boolean => seen?.responder !== undefined;

function start(options: ChildrenOptions, what: ChildName, awaitsLease: boolean): { pid: number; kept: Kept } {
  const { root, space, output, mask = [] } = options;
  const { url, tls } = options.broker();
  const words = [
    COMMAND[what],
    '--space',
    space,
    '--root',
    root,
    '--server',
    url,
    ...(tls ? ['--tls'] : []),
    ...(awaitsLease && what === 'delivery' ? ['--standby'] : []),
    ...(options.wordsFor?.(what) ?? []),
    '--launched',
    randomBytes(12).toString('hex'),
  ];
  const log = output === 'log' ? openLog(logPath({ root, what, space })) : undefined;
  try {
    const child = spawn(process.execPath, [...programOf(), ...words], {
      cwd: root,
      detached: true,
      stdio: ['ignore', log ?? 'ignore', log ?? 'inherit', 'pipe', ...mask.slice(4)],
    });
    child.on('error', () => {});
    if (child.pid === undefined) throw new Error(`${process.execPath} could not be started`);
    const exit = new Promise<ExitFact>((resolve) => {
      // Not `exit`: the reason for its end may not have been read then.
      child.once('close', (code, signal) => resolve({ type: 'process.exited', code, signal }));
    });
    const kept: Kept = { child, argv: words, said: '', exit };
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
const NODE_FLAGS = ['--max-semi-space-size=16'];

/** Node options and the path of the CLI, either from source or from the build. */
export function programOf(): string[] {
  const source = import.meta.url.endsWith('.ts');
  const file = fileURLToPath(new URL(source ? '../cli/cotal.ts' : '../cli/cotal.js', import.meta.url));
  return [...(source ? ['--conditions=plane3-source', '--preserve-symlinks'] : []), ...NODE_FLAGS, file];
}

const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

function readSince(path: string, from: number): string[] {
  try {
    const log = readFileSync(path);
    // A log that is shorter than before was rotated.
    return log.toString('utf8', from > log.length ? 0 : from).split('\n');
  } catch {
    return [];
  }
}

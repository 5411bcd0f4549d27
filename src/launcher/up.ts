/**
 * `cotal up`: connects the launcher machine to this machine's processes, files and broker, and determines the exit
 * code.
 */
import { createActor, type InspectionEvent } from 'xstate';
import { readManagerNumbers, readNumbers, readStoreCheck } from '../domain/config.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { AskedSettings } from '../domain/launcher/mesh-settings.ts';
import type { ChildName } from '../machines/launcher/child.machine.ts';
import type { ChildStatus, LauncherEnd } from '../machines/launcher/launcher.machine.ts';
import { brokerUrl, readSettings } from '../services/local/broker/saved-settings.ts';
import type { StdioMask } from '../services/local/processes/inherited-descriptors.ts';
import { hostOf, isStopped, knownProcesses, logPath, readProcess } from '../services/local/processes/process-record.ts';
import { type HttpAddresses, whyTaken } from '../services/local/workspace/http-addresses.ts';
import { refuseLostFiles } from '../services/local/workspace/lost-files.ts';
import { hideFromGit } from '../services/local/workspace/workspace.ts';
import type { Journal } from '../services/ports.ts';
import { bindLauncher } from './bind-launcher.ts';
import { watchBroker } from './broker-of-root.ts';
import { childServices } from './children.ts';
import { Mesh } from './mesh.ts';
import { planeProbe } from './plane-probe.ts';
import { RootLock } from './root-lock.ts';
import { stopper } from './stopper.ts';

export interface UpOptions {
  readonly root: string;
  readonly asked: AskedSettings;
  /** The folder of the mesh registry. Default: COTAL_HOME. */
  readonly home?: string;
  /** Whether to start a delivery daemon. Default: true. */
  readonly delivery?: boolean;
  /** Whether to start a manager. Default: true. */
  readonly manager?: boolean;
  readonly isForeground: boolean;
  /** Keeps the caller's descriptors from broker, daemon and manager. */
  readonly mask?: StdioMask | undefined;
  /** Whether to wait for another container that has the workspace, and for a lease that another daemon holds or has left. */
  readonly standby?: boolean;
  readonly journal: Journal;
  readonly progress: (line: string) => void;
  /** Called once, when the state of every child is known. */
  readonly onUp: (up: UpReport) => void;
  /** Receives every XState inspection event of the launcher's actors. */
  readonly inspect?: (event: InspectionEvent) => void;
  /** Where the children serve metrics. They are remembered once the mesh is recorded. */
  readonly http?: HttpAddresses;
  /** Additional command-line arguments of a child. */
  readonly wordsFor?: (what: ChildName) => readonly string[];
}

export interface UpReport {
  readonly healthy: boolean;
  readonly mode: 'auth' | 'open';
  /** `pid` is null for servers that somebody else runs. */
  readonly broker: { readonly pid: number | null; readonly url: string; readonly durability: 'strict' | 'relaxed' };
  /** Null if `up` runs none. `standby`: another daemon serves, and this one waits to take over. */
  readonly delivery: {
    readonly pid: number | null;
    readonly responder: 'bound' | 'unbound';
    readonly standby?: true;
  } | null;
  readonly manager: { readonly pid: number | null } | null;
  /** The parts that another program runs, each with the pid of that program. Absent if there is none. */
  readonly embedded?: Readonly<Partial<Record<ChildName, number>>>;
  /** `--retain`: the age at which posts leave the history. Absent if it is off. */
  readonly retainMs?: number;
  readonly log: string;
}

export interface UpEnded {
  readonly end: LauncherEnd;
  readonly message: string;
  /** What was left unchanged, and what to do next; may be empty. */
  readonly help: string;
  readonly code: 0 | 1;
}

/** The processes that `up` keeps running besides the broker, in the order they start. */
const CHILDREN: readonly ChildName[] = ['delivery', 'manager'];
const GOOD: ReadonlySet<LauncherEnd> = new Set(['launched', 'stopped']);

/** The parts that are left to a host. One that a command of the workspace serves is adopted instead. */
function embeddedParts(root: string, space: string): Partial<Record<ChildName, number>> {
  const embedded: Partial<Record<ChildName, number>> = {};
  for (const what of CHILDREN) {
    const name = { root, what, space };
    const pid = hostOf(name);
    if (pid !== undefined && readProcess(name).kind !== 'running') embedded[what] = pid;
  }
  return embedded;
}

/** @throws Plane3Error if an option or a setting in the environment is invalid, or keys or settings are lost; nothing was started then. */
export function createUp(options: UpOptions) {
  const { root, asked, isForeground, journal, progress, mask } = options;
  const { space } = asked;
  const numbers = readNumbers(process.env);
  // Only the manager uses its numbers, but it starts last: a wrong one would stop everything again.
  readManagerNumbers(process.env);
  const checksStore = readStoreCheck(process.env);
  refuseLostFiles({ ...options, space });
  // A mesh that was started as an open one stays open without the option.
  const before = readSettings(root);
  const isOpen = asked.open || before?.mode === 'open';
  if (isOpen && asked.tls) throw new Plane3Error('up.open-tls', {});
  const mesh = new Mesh({ root, home: options.home, asked, numbers, journal, progress, mask, checksStore });
  const plane = planeProbe({ mesh, space, timeoutMs: numbers.effectTimeoutMs });
  const lock = new RootLock(root, space);
  let brokerPid = 0;
  const embedded = embeddedParts(root, space);
  const isWanted = (what: ChildName): boolean => options[what] !== false && embedded[what] === undefined;
  // Only a daemon can stand by for a host: `up` counts a manager that waits for its lease as one that failed.
  const standsBy = (what: ChildName): boolean =>
    what === 'delivery' && options.standby === true && options.delivery !== false;

  const reportUp = (standing: Readonly<Partial<Record<ChildName, ChildStatus>>>): void => {
    lock.endStart();
    const { mode, durability } = mesh.settings;
    const retainMs = mode === 'auth' && mesh.settings.spaces[space]?.retainMs;
    if (mode === 'open') journal.tell('up.live-only');
    const { record, starting } = knownProcesses({ root, what: 'delivery', space });
    const manager = readProcess({ root, what: 'manager', space });
    options.onUp({
      healthy: Object.values(standing).every((each) => each === 'serving'),
      mode,
      broker: { pid: brokerPid || null, url: mesh.url, durability },
      delivery:
        standing.delivery === undefined
          ? null
          : {
              pid: record.kind === 'running' ? record.pid : (starting[0]?.pid ?? null),
              responder: standing.delivery === 'serving' ? 'bound' : 'unbound',
              ...(standing.delivery === 'serving' && record.kind !== 'running' && { standby: true }),
            },
      manager: standing.manager === undefined ? null : { pid: manager.kind === 'running' ? manager.pid : null },
      ...(Object.keys(embedded).length > 0 && { embedded }),
      ...(retainMs && { retainMs }),
      log: logPath({ root, what: 'delivery', space }),
    });
  };

  /** A child only logs this, and in the background nobody sees its log. */
  const warnIfTaken = async (what: ChildName): Promise<void> => {
    const address = isForeground ? undefined : options.http?.[what];
    const why = address && (await whyTaken(address));
    if (why) journal.tell('door.refused', { process: what, what: 'metrics', port: address.port, why });
  };

  const actor = createActor(
    bindLauncher({
      journal,
      children: childServices({
        root,
        space,
        numbers,
        journal,
        plane,
        output: isForeground ? 'inherit' : 'log',
        mask,
        // A node may have been replaced since the start.
        broker: () => ({ url: readSettings(root)?.servers?.join() ?? mesh.url, tls: mesh.settings.tls }),
        brokerBefore: before && { url: brokerUrl(before), tls: before.tls },
        standby: options.standby === true,
        hasStoppedDaemon: () => mesh.hasStoppedDaemon,
        progress,
        prepare: (what) => Promise.all([mesh.prepareCredentials(), warnIfTaken(what)]),
        ...(options.wordsFor === undefined ? {} : { wordsFor: options.wordsFor }),
      }),
      stop: stopper({ root, space, numbers, journal }),
      numbers,
      lock: () => lock.take(),
      awaitRoot: (tell) => lock.whenFree(tell),
      unlock: () => lock.release(),
      plan: async () => {
        hideFromGit(root);
        await mesh.plan();
      },
      findBroker: async () => {
        const found = await mesh.findBroker();
        brokerPid = found?.pid ?? 0;
        return found;
      },
      startBroker: async (signal) => {
        const started = await mesh.startBroker(signal);
        if (started.type !== 'up.refused') brokerPid = started.pid;
        if (started.type === 'broker.started') lock.warnIfUnlocked(journal);
        // A stop that came before the broker was recorded has found nothing to stop.
        if (isStopped({ root, what: 'broker', space })) actor.send({ type: 'stop.requested', signal: '"cotal down"' });
        return started;
      },
      watchBroker: ({ pid }, tell) =>
        watchBroker(
          { pid, child: mesh.brokerProcess, isAsked: () => isStopped({ root, what: 'broker', space }) },
          tell,
        ),
      provision: () => mesh.provision(),
      prepareCredentials: () => mesh.prepareCredentials(),
      recordMesh: async () => {
        await mesh.record();
        options.http?.remember();
      },
      tellUp: reportUp,
      logOf: (what) => logPath({ root, what, space }),
    }),
    {
      input: {
        isForeground,
        standby: options.standby === true,
        children: isOpen ? [] : CHILDREN.filter((what) => isWanted(what) || standsBy(what)),
        retryMs: numbers.restartWaitMs,
      },
      ...(options.inspect === undefined ? {} : { inspect: options.inspect }),
    },
  );

  return {
    actor,
    stop: (signal: string) => actor.send({ type: 'stop.requested', signal }),
    run: (): Promise<UpEnded> =>
      new Promise((resolve, reject) => {
        actor.subscribe({
          error: reject,
          complete: () => {
            const output = actor.getSnapshot().output ?? { end: 'failed' as const, message: 'no output', help: '' };
            const code = GOOD.has(output.end) ? 0 : 1;
            if (code !== 0 && output.end !== 'unbound') journal.tell('up.failed', { reason: output.message });
            void plane.close().then(() => resolve({ ...output, code }));
          },
        });
        actor.start();
      }),
  };
}

/**
 * Implements the stop machine's services on this machine: process records, stop marks, signals, and removing
 * credentials after a confirmed exit.
 */
import { type Actor, createActor } from 'xstate';
import type { Numbers } from '../domain/daemon/numbers.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { isSame, type RecordedIdentity, type RecordedProcess } from '../domain/launcher/process-record.ts';
import type { StopOutcome } from '../machines/launcher/stop.machine.ts';
import { isStandby } from '../services/local/broker/saved-settings.ts';
import { credsPath } from '../services/local/keys/mint.ts';
import {
  clearStale,
  hostOf,
  knownProcesses,
  markStopped,
  type ProcessName,
  recordedSpaces,
  stoppingPath,
  unrecordedProcesses,
} from '../services/local/processes/process-record.ts';
import { searchRuns } from '../services/local/processes/process-search.ts';
import { inspectProcess } from '../services/local/processes/processes.ts';
import { holderNow, type Reservation, reserve } from '../services/local/processes/reservation.ts';
import { defaultSpace } from '../services/local/workspace/default-space.ts';
import { rmSync } from '../services/local/workspace/workspace-fs.ts';
import type { Journal } from '../services/ports.ts';
import { bindStop, type StopServices } from './bind-launcher.ts';
import { brokerOfRoot, hasLoadingBroker } from './broker-of-root.ts';
import { when } from './when.ts';

const POLL_MS = 20;

export interface StopperOptions {
  readonly root: string;
  readonly space: string;
  readonly numbers: Numbers;
  readonly journal: Journal;
}

export function stopper({ root, space, numbers, journal }: StopperOptions): StopServices {
  const held = new Map<RecordedProcess, Extract<Reservation, { kind: 'taken' }>>();
  const name = (what: RecordedProcess): ProcessName => ({ root, what, space });
  /** Targets that were found running. Their records become stale because we stop them, so that is not logged. */
  const seen = new Set<RecordedProcess>();
  const found = (target: RecordedProcess, process: RecordedIdentity) => {
    seen.add(target);
    return { type: 'process.found', ...process } as const;
  };
  return {
    journal,
    numbers,
    reserve: (target) => {
      // This process already has the reservation, from a stop that was interrupted: continue it.
      if (held.has(target)) return { type: 'reservation.taken' };
      const reservation = reserve(stoppingPath(name(target)));
      if (reservation.kind === 'held') return { type: 'reservation.held', pid: reservation.pid };
      held.set(target, reservation);
      return { type: 'reservation.taken' };
    },
    release: (target) => {
      held.get(target)?.release();
      held.delete(target);
    },
    awaitTurn: (target, tell) =>
      when(POLL_MS, () => holderNow(stoppingPath(name(target))) === undefined || held.has(target), tell),
    dependantsOf: (target) => (target === 'broker' && !hasLoadingBroker(root) ? dependantsOf(root) : []),
    mark: (target) => markStopped(name(target)),
    find: (target) => {
      const {
        record,
        starting: [starting],
      } = knownProcesses(name(target));
      if (record.kind === 'running') return found(target, { pid: record.pid, start: record.start });
      if (starting !== undefined) return found(target, starting);
      const unrecorded = target === 'broker' ? brokerOfRoot(root) : unrecordedProcesses(name(target))[0];
      if (unrecorded !== undefined) return found(target, unrecorded);
      if (record.kind !== 'stale') return { type: 'process.none', record: 'absent' };
      if (!seen.has(target)) journal.tell('stop.cleared', { target, reason: record.reason });
      return { type: 'process.none', record: record.dead ? 'dead' : 'unreadable' };
    },
    signal: (process, signal) => sendSignal(process, signal),
    awaitDeath: (process, tell) => when(POLL_MS, () => !isSame(process, inspectProcess(process.pid)), tell),
    removeTraces: ({ target, confirmed }) => {
      clearStale(name(target));
      if (hostOf(name(target)) !== undefined) return;
      // Nothing in the folder of a standby could issue it again.
      if (confirmed && target === 'delivery' && !isStandby(root))
        rmSync(credsPath(root, space, target), { force: true });
    },
  };
}

/**
 * Checks the process again and signals it in the same turn of the event loop, so that nothing of ours runs in between.
 */
function sendSignal(found: RecordedIdentity, signal: NodeJS.Signals): ReturnType<StopServices['signal']> {
  if (!isSame(found, inspectProcess(found.pid))) return { type: 'process.gone' };
  try {
    process.kill(found.pid, signal);
    return { type: 'signal.sent' };
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === 'ESRCH') return { type: 'process.gone' };
    return { type: 'signal.denied', message: `${signal} to process ${found.pid}: ${code ?? String(error)}` };
  }
}

/** The daemons and managers of all spaces of the workspace that are running or starting. */
export function dependantsOf(root: string): string[] {
  return (['delivery', 'manager'] as const).flatMap((what) => {
    const spaces = new Map(searchRuns(root, what).map(({ pid, space }) => [pid, space ?? defaultSpace(root)]));
    for (const space of new Set(recordedSpaces(root, what))) {
      const { record, starting } = knownProcesses({ root, what, space });
      for (const { pid } of record.kind === 'running' ? [record, ...starting] : starting) spaces.set(pid, space);
    }
    return [...spaces].map(([pid, space]) => `${what} of space ${space} (process ${pid})`);
  });
}

/** Stops the daemon and the manager of a space, so that `up` may start them again. @throws Plane3Error `down.failed` */
export async function stopParts(options: StopperOptions): Promise<void> {
  for (const what of ['delivery', 'manager'] as const) {
    const { end, message } = await stopOf(options, what, { staysStopped: false });
    if (end !== 'stopped' && end !== 'absent') throw new Plane3Error('down.failed', { target: what, reason: message });
  }
}

/** Stops one target, and resolves with the outcome. `staysStopped`: false leaves no stop mark. */
export function stopOf(
  options: StopperOptions,
  target: RecordedProcess,
  { staysStopped = true } = {},
): Promise<StopOutcome> {
  const services = { ...stopper(options), ...(!staysStopped && { mark: () => {} }) };
  const actor: Actor<ReturnType<typeof bindStop>> = createActor(bindStop(services), { input: { target } });
  return new Promise((resolve, reject) => {
    actor.subscribe({
      error: reject,
      complete: () => {
        const { output } = actor.getSnapshot();
        if (output === undefined) reject(new Error('the stop ended without a word'));
        else resolve(output);
      },
    });
    actor.start();
  });
}

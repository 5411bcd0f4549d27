/** Runs the daemon's root actor to its end, and determines the exit code. */

import type { Actor } from 'xstate';
import type { DaemonEnd } from '../../machines/daemon/daemon.machine.ts';
import type { systemMachine } from '../../machines/daemon/system.machine.ts';
import { logPhases } from './phase-log.ts';
import type { DaemonParts } from './system-services.ts';

/** How a daemon has ended. */
export interface Ended {
  /** The cause. It is `stopped` if the daemon was asked to stop. */
  readonly end: DaemonEnd;
  /** The cause in words, for a person. */
  readonly message: string;
  /** The exit code: 0 if the daemon was asked to stop, otherwise 1. */
  readonly code: 0 | 1;
}

/** If the daemon ends in one of these ways, its state machines do not log the reason, so `runDaemon` does. */
const REFUSALS: ReadonlySet<DaemonEnd> = new Set(['refused', 'lease-refused', 'lease-denied', 'lease-taken']);

export function runDaemon(
  actor: Actor<typeof systemMachine>,
  { signals, record, journal, space }: Pick<DaemonParts, 'signals' | 'record' | 'journal' | 'space'>,
): Promise<Ended> {
  return new Promise((resolve, reject) => {
    actor.subscribe({
      error: reject,
      complete: () => {
        signals?.disarm();
        record.remove();
        const { end, message } = actor.getSnapshot().output ?? { end: 'faulted' as const, message: 'no output' };
        if (REFUSALS.has(end)) journal.tell('daemon.refused', { message });
        journal.tell('daemon.ended', { end, message });
        resolve({ end, message, code: end === 'stopped' ? 0 : 1 });
      },
    });
    logPhases(actor, journal, space);
    actor.start();
  });
}

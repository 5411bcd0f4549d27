/** The lock of one run of `cotal up` on its workspace, and the wait for another container that has the workspace. */
import type { LockFact } from '../machines/launcher/launcher.machine.ts';
import { lockState } from '../services/local/processes/kernel-lock.ts';
import { markStart, storeLockPath, upLockPath } from '../services/local/processes/mesh-locks.ts';
import { reserve } from '../services/local/processes/reservation.ts';
import type { Journal, Stoppable } from '../services/ports.ts';
import { meshElsewhere } from './broker-of-root.ts';
import { when } from './when.ts';

const POLL_MS = 250;

export class RootLock {
  readonly #root: string;
  readonly #space: string;
  #release: (() => void) | undefined;
  #endStart: (() => void) | undefined;

  constructor(root: string, space: string) {
    this.#root = root;
    this.#space = space;
  }

  take(): LockFact {
    const before = meshElsewhere(this.#root);
    if (before !== undefined) return { type: 'lock.elsewhere', host: before };
    const reservation = reserve(upLockPath(this.#root));
    if (reservation.kind === 'held') {
      const { pid, host } = reservation;
      return host === undefined ? { type: 'lock.held', pid } : { type: 'lock.elsewhere', host };
    }
    this.#release = reservation.release;
    this.#endStart = markStart({ root: this.#root, space: this.#space });
    // A detached `up` may have left a broker since the first check. From now on, nobody else starts one.
    const host = meshElsewhere(this.#root);
    if (host === undefined) return { type: 'lock.taken' };
    this.release();
    return { type: 'lock.elsewhere', host };
  }

  /** An `up` in the foreground keeps the lock after its start. */
  endStart(): void {
    this.#endStart?.();
  }

  release(): void {
    this.endStart();
    this.#release?.();
    this.#release = undefined;
  }

  /** Calls `tell` once no other container has the workspace, or that cannot be checked: `take` then fails with the reason. */
  whenFree(tell: () => void): Stoppable {
    const isFree = (): boolean => {
      try {
        return meshElsewhere(this.#root) === undefined;
      } catch {
        return true;
      }
    };
    return when(POLL_MS, isFree, tell);
  }

  /** Checks a broker that this run has just started. */
  warnIfUnlocked(journal: Journal): void {
    const state = lockState(storeLockPath(this.#root));
    // No Mac has `flock`, so every start there would warn. `doctor` says it instead.
    if (state.kind === 'held' || (state.kind === 'unavailable' && process.platform === 'darwin')) return;
    journal.tell('up.unlocked', { reason: state.kind === 'free' ? 'the broker has not kept the lock' : state.reason });
  }
}

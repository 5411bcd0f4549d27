/** The clocks of this process, and a record of when it could not run. */
import { setTimeout } from 'node:timers/promises';
import { unionWithin } from '../../../domain/daemon/outage.ts';
import type { Clock, Pause } from '../../ports.ts';

export const systemClock: Clock = {
  now: () => ({ monotonicMs: performance.now(), wallMs: Date.now() }),
};

export const systemPause: Pause = (ms) => setTimeout(ms, undefined, { ref: false });

const TICK_MS = 100;
/** Timers up to this late count as punctual. */
const TOLERANCE_MS = 50;
/** Number of stalls to remember. Older ones are not needed, because the backstop limits the length of an outage. */
const KEPT = 4_096;

/** Records when this process did not get to run. It notices that because a timer of its own fires late. */
export class StallRecorder {
  readonly #clock: Clock;
  #spans: { from: number; to: number }[] = [];
  #expected: number;
  readonly #timer: NodeJS.Timeout;
  #totalMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#expected = clock.now().monotonicMs + TICK_MS;
    // The next tick is expected from this one on, also if this one came a fraction of a millisecond early.
    this.#timer = setInterval(() => {
      this.#expected = this.#look() + TICK_MS;
    }, TICK_MS);
    this.#timer.unref();
  }

  /** Milliseconds since `since` (monotonic) in which this process was stalled. */
  stalledSince(since: number): number {
    this.#look();
    return unionWithin(this.#spans, since, this.#clock.now().monotonicMs);
  }

  /** Milliseconds that this process was stalled in total. */
  get totalMs(): number {
    this.#look();
    return this.#totalMs;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Records the stall up to now, if there is one, and returns the time. */
  #look(): number {
    const now = this.#clock.now().monotonicMs;
    if (now - this.#expected > TOLERANCE_MS) {
      this.#totalMs += now - this.#expected;
      this.#spans = [...this.#spans.slice(-KEPT), { from: this.#expected, to: now }];
      this.#expected = now;
    }
    return now;
  }
}

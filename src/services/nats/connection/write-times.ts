/**
 * Decides whether a few messages are stored one by one or as an atomic batch. A single message costs one sync. A batch
 * costs about seven, and the broker also creates and removes a store for it, which on a fast disk takes longer than the syncs.
 *
 * The quickest writes of both kinds are compared, because load only ever adds to a time. Nothing is written just to be timed.
 */
import { FEW_MESSAGES, MAX_PARALLEL } from '../streams/batch.ts';
import type { RoundTrip } from './round-trip.ts';

interface Write {
  readonly tookMs: number;
  readonly roundTripMs: number;
}
interface Singles extends Write {
  readonly count: number;
}

const UNTIMED: Singles = { count: 1, tookMs: Number.POSITIVE_INFINITY, roundTripMs: 0 };

export class WriteTimes {
  readonly #roundTrip: Pick<RoundTrip, 'ms'>;
  #quickestSingles: Singles = UNTIMED;
  #quickestBatch: Write = UNTIMED;
  #batches = 0;
  /** How much longer a sync took than at best, in the latest two writes. One alone may have met a pause. */
  #delaysMs: [number, number] = [0, 0];

  constructor(roundTrip: Pick<RoundTrip, 'ms'>) {
    this.#roundTrip = roundTrip;
  }

  storedSingly(count: number, tookMs: number): void {
    const singles = { count, tookMs, roundTripMs: this.#roundTrip.ms };
    if (this.#syncMs(singles) < this.#syncMs(this.#quickestSingles)) this.#quickestSingles = singles;
    this.#noteDelay(this.#syncMs(singles) - this.#syncMs(this.#quickestSingles));
  }

  storedBatch(tookMs: number): void {
    if (tookMs < this.#quickestBatch.tookMs) this.#quickestBatch = { tookMs, roundTripMs: this.#roundTrip.ms };
    this.#noteDelay((tookMs - this.#quickestBatch.tookMs) / FEW_MESSAGES);
    this.#batches++;
  }

  /** Whether so many messages are stored sooner one by one. */
  areFew(count: number): boolean {
    if (count <= FEW_MESSAGES) return true;
    // The first batch alone proves nothing: it competes with the daemon's start.
    if (count > MAX_PARALLEL || this.#batches <= 1) return false;
    const batchMs = this.#brokerMs(this.#quickestBatch);
    // Single messages can save no more than a batch's time, and each of their further syncs is delayed.
    const hasSlowedDown = (count - FEW_MESSAGES) * Math.min(...this.#delaysMs) > batchMs;
    return !hasSlowedDown && count * this.#syncMs(this.#quickestSingles) < batchMs;
  }

  #noteDelay(ms: number): void {
    this.#delaysMs = [this.#delaysMs[1], ms];
  }

  #syncMs(singles: Singles): number {
    return this.#brokerMs(singles) / singles.count;
  }

  /** Too long a round trip would make the disk look fast. Its first figures may be too high, and it may rise later. */
  #brokerMs({ tookMs, roundTripMs }: Write): number {
    return tookMs - Math.min(roundTripMs, this.#roundTrip.ms);
  }
}

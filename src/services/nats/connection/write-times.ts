/**
 * Decides whether a few messages are stored one by one or as an atomic batch. A single message costs one sync. A batch
 * costs about seven, and the broker also creates and removes a store for it, which on a fast disk takes longer than the syncs.
 *
 * The quickest writes of both kinds are compared, because load only ever adds to a time. Nothing is written just to be timed.
 */
import { FEW_MESSAGES, MAX_PARALLEL } from '../streams/batch.ts';
import type { RoundTrip } from './round-trip.ts';

interface Write {
  readonly syncs: number;
  readonly tookMs: number;
}

const UNTIMED: Write = { syncs: 1, tookMs: Number.POSITIVE_INFINITY };

export class WriteTimes {
  readonly #roundTrip: Pick<RoundTrip, 'ms'>;
  #quickestSingles = UNTIMED;
  #quickestBatchMs = Number.POSITIVE_INFINITY;
  #batches = 0;
  #latest = UNTIMED;

  constructor(roundTrip: Pick<RoundTrip, 'ms'>) {
    this.#roundTrip = roundTrip;
  }

  storedSingly(count: number, tookMs: number): void {
    this.#latest = { syncs: count, tookMs };
    if (this.#syncMs(this.#latest) < this.#syncMs(this.#quickestSingles)) this.#quickestSingles = this.#latest;
  }

  storedBatch(tookMs: number): void {
    this.#latest = { syncs: FEW_MESSAGES, tookMs };
    this.#quickestBatchMs = Math.min(this.#quickestBatchMs, tookMs);
    this.#batches++;
  }

  /** Whether so many messages are stored sooner one by one. */
  areFew(count: number): boolean {
    if (count <= FEW_MESSAGES) return true;
    // The first batch alone proves nothing: it competes with the daemon's start.
    if (count > MAX_PARALLEL || this.#batches <= 1) return false;
    const batchMs = this.#quickestBatchMs - this.#roundTrip.ms;
    const hasSlowedDown = this.#syncMs(this.#latest) > batchMs;
    return !hasSlowedDown && count * this.#syncMs(this.#quickestSingles) < batchMs;
  }

  /** The round trip is subtracted only now, since its first figures may be too high. */
  #syncMs({ syncs, tookMs }: Write): number {
    return (tookMs - this.#roundTrip.ms) / syncs;
  }
}

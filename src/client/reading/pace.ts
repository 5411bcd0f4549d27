/**
 * Decides how many copies a reader pulls at a time: one, unless it has shown that it works through a backlog quickly. The time
 * measured for a post includes the wait for its confirmation, so a busy broker makes a reader look slow. The threshold for
 * "fast" is therefore generous: if the reader fell back to single pulls, the broker would get even busier.
 */
import type { PulledCopy } from './copies.ts';

/** A reader counts as fast after `FAST_POSTS` posts in a row, none of which took longer than `FAST_MS`. */
const FAST_POSTS = 16;
const FAST_MS = 250;
/** A fast reader pulls as many copies at once as it can handle in `BATCH_MS`, but no more than `PAGE`. */
const BATCH_MS = 250;
const PAGE = 64;

export class Pace {
  /** How many posts in a row were handled quickly, and their mean time. */
  #posts = 0;
  #meanMs = 0;
  /** How many more copies were waiting at the broker when it delivered the last one; undefined if that is unknown. */
  #behind: number | undefined;

  get isCaughtUp(): boolean {
    return this.#behind === 0;
  }

  get hasBacklog(): boolean {
    return (this.#behind ?? 0) > 0;
  }

  get isFast(): boolean {
    return this.#posts >= FAST_POSTS;
  }

  /** The most copies that one pull may ask for, even for the fastest reader: the broker's known backlog, between 1 and `PAGE`. */
  get available(): number {
    return Math.max(1, Math.min(PAGE, this.#behind ?? 0));
  }

  /** How many copies to pull at once for a reader that handles posts one at a time. */
  get batch(): number {
    if (!this.isFast) return 1;
    return Math.min(this.available, Math.ceil(BATCH_MS / this.#meanMs));
  }

  /**
   * Records how many copies wait at the broker behind this one. If this copy is a redelivery, that number is treated as
   * unknown, so that the next copies are pulled one by one. Prefetching them would be risky, because a copy that is given back
   * a second time loses its place in the order.
   */
  pulled({ deliveries, behind }: PulledCopy): void {
    this.#behind = deliveries === 1 ? behind : undefined;
  }

  /**
   * Forgets the broker's backlog, because copies were given back. `all` means that the read has ended, so the next read starts
   * with single pulls again.
   */
  gaveBack(which: 'ahead' | 'all'): void {
    this.#behind = undefined;
    if (which === 'all') this.#posts = 0;
  }

  handled(ms: number): void {
    this.#posts = ms > FAST_MS ? 0 : this.#posts + 1;
    if (this.#posts > 0) this.#meanMs += (ms - this.#meanMs) / Math.min(this.#posts, FAST_POSTS);
  }
}

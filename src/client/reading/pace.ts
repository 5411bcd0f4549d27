/**
 * Decides how many copies a reader pulls at a time: one, unless it has shown that it works through a backlog quickly. The time
 * measured for a post includes the wait for its confirmation, which is longer on a busy broker. The threshold for "fast" is
 * therefore generous, since falling back to single pulls would make the broker busier still.
 */
import type { PulledCopy } from './copies.ts';

/** A reader counts as fast after `FAST_POSTS` posts in a row, none of which took longer than `FAST_MS`. */
const FAST_POSTS = 16;
const FAST_MS = 250;
/** A fast reader pulls as many copies as it handles in this time, and at most `PAGE`. */
const BATCH_MS = 250;
const PAGE = 64;

export class Pace {
  /** How many posts in a row were handled quickly, and their mean time. */
  #posts = 0;
  #meanMs = 0;
  /** How many copies the broker still had at the last delivery; undefined if that is unknown. */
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

  /** How many copies one pull may ask for, however fast the reader is. */
  get available(): number {
    return Math.max(1, Math.min(PAGE, this.#behind ?? 0));
  }

  /** How many copies to pull at once for a reader that handles posts one at a time. */
  get batch(): number {
    if (!this.isFast) return 1;
    return Math.min(this.available, Math.ceil(BATCH_MS / this.#meanMs));
  }

  /**
   * Notes the broker's backlog. After a redelivery it counts as unknown, so that copies are pulled one by one: a prefetched
   * copy that had to be given back a second time would lose its place in the order.
   */
  pulled({ deliveries, behind }: PulledCopy): void {
    this.#behind = deliveries === 1 ? behind : undefined;
  }

  /**
   * Forgets the broker's backlog, because copies were given back. `all` means that the read has ended, so the next one starts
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

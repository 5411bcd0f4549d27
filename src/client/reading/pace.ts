/**
 * Decides how many copies a reader pulls at a time: one, unless it has shown that it works through a backlog quickly.
 * A post's time includes the wait for its confirmation, which is longer on a busy broker. The limit for a fast reader is
 * generous for that reason, since single pulls would make the broker busier still.
 */
import type { PulledCopy } from './copies.ts';

/** A reader is fast after so many posts in a row, none of which took longer than this. */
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

  /** How many copies to pull for a reader that handles one after the other. */
  get batch(): number {
    if (!this.isFast) return 1;
    return Math.min(this.available, Math.ceil(BATCH_MS / this.#meanMs));
  }

  /** Redeliveries are pulled one by one: a copy that went back a second time would queue behind the others. */
  pulled({ deliveries, behind }: PulledCopy): void {
    this.#behind = deliveries === 1 ? behind : undefined;
  }

  /** Copies went back, so the broker's count is unknown again. `all` ends a read, and the next read starts with single pulls. */
  gaveBack(which: 'ahead' | 'all'): void {
    this.#behind = undefined;
    if (which === 'all') this.#posts = 0;
  }

  handled(ms: number): void {
    this.#posts = ms > FAST_MS ? 0 : this.#posts + 1;
    if (this.#posts > 0) this.#meanMs += (ms - this.#meanMs) / Math.min(this.#posts, FAST_POSTS);
  }
}

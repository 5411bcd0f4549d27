/**
 * One member's *settled* entries, whose copies were confirmed, refused or withdrawn, and when to remove them from
 * INBOX. One write can remove many entries, so they are collected for as long as more are likely to follow.
 */
import type { Numbers } from '../../../domain/daemon/numbers.ts';

export type RemovalNumbers = Pick<Numbers, 'removalBatch' | 'removalDelayMs' | 'giveUpRetries' | 'giveUpSpacingMs'>;

/** A member counts as paused once it has confirmed nothing for this long. */
const PAUSE_MS = 500;
/**
 * A member counts as *busy* after this many removals without a pause. A busy member's entries are collected even when
 * it has no unconfirmed copy. Otherwise the broker would still be removing one post's entries when the next post
 * arrives.
 */
const BUSY_STREAK = 8;
/**
 * How long after its last confirmation a member still counts as confirming in quick succession. That is long enough for
 * its collected entries to be removed.
 */
const BUSY_MS = 4 * PAUSE_MS;
/** The longest that a removal is put off for *broadcasts*: posts to many members, whose delivery it would slow down. */
const YIELD_MS = 10_000;

/** All times in this class are monotonic milliseconds. */
export class SettledEntries {
  readonly #numbers: RemovalNumbers;
  #seqs: number[] = [];
  /** How many entries the removal in flight has. */
  #removing = 0;
  #confirmedAt = Number.NEGATIVE_INFINITY;
  #removedAt = 0;
  #streak = 0;
  /** How many removals in a row the broker has refused. */
  #refusals = 0;
  /**
   * The time until which the removal may wait for the delivery of a post to many members. The member's first
   * confirmation during such a delivery sets it.
   */
  #yieldsUntil: number | undefined;

  constructor(numbers: RemovalNumbers) {
    this.#numbers = numbers;
  }

  /** The sequences of the settled entries, except those of the removal in flight. */
  get seqs(): readonly number[] {
    return this.#seqs;
  }
  get count(): number {
    return this.#seqs.length + this.#removing;
  }
  get isRemoving(): boolean {
    return this.#removing > 0;
  }
  /** Whether the broker has refused the removal too often. It is tried again after the member's next confirmation. */
  get isGivenUp(): boolean {
    return this.#refusals > this.#numbers.giveUpRetries;
  }
  /**
   * Whether the removal may be put off, because some of the entries were confirmed while a post to many members was
   * being delivered.
   */
  get isYielding(): boolean {
    return this.#yieldsUntil !== undefined;
  }
  get confirmedAt(): number {
    return this.#confirmedAt;
  }

  isBusy(now: number): boolean {
    return this.#streak >= BUSY_STREAK && now - this.#confirmedAt < BUSY_MS;
  }

  /**
   * Whether to remove the settled entries now.
   * @param hasCopies The member has further copies that it has not confirmed.
   * @param mayYield A post to many members is being delivered, and no hand-off waits for this removal.
   */
  isDue(now: number, window: number, hasCopies: boolean, mayYield: boolean): boolean {
    const { removalBatch, removalDelayMs, giveUpSpacingMs } = this.#numbers;
    if (this.#refusals > 0) return now - this.#removedAt >= giveUpSpacingMs;
    if (this.#seqs.length >= Math.min(removalBatch, window)) return true;
    if (mayYield && now < (this.#yieldsUntil ?? now)) return false;
    const quietMs = now - this.#confirmedAt;
    if (hasCopies) return quietMs >= removalDelayMs;
    return !this.isBusy(now) || quietMs >= PAUSE_MS || now - this.#removedAt >= removalDelayMs;
  }

  add(seqs: readonly number[]): void {
    for (const seq of seqs) this.#seqs.push(seq);
  }

  replace(seqs: readonly number[]): void {
    this.#seqs = [...seqs];
  }

  confirm(seq: number, now: number, isDuringBroadcast: boolean): void {
    this.#seqs.push(seq);
    if (isDuringBroadcast) this.#yieldsUntil ??= now + YIELD_MS;
    if (now - this.#confirmedAt >= PAUSE_MS) this.#streak = 0;
    if (this.isGivenUp) this.#refusals = 0;
    this.#confirmedAt = now;
  }

  beginRemoval(now: number, isTaken: (seq: number) => boolean = () => true): number[] {
    const taken = this.#seqs.filter(isTaken);
    this.#seqs = this.#seqs.filter((seq) => !isTaken(seq));
    if (this.#seqs.length === 0) this.#yieldsUntil = undefined;
    this.#removing = taken.length;
    this.#removedAt = now;
    this.#streak++;
    return taken;
  }

  /**
   * Ends the removal in flight.
   * @param left The entries that may still be in INBOX. They are removed again later.
   */
  endRemoval(left: readonly number[]): void {
    this.#refusals = left.length === 0 ? 0 : this.#refusals + 1;
    this.#seqs = [...left, ...this.#seqs];
    this.#removing = 0;
  }
}

/**
 * One member's entries whose copies were confirmed, refused or withdrawn, and when to remove them. One write can remove
 * many, so they are collected while more are likely to follow.
 */
import type { Numbers } from '../../domain/daemon/numbers.ts';

export type RemovalNumbers = Pick<Numbers, 'removalBatch' | 'removalDelayMs' | 'giveUpRetries' | 'giveUpSpacingMs'>;

/** A member that confirms nothing for this long has paused. */
const PAUSE_MS = 500;
/**
 * After so many removals without a pause a member is busy, and its entries are collected although no copy is out: the
 * broker would otherwise still be removing one post's entries when the next post arrives.
 */
const BUSY_STREAK = 8;
/** For how long after its last confirmation a member counts as busy: until its entries were removed. */
const BUSY_MS = 4 * PAUSE_MS;
/** The longest time for which a removal yields to broadcasts. */
const YIELD_MS = 10_000;

/** Times are monotonic milliseconds. */
export class SettledEntries {
  readonly #numbers: RemovalNumbers;
  #seqs: number[] = [];
  /** Those of a removal that is not answered yet. */
  #removing = 0;
  #confirmedAt = Number.NEGATIVE_INFINITY;
  #removedAt = 0;
  #streak = 0;
  /** Removals in a row that the broker refused. */
  #refusals = 0;
  /** Set by the first confirmation during a broadcast. */
  #yieldsUntil: number | undefined;

  constructor(numbers: RemovalNumbers) {
    this.#numbers = numbers;
  }

  /** Without those that are being removed. */
  get seqs(): readonly number[] {
    return this.#seqs;
  }
  get count(): number {
    return this.#seqs.length + this.#removing;
  }
  get isRemoving(): boolean {
    return this.#removing > 0;
  }
  /** Until the next confirmation. */
  get isGivenUp(): boolean {
    return this.#refusals > this.#numbers.giveUpRetries;
  }
  /** Whether some were confirmed during a broadcast. */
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
   * Whether to remove them now.
   * @param hasCopies The member has other copies that it has not confirmed.
   * @param mayYield A broadcast is under way, and no hand-off waits for this removal.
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

  /** `left`: those that may not be gone. */
  endRemoval(left: readonly number[]): void {
    this.#refusals = left.length === 0 ? 0 : this.#refusals + 1;
    this.#seqs = [...left, ...this.#seqs];
    this.#removing = 0;
  }
}

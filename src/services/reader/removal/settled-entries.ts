/**
 * One member's *settled* entries, whose copies were confirmed, refused or withdrawn, and when to remove them from
 * INBOX. One write can remove many entries, so they are collected for as long as more are likely to follow.
 */
import { isHostedChannel } from '../../../domain/client/addressed.ts';
import type { Numbers } from '../../../domain/daemon/numbers.ts';
import type { HeldCopy } from '../../ports.ts';
import type { DeepBacklog } from './deep-backlog.ts';

export type RemovalNumbers = Pick<Numbers, 'removalBatch' | 'removalDelayMs' | 'giveUpRetries' | 'giveUpSpacingMs'>;

export interface SettledPorts {
  readonly numbers: RemovalNumbers;
  readonly window: number;
  readonly backlog: Pick<DeepBacklog, 'mayWait'>;
}

/** What other parts may read of a member's settled entries. */
export type SettledView = Readonly<
  Pick<
    SettledEntries,
    | 'seqs'
    | 'all'
    | 'count'
    | 'slots'
    | 'waitingTo'
    | 'needsRefill'
    | 'canShareRefill'
    | 'isGivenUp'
    | 'isYielding'
    | 'isFlushing'
    | 'isRefused'
  >
>;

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

const NO_REMOVAL = { seqs: [], slots: 0 };

/** All times in this class are monotonic milliseconds. */
export class SettledEntries {
  readonly #numbers: RemovalNumbers;
  readonly #window: number;
  readonly #backlog: SettledPorts['backlog'];
  /** The entries that take up slots of the member's window. */
  #seqs: number[] = [];
  /** The entries that wait outside of the window for a purge (`deep-backlog.ts`). They precede all others. */
  #waiting: number[] = [];
  #waitingTo = 0;
  /**
   * How many slots are freed at a time in a deep backlog. It falls if the member pauses short of that with a full window,
   * since it may need further copies before it confirms more.
   */
  #refill: number;
  /** The entries of the removal in flight, and how many of them take up slots. */
  #removing: { readonly seqs: readonly number[]; readonly slots: number } = NO_REMOVAL;
  /** The entries that are, or may be, of hosted messages. While there are any, no entry waits. */
  readonly #hosted = new Set<number>();
  /** The entries that a flush wants removed (`flush.ts`). While there are any, a removal of all is due. */
  #flushed = new Set<number>();
  /** The times of the latest confirmations, as many as show the member's pace. */
  readonly #confirmations: number[] = [];
  #removedAt = 0;
  #streak = 0;
  /** How many removals in a row the broker has refused. */
  #refusals = 0;
  /**
   * The time until which the removal may wait for the delivery of a post to many members. The member's first
   * confirmation during such a delivery sets it.
   */
  #yieldsUntil: number | undefined;

  constructor({ numbers, window, backlog }: SettledPorts) {
    this.#numbers = numbers;
    this.#window = window;
    this.#backlog = backlog;
    this.#refill = this.#fullRefill;
  }

  /** The sequences of the settled entries, except those of the removal in flight. */
  get seqs(): readonly number[] {
    return this.#waiting.length === 0 ? this.#seqs : this.#waiting.concat(this.#seqs);
  }
  /** The same with those of the removal in flight. */
  get all(): readonly number[] {
    return this.#removing.seqs.concat(this.seqs);
  }
  get count(): number {
    return this.#waiting.length + this.#seqs.length + this.#removing.seqs.length;
  }
  /** How many slots of the window the entries take up. */
  get slots(): number {
    return this.#seqs.length + this.#removing.slots;
  }
  /** How many entries wait for a purge that has not begun. */
  get waiting(): number {
    return this.#waiting.length;
  }
  /** The sequence of the last entry that waits for a purge, or 0. The member has no pending entry up to there. */
  get waitingTo(): number {
    return this.#waitingTo;
  }
  get isRemoving(): boolean {
    return this.#removing.seqs.length > 0;
  }
  /** Whether the entries leave no more than a usual batch of the window for copies. */
  get needsRefill(): boolean {
    return this.#seqs.length >= this.#fullRefill;
  }
  /** Whether the entries take up enough slots to share the refill of another member. */
  get canShareRefill(): boolean {
    return this.#seqs.length >= this.#usualBatch;
  }
  get isFlushing(): boolean {
    return this.#flushed.size > 0;
  }
  /** Whether the last removal has failed. */
  get isRefused(): boolean {
    return this.#refusals > 0;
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
    return this.#confirmations.at(-1) ?? Number.NEGATIVE_INFINITY;
  }

  isBusy(now: number): boolean {
    return this.#streak >= BUSY_STREAK && now - this.confirmedAt < BUSY_MS;
  }

  /**
   * Whether to remove the settled entries now.
   * @param settledTo The sequence up to which every entry of the member is settled.
   * @param hasCopies The member has further copies that it has not confirmed.
   * @param mayYield A post to many members is being delivered, and no hand-off waits for this removal.
   */
  isDue(now: number, settledTo: () => number, hasCopies: boolean, mayYield: boolean): boolean {
    const { removalDelayMs, giveUpSpacingMs } = this.#numbers;
    if (this.#refusals > 0) return now - this.#removedAt >= giveUpSpacingMs;
    if (this.isFlushing) return true;
    if (this.#waiting.length > 0 && !this.#mayWait(0, now)) return true;
    if (this.#seqs.length === 0) return false;
    if (this.#isBatchFull(now, settledTo)) return true;
    if (mayYield && now < (this.#yieldsUntil ?? now)) return false;
    const quietMs = now - this.confirmedAt;
    if (hasCopies) return quietMs >= removalDelayMs;
    return !this.isBusy(now) || quietMs >= PAUSE_MS || now - this.#removedAt >= removalDelayMs;
  }

  /** Whether the next removal takes the entries that wait for a purge, because those up to `settledTo` cannot join them. */
  endsWaiting(now: number, settledTo: () => number): boolean {
    return this.#waiting.length > 0 && !this.#mayWait(this.#countUpTo(settledTo()), now);
  }

  /** Adds entries that were refused, or that a recovery has found. Their channels are not known here. */
  add(seqs: readonly number[]): void {
    for (const seq of seqs) {
      this.#seqs.push(seq);
      this.#hosted.add(seq);
    }
  }

  flush(): void {
    this.#flushed = new Set(this.all);
  }

  replace(seqs: readonly number[]): void {
    this.#seqs = [...seqs];
    this.#waiting = [];
    this.#waitingTo = 0;
    this.#forgetRemoved();
  }

  /**
   * Lets the entries up to this sequence wait for a purge, if they may. Returns whether any do.
   * @param copies How many unconfirmed copies the member has.
   */
  defer(upTo: number, now: number, copies: number): boolean {
    const front = this.#seqs.filter((seq) => seq <= upTo);
    if (front.length === 0 || !this.#mayWait(front.length, now)) return false;
    const hasPaused = now - this.confirmedAt >= this.#numbers.removalDelayMs;
    const isWindowFull = copies + this.#seqs.length >= this.#window;
    if (hasPaused && isWindowFull && this.canShareRefill) this.#refill = Math.min(this.#refill, this.#seqs.length);
    this.#seqs = this.#seqs.filter((seq) => seq > upTo);
    for (const seq of front) {
      this.#waiting.push(seq);
      this.#waitingTo = Math.max(this.#waitingTo, seq);
    }
    if (this.#seqs.length === 0) this.#yieldsUntil = undefined;
    return true;
  }

  confirm(
    { entrySeq, channel }: Pick<HeldCopy, 'entrySeq' | 'channel'>,
    now: number,
    isDuringBroadcast: boolean,
  ): void {
    this.#seqs.push(entrySeq);
    if (isHostedChannel(channel)) this.#hosted.add(entrySeq);
    if (isDuringBroadcast) this.#yieldsUntil ??= now + YIELD_MS;
    if (now - this.confirmedAt >= PAUSE_MS) this.#streak = 0;
    if (this.isGivenUp) this.#refusals = 0;
    this.#confirmations.push(now);
    if (this.#confirmations.length > this.#paceCount) this.#confirmations.shift();
  }

  beginRemoval(now: number, isTaken: (seq: number) => boolean = () => true): number[] {
    const taken = this.seqs.filter(isTaken);
    this.#removing = { seqs: taken, slots: this.#seqs.filter(isTaken).length };
    this.#seqs = this.#seqs.filter((seq) => !isTaken(seq));
    this.#waiting = this.#waiting.filter((seq) => !isTaken(seq));
    if (this.#seqs.length === 0) this.#yieldsUntil = undefined;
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
    this.#seqs = [...left.filter((seq) => seq > this.#waitingTo), ...this.#seqs];
    this.#waiting = [...left.filter((seq) => seq <= this.#waitingTo), ...this.#waiting];
    if (this.#waiting.length === 0) this.#waitingTo = 0;
    this.#removing = NO_REMOVAL;
    this.#forgetRemoved();
  }

  #forgetRemoved(): void {
    if (this.#hosted.size + this.#flushed.size === 0) return;
    const left = new Set(this.all);
    for (const seqs of [this.#hosted, this.#flushed]) {
      for (const seq of seqs) if (!left.has(seq)) seqs.delete(seq);
    }
  }

  get #usualBatch(): number {
    return Math.min(this.#numbers.removalBatch, this.#window);
  }

  /** Few enough that a member which a slow disk or a busy host holds back still counts as fast. */
  get #paceCount(): number {
    return Math.min(BUSY_STREAK, this.#usualBatch);
  }

  /** The usual batch that is left keeps the member at work during its refill. */
  get #fullRefill(): number {
    return Math.max(this.#usualBatch, this.#window - this.#usualBatch);
  }

  /** How many of the entries that take up slots have sequences up to this one. */
  #countUpTo(upTo: number): number {
    return this.#seqs.filter((seq) => seq <= upTo).length;
  }

  /** Whether the waiting entries may go on waiting, with so many more. */
  #mayWait(more: number, now: number): boolean {
    if (this.isRefused || this.isFlushing || this.#hosted.size > 0) return false;
    const since = this.#confirmations.at(-this.#paceCount) ?? Number.NEGATIVE_INFINITY;
    return this.#backlog.mayWait(this.#waiting.length + more, now - since);
  }

  /**
   * Whether there are enough entries for a removal. Entries that will only wait for a purge are collected for longer:
   * each *refill* of the window takes a page and a hand-off step, behind which the posts of other members wait.
   */
  #isBatchFull(now: number, settledTo: () => number): boolean {
    const count = this.#seqs.length;
    if (count < this.#usualBatch) return false;
    if (count >= this.#refill || (this.#waiting.length === 0 && !this.#mayWait(count, now))) return true;
    return this.#countUpTo(settledTo()) < count;
  }
}

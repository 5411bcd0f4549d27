/**
 * Decides when a member's settled entries are removed from INBOX. One write can remove many entries, so they are
 * *collected* for as long as more are likely to follow. Meanwhile they take up slots in the member's window.
 *
 * A *purge* removes a member's entries up to a sequence in one write, but gets slower as INBOX grows. The backlog is
 * *deep* if INBOX is so large that purging the usual batch (`removalBatch`) saves little over removing each entry. The
 * settled entries of a member that keeps reading are then *deferred*: they give up their slots, and *wait* in INBOX
 * until there are enough for a purge. Handing off new copies into the freed slots is a *refill*.
 *
 *   D1  only entries at or below the member's stored mark wait, so after a crash they count as confirmed
 *       (`lane-plan.ts`)
 *   D2  only entries below the member's first pending one wait, so one purge removes them all
 *   D3  entries wait only while the store has room and their member confirms *fast*: eight posts within `laneRestMs`
 *   D4  entries wait only while INBOX has fewer settled entries than pending ones. The batch for a purge grows with
 *       INBOX, so hundreds of members would otherwise fill INBOX faster than any of them completes its batch
 *   D5  the entry of a hosted message never waits, because the link acknowledges the message only once its entry is
 *       gone
 */
import type { Numbers } from '../../../domain/daemon/numbers.ts';
import type { MemberPhase } from '../../../domain/inspector/overview.ts';
import { purgeBatch } from '../../../domain/reader/purge-cost.ts';
import type { Clock } from '../../ports.ts';
import type { OwedCounts } from '../../writer/owed.ts';
import type { Broadcast } from './broadcast.ts';
import type { SettledView } from './settled-entries.ts';

/** What the schedule needs of a `MemberState`. */
interface ScheduledMember {
  readonly phase: MemberPhase;
  readonly isLanesTurn: boolean;
  readonly copies: { readonly size: number };
  readonly settled: SettledView;
  readonly settledTo: number;
  readonly markedTo: number;
  removalDeferred(upTo: number): void;
}

export interface SchedulePorts {
  readonly numbers: Numbers;
  readonly window: number;
  readonly clock: Clock;
  readonly owed: Pick<OwedCounts, 'total'>;
  readonly broadcast: Pick<Broadcast, 'isUnderWay'>;
  readonly members: { readonly settledCount: number };
  /** Whether the store is running out of space. Without this function, the store is taken to have no limit. */
  readonly isShortOfRoom?: () => boolean;
}

/** A member counts as paused once it has confirmed nothing for this long. */
const PAUSE_MS = 500;
/**
 * A member counts as *busy* once its settled entries were removed this many times with no pause in its confirmations.
 * Normally they are removed as soon as the member has confirmed all its copies. For a busy member they are left to
 * accumulate even then, or the broker would still be removing one post's entries when the next post arrives.
 */
const BUSY_STREAK = 8;
/**
 * How long after its last confirmation a member still counts as busy, that is, as confirming steadily. The settled
 * entries of a busy member are left to accumulate, and this time is long enough for them to be removed.
 */
const BUSY_MS = 4 * PAUSE_MS;
/**
 * The longest time for which the removal of settled entries is put off while a post to many members (a *broadcast*) is
 * being delivered. The removal would slow that delivery down.
 */
const YIELD_MS = 10_000;

/** All times in this class are monotonic milliseconds. */
export class RemovalSchedule {
  readonly #state: ScheduledMember;
  readonly #ports: SchedulePorts;
  /**
   * How many settled entries to gather before they stop counting against the member's window, so that it gets that many
   * new copies at once (a *refill*). It applies only while INBOX is very large (`isDeep`). It is lowered if the member
   * stops confirming with a full window before it has confirmed that many, because the member may be waiting for
   * further copies before it confirms more.
   */
  #refill: number;
  /**
   * The times of the member's last `#paceCount` confirmations. They show whether it confirms fast. Only then may its
   * settled entries stay in INBOX for a later bulk delete (invariant D3).
   */
  readonly #confirmations: number[] = [];
  #removedAt = 0;
  #streak = 0;
  /** How many removals in a row the broker has refused. */
  #refusals = 0;
  /**
   * Until when the removal of the member's settled entries may be put off. Removals would slow down the delivery of a post
   * to many members, so this time is set when the member first confirms a copy during such a delivery.
   */
  #yieldsUntil: number | undefined;

  constructor(state: ScheduledMember, ports: SchedulePorts) {
    this.#state = state;
    this.#ports = ports;
    this.#refill = this.#fullRefill;
  }

  // What has happened to the member.

  confirmed(): void {
    const now = this.#now();
    if (this.#ports.broadcast.isUnderWay(now)) this.#yieldsUntil ??= now + YIELD_MS;
    if (now - this.#confirmedAt >= PAUSE_MS) this.#streak = 0;
    if (this.isGivenUp) this.#refusals = 0;
    this.#confirmations.push(now);
    if (this.#confirmations.length > this.#paceCount) this.#confirmations.shift();
  }

  removalBegan(): void {
    if (this.#state.settled.inWindow === 0) this.#yieldsUntil = undefined;
    this.#removedAt = this.#now();
    this.#streak++;
  }

  removalEnded(isComplete: boolean): void {
    this.#refusals = isComplete ? 0 : this.#refusals + 1;
  }

  /** For how long the member has confirmed nothing. */
  get quietMs(): number {
    return this.#now() - this.#confirmedAt;
  }
  get isBusy(): boolean {
    return this.#streak >= BUSY_STREAK && this.quietMs < BUSY_MS;
  }
  /** Whether the last removal has failed. */
  get isRefused(): boolean {
    return this.#refusals > 0;
  }
  /**
   * Whether the broker has refused too often in a row to remove the member's settled entries. The removal is tried
   * again after the member's next confirmation.
   */
  get isGivenUp(): boolean {
    return this.#refusals > this.#ports.numbers.giveUpRetries;
  }

  // When a removal is due.

  get removal(): 'none' | 'later' | 'due' {
    const { settled } = this.#state;
    if (settled.count === 0 || settled.isRemoving || this.isGivenUp || this.#state.isLanesTurn) return 'none';
    return this.#isDue(this.#now()) ? 'due' : 'later';
  }
  /** Whether settled entries may stay in INBOX although the member has confirmed all its copies. */
  get isCollecting(): boolean {
    return this.isBusy || this.#yieldsUntil !== undefined || this.#state.settled.waitingTo > 0;
  }

  #isDue(now: number): boolean {
    const { numbers, broadcast } = this.#ports;
    const { settled, copies, phase } = this.#state;
    if (this.isRefused) return now - this.#removedAt >= numbers.giveUpSpacingMs;
    if (settled.isFlushing) return true;
    if (settled.waiting > 0 && !this.#mayWait(0, now)) return true;
    if (settled.inWindow === 0) return false;
    if (this.#isBatchFull(now)) return true;
    // While a post to many members is being delivered, the removal is put off, so as not to slow that down. The
    // exception is a member in the phase `held`, whose next hand-off waits for the removal.
    if (now < (this.#yieldsUntil ?? now) && phase !== 'held' && broadcast.isUnderWay(now)) return false;
    const quietMs = now - this.#confirmedAt;
    if (copies.size > 0) return quietMs >= numbers.removalDelayMs;
    return this.#streak < BUSY_STREAK || quietMs >= PAUSE_MS || now - this.#removedAt >= numbers.removalDelayMs;
  }

  /**
   * Whether the member has enough settled entries to act on them. Normally `#usualBatch` is enough. It takes `#refill`,
   * which may be more, if they can be set aside for a later bulk delete or earlier ones already were, and all of them
   * are older than the member's first pending entry. The reason is that each batch makes room for new copies. The
   * reader then loads a page of the backlog and runs a step, and the posts of other members wait behind that.
   */
  #isBatchFull(now: number): boolean {
    const { inWindow, waiting } = this.#state.settled;
    if (inWindow < this.#usualBatch) return false;
    if (inWindow >= this.#refill || (waiting === 0 && !this.#mayWait(inWindow, now))) return true;
    return this.#beforePending < inWindow;
  }

  // Setting settled entries aside for a later bulk delete, which is done while INBOX is very large.

  get isDeep(): boolean {
    return purgeBatch(this.#ports.owed.total) > this.#ports.numbers.removalBatch;
  }
  /**
   * Whether the next removal also takes the settled entries that were set aside for a later bulk delete (a JetStream
   * purge). It does if `#mayWait` no longer allows them to stay, for example because, with the newly settled entries,
   * there are now enough for that delete.
   */
  get endsWaiting(): boolean {
    return this.#state.settled.waiting > 0 && !this.#mayWait(this.#beforePending, this.#now());
  }

  /**
   * While INBOX is very large, *defers* settled entries instead of removing them: they stay in INBOX for a later bulk
   * delete, and no longer count against their member's window. This is done for each member whose removal is due, as
   * far as the invariants D1 to D5 at the top of this file allow.
   *
   * If that makes room for at least `#fullRefill` new copies for one member, up to `mostAlong` members whose removal is
   * not due yet have their entries deferred too. Each needs at least `#usualBatch` settled entries, and those with the
   * most go first. The same steps can then make new copies for all of them, so other posts have fewer steps to wait
   * behind.
   */
  static deferDue(collecting: Iterable<{ readonly schedule: RemovalSchedule }>, mostAlong: number): void {
    const deep = [...collecting].filter(({ schedule }) => schedule.isDeep).map(({ schedule }) => schedule);
    const due = deep.filter(({ removal }) => removal === 'due');
    const isRefilling = due.some((each) => each.#state.settled.inWindow >= each.#fullRefill && !each.endsWaiting);
    const along = isRefilling ? deep.filter((each) => each.removal === 'later' && each.#canShareRefill) : [];
    along.sort((a, b) => b.#state.settled.slots - a.#state.settled.slots);
    for (const each of [...due, ...along.slice(0, mostAlong)]) each.#defer();
  }

  #defer(): void {
    const { settled, copies, settledTo, markedTo } = this.#state;
    const upTo = Math.min(settledTo, markedTo);
    const count = settled.inWindowUpTo(upTo);
    if (count === 0 || !this.#mayWait(count, this.#now())) return;
    const hasPaused = this.quietMs >= this.#ports.numbers.removalDelayMs;
    const isWindowFull = copies.size + settled.inWindow >= this.#ports.window;
    if (hasPaused && isWindowFull && this.#canShareRefill) this.#refill = Math.min(this.#refill, settled.inWindow);
    if (count === settled.inWindow) this.#yieldsUntil = undefined;
    this.#state.removalDeferred(upTo);
  }

  /**
   * Whether the member's settled entries may stay in INBOX for a later bulk delete (a JetStream purge), if `more`
   * entries are added to those that were already set aside for it.
   */
  #mayWait(more: number, now: number): boolean {
    const { owed, numbers, members, isShortOfRoom } = this.#ports;
    const { settled } = this.#state;
    if (this.isRefused || settled.isFlushing || settled.mayHaveHosted || !this.isDeep) return false;
    const paceMs = now - (this.#confirmations.at(-this.#paceCount) ?? Number.NEGATIVE_INFINITY);
    if (settled.waiting + more >= purgeBatch(owed.total) || paceMs >= numbers.laneRestMs) return false;
    return 2 * members.settledCount < owed.total && isShortOfRoom?.() !== true;
  }

  get #canShareRefill(): boolean {
    return this.#state.settled.inWindow >= this.#usualBatch;
  }
  /**
   * How many of the member's settled entries are older than its first pending entry. Entries that are being removed, or
   * were already set aside for a later bulk delete, are not counted.
   */
  get #beforePending(): number {
    return this.#state.settled.inWindowUpTo(this.#state.settledTo);
  }
  get #usualBatch(): number {
    return Math.min(this.#ports.numbers.removalBatch, this.#ports.window);
  }
  /**
   * The initial value of `#refill`, the number of new copies that a member gets at once while INBOX is very large. It
   * is the window size minus `#usualBatch`, but at least `#usualBatch`. Unless the window holds just one such batch,
   * that is less than the whole window, so that the member still has copies to read while the new ones are made.
   */
  get #fullRefill(): number {
    return Math.max(this.#usualBatch, this.#ports.window - this.#usualBatch);
  }
  /**
   * How many confirmations within `laneRestMs` make a member count as fast. Only a fast member's settled entries may
   * stay in INBOX for a later bulk delete (invariant D3). The number is low, so that a member still counts as fast if
   * its disk or a busy host slows it down.
   */
  get #paceCount(): number {
    return Math.min(BUSY_STREAK, this.#usualBatch);
  }
  get #confirmedAt(): number {
    return this.#confirmations.at(-1) ?? Number.NEGATIVE_INFINITY;
  }

  #now(): number {
    return this.#ports.clock.now().monotonicMs;
  }
}

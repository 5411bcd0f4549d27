/** The states of all lanes: those that are running, and those that ended because they were idle ("resting"). */
import type { HeldEntry } from '../ports.ts';
import { type HowSettled, LaneState } from './lane-state.ts';
import { Upcoming } from './upcoming.ts';

/** Copies that the states of all resting lanes may remember together; about 16 MiB. */
const RESTING_COPIES = 500_000;
/** Bytes of posts that all resting lanes may keep together. A post counts once for each lane that keeps it. */
const RESTING_BYTES = 32 * 1024 * 1024;
/** Entries that all resting lanes may remember together, at least by sequence; about 8 MiB. */
const RESTING_ENTRIES = 1_000_000;

interface Resting {
  readonly lane: LaneState;
  copies: number;
  entries: number;
  bytes: number;
}

interface Loan {
  readonly lane: LaneState;
  /** A hand-off and a removal may each have borrowed it. */
  count: number;
  /** Lanes that wait to recover. */
  readonly waiting: (() => void)[];
}

/**
 * The states of running and resting lanes, by `owner.actor.uid`.
 *
 * Without the state of its last lane, every post to an offline member would read everything that is pending for it from
 * the store. The state is discarded as soon as it may be out of date. A resting lane that was up to date is still told
 * about new entries, so it reads nothing back when it resumes. The shared lane borrows such states; they go on resting
 * meanwhile, and can be discarded.
 */
export class LaneStates {
  readonly #laneStates = new Map<string, LaneState>();
  readonly #resting = new Map<string, Resting>();
  readonly #loans = new Map<string, Loan>();
  #restingCopies = 0;
  #restingBytes = 0;
  #restingEntries = 0;
  readonly #limit: { readonly copies: number; readonly bytes: number; readonly entries: number };

  constructor({ restingCopies = RESTING_COPIES, restingBytes = RESTING_BYTES, restingEntries = RESTING_ENTRIES } = {}) {
    this.#limit = { copies: restingCopies, bytes: restingBytes, entries: restingEntries };
  }

  /** The member's state; an empty one if its lane has not recovered its state yet. */
  of(key: string): LaneState {
    return this.#laneStates.get(key) ?? this.#loans.get(key)?.lane ?? this.renew(key);
  }

  /** The state of the member's running lane. */
  running(key: string): LaneState | undefined {
    return this.#laneStates.get(key);
  }

  /** The state of the member's lane, running or resting. */
  known(key: string): LaneState | undefined {
    const lane = this.#laneStates.get(key) ?? this.#resting.get(key)?.lane;
    return lane?.isNew === true ? undefined : lane;
  }

  /** The state that the member's last lane left. */
  resting(key: string): LaneState | undefined {
    return this.#resting.get(key)?.lane;
  }

  /** Whether a lane works for the member: its own, or the shared one. */
  isRunning(key: string): boolean {
    return this.#laneStates.has(key) || this.#loans.has(key);
  }

  /** Whether this state would be kept if its lane ended now. */
  hasRoomFor({ awaiting }: LaneState): boolean {
    return this.#restingCopies + Math.max(1, awaiting.size) <= this.#limit.copies;
  }

  /** Lends the member's resting state to the shared lane. False if there is none, or if its own lane waits for it. */
  borrow(key: string): boolean {
    const lane = this.resting(key);
    if (lane === undefined) return false;
    const loan = this.#loans.get(key) ?? { lane, count: 0, waiting: [] };
    if (loan.waiting.length > 0) return false;
    loan.count++;
    this.#loans.set(key, loan);
    return true;
  }

  /** Ends a loan. The state is kept if it was not discarded meanwhile, and there is still room for it. */
  giveBack(key: string): void {
    const loan = this.#loans.get(key);
    if (loan === undefined || --loan.count > 0) return;
    this.#loans.delete(key);
    for (const wake of loan.waiting) wake();
    const { lane } = loan;
    if (this.resting(key) !== lane) return;
    this.invalidate(key);
    if (this.hasRoomFor(lane)) this.#keep(key, lane);
  }

  /** Resolves when the shared lane has ended what it does for the member; undefined if it does nothing. */
  whenReturned(key: string): Promise<void> | undefined {
    const loan = this.#loans.get(key);
    return loan && new Promise((wake) => loan.waiting.push(wake));
  }

  /** Entries that are no longer pending, and that the lane collects for one removal. */
  settledOf(key: string): ReadonlySet<number> {
    const lane = this.known(key);
    return new Set(lane !== undefined && (lane.awaiting.size > 0 || lane.isBusy) ? lane.settled : []);
  }

  renew(key: string): LaneState {
    const lane = new LaneState();
    this.#laneStates.set(key, lane);
    return lane;
  }

  /** Tells the member's lane, running, resting or still to start, about a stored entry. The lane keeps it, or only its sequence. */
  offer(key: string, entry: HeldEntry, window: number): void {
    const running = this.#laneStates.get(key);
    if (running !== undefined) return running.offer(entry, window);
    if (!this.#resting.has(key)) {
      Object.assign(this.renew(key), { isNew: true, upcoming: new Upcoming([], Number.POSITIVE_INFINITY) });
      this.rest(key);
    }
    const resting = this.#resting.get(key);
    if (resting === undefined) return;
    // If the shared lane is reading the store, its page lacks this entry.
    resting.lane.storedDuringRead = undefined;
    if (!resting.lane.upcoming.isComplete) return;
    const { awaiting, upcoming, heldBackBytes } = resting.lane;
    if (this.#restingEntries >= this.#limit.entries) return upcoming.close();
    const bytes = entry.post.length;
    const isFull =
      heldBackBytes !== undefined ||
      awaiting.size + upcoming.size >= window ||
      this.#restingBytes + bytes > this.#limit.bytes;
    upcoming.add(isFull ? entry.seq : entry, window);
    this.#count(resting, { entries: upcoming.size, bytes: resting.bytes + (isFull ? 0 : bytes) });
  }

  #count(resting: Resting, { entries, bytes }: { entries: number; bytes: number }): void {
    this.#restingEntries += entries - resting.entries;
    this.#restingBytes += bytes - resting.bytes;
    Object.assign(resting, { entries, bytes });
  }

  /** The member's list of upcoming entries may be incomplete: its lane has to read the store. */
  forgetUpcoming(key: string): void {
    this.#laneStates.get(key)?.forgetUpcoming();
    const resting = this.#resting.get(key);
    if (resting !== undefined) this.#forgetResting(resting);
  }

  /** The same for all lanes. */
  forgetAllUpcoming(): void {
    for (const lane of this.#laneStates.values()) lane.forgetUpcoming();
    for (const resting of this.#resting.values()) this.#forgetResting(resting);
  }

  #forgetResting(resting: Resting): void {
    resting.lane.forgetUpcoming();
    this.#count(resting, { entries: 0, bytes: 0 });
  }

  /** Ends an idle lane. Its state is kept if there is room. */
  rest(key: string): void {
    const lane = this.#laneStates.get(key);
    this.drop(key);
    if (lane === undefined || !this.hasRoomFor(lane)) return;
    lane.upcoming.dropPosts();
    if (this.#restingEntries + lane.upcoming.size > this.#limit.entries) lane.forgetUpcoming();
    lane.early.clear();
    lane.unreported = 0;
    this.#keep(key, lane);
  }

  #keep(key: string, lane: LaneState): void {
    const copies = Math.max(1, lane.awaiting.size);
    const resting = { lane, copies, entries: 0, bytes: 0 };
    this.#resting.set(key, resting);
    this.#restingCopies += copies;
    this.#count(resting, { entries: lane.upcoming.size, bytes: lane.upcoming.bytes });
  }

  /** The state that the member's last lane left, if it was kept. From now on it belongs to the new lane. */
  resume(key: string): LaneState | undefined {
    const lane = this.#resting.get(key)?.lane;
    this.invalidate(key);
    if (lane !== undefined) this.#laneStates.set(key, lane);
    return lane;
  }

  /** Handles a settled copy. Returns true if the member's lane, running or resting, was waiting for it. */
  settle(key: string, copySeq: number, how: HowSettled): boolean {
    const running = this.#laneStates.get(key);
    const lane = running ?? this.resting(key);
    const isKnown = lane?.settle(copySeq, how) ?? false;
    if (isKnown && running !== undefined) running.unreported++;
    // A confirmation may overtake the answer to its hand-off.
    if (!isKnown && (lane?.batch.release.length ?? 0) === 0) this.invalidate(key);
    return isKnown;
  }

  /** True if the member's lane rests with a full window or at its bound in bytes. New entries then have to wait until a copy is confirmed. */
  isFull(key: string, window: number): boolean {
    const lane = this.#resting.get(key)?.lane;
    return lane !== undefined && (lane.awaiting.size >= window || lane.heldBackBytes !== undefined);
  }

  /**
   * A readable membership row of the member was written, or one was deleted. Returns true if the member's lane may have
   * waited for it.
   */
  noteRowChange(key: string): boolean {
    const running = this.#laneStates.get(key);
    const working = running ?? this.#loans.get(key)?.lane;
    if (working !== undefined) working.hasRowChanged = true;
    const isWaiting = this.#resting.get(key)?.lane.mark.withheld !== undefined;
    if (isWaiting) this.invalidate(key);
    return running !== undefined || isWaiting;
  }

  /** Discards the state of a resting lane, because it may be out of date. The next lane reads the store. */
  invalidate(key: string): void {
    const resting = this.#resting.get(key);
    if (resting === undefined) return;
    this.#restingCopies -= resting.copies;
    this.#count(resting, { entries: 0, bytes: 0 });
    this.#resting.delete(key);
  }

  drop(key: string): void {
    this.#laneStates.delete(key);
    this.invalidate(key);
  }

  clear(): void {
    this.#laneStates.clear();
    this.#resting.clear();
    this.#loans.clear();
    this.#restingCopies = 0;
    this.#restingBytes = 0;
    this.#restingEntries = 0;
  }
}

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
  readonly copies: number;
  entries: number;
  bytes: number;
}

/**
 * The states of running and resting lanes, by `owner.actor.uid`.
 *
 * Without the state of its last lane, every post to an offline member would read everything that is pending for it from
 * the store. The state is discarded as soon as it may be out of date. A resting lane that was up to date is still told
 * about new entries, so it reads nothing back when it resumes.
 */
export class LaneStates {
  readonly #laneStates = new Map<string, LaneState>();
  readonly #resting = new Map<string, Resting>();
  #restingCopies = 0;
  #restingBytes = 0;
  #restingEntries = 0;
  readonly #limit: { readonly copies: number; readonly bytes: number; readonly entries: number };

  constructor({ restingCopies = RESTING_COPIES, restingBytes = RESTING_BYTES, restingEntries = RESTING_ENTRIES } = {}) {
    this.#limit = { copies: restingCopies, bytes: restingBytes, entries: restingEntries };
  }

  /** The member's state; an empty one if its lane has not recovered its state yet. */
  of(key: string): LaneState {
    return this.#laneStates.get(key) ?? this.renew(key);
  }

  /** The state of the member's running lane. */
  living(key: string): LaneState | undefined {
    return this.#laneStates.get(key);
  }

  /** The state of the member's lane, running or resting. */
  known(key: string): LaneState | undefined {
    const lane = this.#laneStates.get(key) ?? this.#resting.get(key)?.lane;
    return lane?.isNew === true ? undefined : lane;
  }

  /** Whether the member has a running lane. */
  isLiving(key: string): boolean {
    return this.#laneStates.has(key);
  }

  /** Entries that are no longer pending, and that the lane collects for one removal while other copies are out. */
  settledOf(key: string): ReadonlySet<number> {
    const lane = this.#laneStates.get(key);
    return new Set(lane !== undefined && lane.awaiting.size > 0 ? lane.settled : []);
  }

  renew(key: string): LaneState {
    const lane = new LaneState();
    this.#laneStates.set(key, lane);
    return lane;
  }

  /** Tells the member's lane, running, resting or still to start, about a stored entry. The lane keeps it, or only its sequence. */
  offer(key: string, entry: HeldEntry, window: number): void {
    const living = this.#laneStates.get(key);
    if (living !== undefined) return living.offer(entry, window);
    if (!this.#resting.has(key)) {
      Object.assign(this.renew(key), { isNew: true, upcoming: new Upcoming([], Number.POSITIVE_INFINITY) });
      this.rest(key);
    }
    const resting = this.#resting.get(key);
    if (resting?.lane.upcoming.isAll !== true) return;
    const { awaiting, upcoming, heldBack } = resting.lane;
    if (this.#restingEntries >= this.#limit.entries) return upcoming.close();
    const bytes = entry.post.length;
    const isFull =
      heldBack !== undefined ||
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
    const copies = Math.max(1, lane?.awaiting.size ?? 0);
    if (lane === undefined || this.#restingCopies + copies > this.#limit.copies) return;
    lane.upcoming.leavePosts();
    if (this.#restingEntries + lane.upcoming.size > this.#limit.entries) lane.forgetUpcoming();
    lane.early.clear();
    lane.untold = 0;
    const resting = { lane, copies, entries: 0, bytes: 0 };
    this.#resting.set(key, resting);
    this.#restingCopies += copies;
    this.#count(resting, { entries: lane.upcoming.size, bytes: 0 });
  }

  /** The state that the member's last lane left, if it was kept. From now on it belongs to the new lane. */
  resume(key: string): LaneState | undefined {
    const lane = this.#resting.get(key)?.lane;
    this.doubt(key);
    if (lane !== undefined) this.#laneStates.set(key, lane);
    return lane;
  }

  /** Handles a settled copy. Returns true if the member's lane, running or resting, was waiting for it. */
  settle(key: string, copySeq: number, how: HowSettled): boolean {
    const living = this.#laneStates.get(key);
    const isKnown = (living ?? this.#resting.get(key)?.lane)?.settle(copySeq, how) ?? false;
    if (!isKnown) this.doubt(key);
    else if (living !== undefined) living.untold++;
    return isKnown;
  }

  /** True if the member's lane rests with a full window or at its bound in bytes. New entries then have to wait until a copy is confirmed. */
  isFull(key: string, window: number): boolean {
    const lane = this.#resting.get(key)?.lane;
    return lane !== undefined && (lane.awaiting.size >= window || lane.heldBack !== undefined);
  }

  /**
   * A readable membership row of the member was written, or one was deleted. Returns true if the member's lane may have
   * waited for it.
   */
  tellRow(key: string): boolean {
    const living = this.#laneStates.get(key);
    if (living !== undefined) living.isRowTold = true;
    const isWaiting = this.#resting.get(key)?.lane.mark.withheld !== undefined;
    if (isWaiting) this.doubt(key);
    return living !== undefined || isWaiting;
  }

  /** Discards the state of a resting lane, because it may be out of date. The next lane reads the store. */
  doubt(key: string): void {
    const resting = this.#resting.get(key);
    if (resting === undefined) return;
    this.#restingCopies -= resting.copies;
    this.#count(resting, { entries: 0, bytes: 0 });
    this.#resting.delete(key);
  }

  drop(key: string): void {
    this.#laneStates.delete(key);
    this.doubt(key);
  }

  clear(): void {
    this.#laneStates.clear();
    this.#resting.clear();
    this.#restingCopies = 0;
    this.#restingBytes = 0;
    this.#restingEntries = 0;
  }
}

/** The memory of a lane: the lists behind the counts in its machine. It is rebuilt from the store if necessary. */
import type { Withheld } from '../../domain/reader/lane-plan.ts';
import type { LaneMark } from '../../domain/wire/rows.ts';
import type { HeldCopy, HeldEntry } from '../ports.ts';
import { Upcoming } from './upcoming.ts';

export interface Batch {
  readonly release: readonly HeldEntry[];
  /** Highest sequence that was looked at. */
  readonly last: number;
  /** Entries that wait for a readable membership row, as of the end of this batch. */
  readonly withheld: Withheld;
}

export const NO_BATCH: Batch = { release: [], last: 0, withheld: [] };

/** The size of a smaller copy is not remembered: it counts as this. */
const SMALL_BYTES = 512;

/** A member that confirms nothing for this long has paused. */
export const PAUSE_MS = 500;
/** After so many reports without a pause, the member's next copy is expected soon. */
const BUSY_STREAK = 8;
/** For how long after its last confirmation a member counts as busy: until its entries were removed. */
const BUSY_MS = 4 * PAUSE_MS;

export type HowSettled = 'confirmed' | 'terminated';

export class LaneState {
  /** Copies that were handed off and are not confirmed yet: DLV sequence → INBOX sequence of the entry. */
  readonly awaiting = new Map<number, number>();
  /** The sizes of larger copies, by DLV sequence. Some may no longer be awaited. */
  readonly #sizes = new Map<number, number>();
  /** The size of the next copy, if it was not handed off because the member has as many bytes as it may. */
  heldBackBytes: number | undefined;
  /** The lane is choosing a batch. */
  isChoosing = false;
  /** Copies that are foreign or no longer allowed. */
  refused: HeldCopy[] = [];
  /** INBOX sequences of settled entries, which have to be removed. */
  settled: number[] = [];
  /** How many settled entries have left that list for a removal that is not answered yet. */
  removing = 0;
  /** Confirmations that the lane's machine has not counted yet. */
  unreported = 0;
  /** When the machine was last told of some, and how often since the member's last pause. */
  lastReport = { at: 0, times: 0 };
  /** The broker refused the shared lane's removal. That counts as the first attempt of the member's own lane. */
  isRemovalRefused = false;
  /** When a copy was last settled. */
  settledAt = 0;
  /** Copies that were settled before the lane knew of them: DLV sequence → how. */
  readonly early = new Map<number, HowSettled>();
  /** No lane has run yet: this is only the list of what the writer has stored for the member lately. */
  isNew = false;
  /** The lane has looked at all entries up to this sequence. */
  after = 0;
  /** The entries above `after`, as far as they are known. */
  upcoming = new Upcoming();
  /** Entries that were stored while the lane reads the store. Undefined: it is not reading, or has missed some. */
  storedDuringRead: HeldEntry[] | undefined;
  mark: LaneMark = { handedTo: 0 };
  batch = NO_BATCH;
  /** A readable membership row of this member was written, or one was deleted, since the last look. */
  hasRowChanged = false;
  /** The generations of the membership rows by which entries were last withheld, by channel. */
  withheldBy: ReadonlyMap<string, number> | undefined;

  /** An entry of this member was stored. At most one window of entries is kept with the posts. */
  offer(entry: HeldEntry, window: number): void {
    this.upcoming.add(this.upcoming.size < window && this.heldBackBytes === undefined ? entry : entry.seq, window);
    if (this.storedDuringRead === undefined) return;
    if (this.storedDuringRead.length < window) this.storedDuringRead.push(entry);
    else this.storedDuringRead = undefined;
  }

  /**
   * Every entry up to this sequence is settled: the lane has looked at it, and no copy of it waits for a confirmation.
   * `kept`: entries that are not settled, although they have no waiting copy.
   */
  settledUpTo(kept: Iterable<number>): number {
    let first = this.after + 1;
    for (const seq of this.awaiting.values()) first = Math.min(first, seq);
    for (const seq of kept) first = Math.min(first, seq);
    return Math.min(first, this.withheldFrom) - 1;
  }

  /** At least the bytes of the copies that are not confirmed. */
  get copyBytes(): number {
    let bytes = 0;
    for (const seq of this.awaiting.keys()) bytes += this.#sizes.get(seq) ?? SMALL_BYTES;
    return bytes;
  }

  /** Whether the lane has handed off all that it can, of what the writer has stored. */
  get isDrained(): boolean {
    return this.upcoming.isComplete && this.upcoming.size === 0 && !this.isChoosing && this.batch === NO_BATCH;
  }

  /** How many entries of the store only wait for their removal. */
  get settledCount(): number {
    return this.settled.length + this.removing;
  }

  /** Whether the member keeps up with a busy channel. Its settled entries are then collected although no copy is out. */
  get isBusy(): boolean {
    return this.lastReport.times >= BUSY_STREAK && performance.now() - this.settledAt < BUSY_MS;
  }

  /** The posts that a busy member has not confirmed, if all of them are handed off. The store also has settled ones. */
  get pendingIfBusy(): number | undefined {
    const isWhole = this.isDrained && this.mark.withheld === undefined && this.mark.givenUp === undefined;
    return this.isBusy && isWhole ? this.awaiting.size : undefined;
  }

  /** The first sequence at which entries are withheld; `Infinity` if none are. */
  get withheldFrom(): number {
    return Math.min(Number.POSITIVE_INFINITY, ...(this.mark.withheld ?? []).map(([, from]) => from));
  }

  /** Goes back to the withheld entries if one of the membership rows that they wait for may have become readable. */
  retryWithheld(): void {
    if (this.hasRowChanged && this.withheldFrom <= this.after) {
      this.after = this.withheldFrom - 1;
      this.forgetUpcoming();
    }
    this.hasRowChanged = false;
  }

  /** Whether the lane has passed withheld entries whose membership row is no longer the one that withheld them. */
  hasPassedStale(rows: { readonly generations: ReadonlyMap<string, number> }): boolean {
    return (this.mark.withheld ?? []).some(([channel, from]) => {
      const generation = rows.generations.get(channel);
      return from <= this.after && generation !== undefined && generation !== this.withheldBy?.get(channel);
    });
  }

  forgetUpcoming(): void {
    this.upcoming = new Upcoming();
    this.storedDuringRead = undefined;
  }

  /** Handles a settled copy. Returns true if the lane knew it; otherwise it is remembered in `early`. */
  settle(copySeq: number, how: HowSettled): boolean {
    const entrySeq = this.awaiting.get(copySeq);
    if (entrySeq === undefined) {
      this.early.set(copySeq, how);
      return false;
    }
    this.awaiting.delete(copySeq);
    this.settled.push(entrySeq);
    return true;
  }

  /**
   * Adds copies that were stored, and returns those that were already settled. All later copies have higher sequences,
   * so older records in `early` are dropped.
   */
  track(copies: readonly HeldCopy[]): { seq: number; how: HowSettled }[] {
    const settled: { seq: number; how: HowSettled }[] = [];
    for (const seq of this.#sizes.keys()) if (!this.awaiting.has(seq)) this.#sizes.delete(seq);
    for (const copy of copies) {
      if (copy.bytes > SMALL_BYTES) this.#sizes.set(copy.seq, copy.bytes);
      this.awaiting.set(copy.seq, copy.entrySeq);
      const how = this.early.get(copy.seq);
      if (how === undefined) continue;
      this.settle(copy.seq, how);
      settled.push({ seq: copy.seq, how });
    }
    const last = copies.at(-1)?.seq ?? 0;
    for (const seq of this.early.keys()) if (seq <= last) this.early.delete(seq);
    return settled;
  }
}

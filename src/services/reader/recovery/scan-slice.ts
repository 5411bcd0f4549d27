/** What a scan has read for one member: the same that the member's lane would have read by itself. */
import type { PlannedEntry } from '../../../domain/reader/lane-plan.ts';
import type { LaneMark } from '../../../domain/wire/rows.ts';
import type { HeldCopy, HeldEntry } from '../../ports.ts';
import type { HowSettled } from '../members/copy-window.ts';
import { Upcoming } from '../members/upcoming.ts';
import { type Backlog, handedUpTo } from './backlog.ts';

/** A slice as the lane gets it, with the confirmations that have arrived since. */
export interface SliceResult {
  readonly backlog: Backlog;
  /** Copies that were settled since reading began: DLV sequence → how. */
  readonly early: ReadonlyMap<number, HowSettled>;
  /** The entries above `backlog.scannedTo`, as far as they were read and the window has room for them. */
  readonly upcoming: Upcoming;
}

export class ScanSlice {
  readonly early = new Map<number, HowSettled>();
  readonly #window: number;
  /** Limit for the copies, and for the entries without a matching copy. */
  readonly #limit: number;
  readonly #copies: HeldCopy[] = [];
  readonly #entries: PlannedEntry[] = [];
  readonly #foreign: HeldEntry[] = [];
  /** INBOX sequence of an entry that was not read yet → the post of its copies; NaN if they differ. */
  readonly #posts = new Map<number, number>();
  readonly #channels = new Map<string, string>();
  #mark: LaneMark = { handedTo: 0 };
  #markedAt = 0;
  #upTo = 0;
  /** The first entry that was not handed off yet. */
  #firstUnsent: number | undefined;
  /** The entries from there on that the window has room for. */
  readonly #upcoming: number[] = [];
  #isTruncated = false;
  /** The entry at the mark has its copy and is older than the mark. No entry below it can still wait for a hand-off. */
  isMarkProven = false;

  constructor(window: number) {
    this.#window = window;
    this.#limit = 2 * window;
  }

  /** Returns false if the member has too many copies for a slice. */
  addCopy(copy: HeldCopy): boolean {
    this.#copies.push({ ...copy, channel: this.#interned(copy.channel) });
    const { entrySeq, postSeq } = copy;
    this.#posts.set(entrySeq, (this.#posts.get(entrySeq) ?? postSeq) === postSeq ? postSeq : Number.NaN);
    return this.#copies.length <= this.#limit;
  }

  /** How many of the copies that were read have been settled. */
  get settledCopies(): number {
    return this.#copies.filter(({ seq }) => this.early.has(seq)).length;
  }

  /** One string for each channel: in V8, a substring keeps the whole text that it was cut from in memory. */
  #interned(channel: string): string {
    const known = this.#channels.get(channel);
    if (known === undefined) this.#channels.set(channel, channel);
    return known ?? channel;
  }

  /** Sets the member's mark. Returns the sequence up to which the member's entries have to be read. */
  setMark(mark: LaneMark, markedAt: number): number {
    this.#mark = mark;
    this.#markedAt = markedAt;
    this.#upTo = handedUpTo(mark, this.#copies);
    return this.#upTo;
  }

  /** The first sequence that has to be read: the mark, if every one of these many entries seems to have its copy. */
  firstWanted(entries: number): number {
    const { handedTo, withheld, orphans } = this.#mark;
    if (withheld !== undefined || orphans === true) return 0;
    const isEven = entries === this.#copies.length && entries === this.#posts.size && !this.#posts.has(0);
    return isEven && handedTo === this.#upTo && this.#posts.has(handedTo) ? handedTo : 0;
  }

  addEntry(held: HeldEntry): boolean {
    const { seq, storedAt, entry } = held;
    if (seq > this.#upTo) {
      this.#firstUnsent ??= seq;
      if (this.#upcoming.length < this.#window - this.#copies.length) this.#upcoming.push(seq);
      else this.#isTruncated = true;
      return true;
    }
    if (entry === undefined) this.#foreign.push(held);
    if (entry === undefined || this.#posts.get(seq) !== entry.seq)
      this.#entries.push({ seq, storedAt, post: entry?.seq, channel: entry && this.#interned(entry.channel) });
    else if (seq === this.#upTo) this.isMarkProven = storedAt <= this.#markedAt;
    this.#posts.delete(seq);
    return this.#entries.length <= this.#limit;
  }

  /** How many of the entries that are handed off next are known. */
  get ahead(): number {
    return this.#upcoming.length;
  }

  /** INBOX was read above `skipped` and up to `readTo`. */
  result(skipped: number, readTo: number): SliceResult {
    const scannedTo = this.#firstUnsent === undefined ? readTo : this.#firstUnsent - 1;
    const backlog: Backlog = {
      copies: this.#copies,
      mark: this.#mark,
      markedAt: this.#markedAt,
      entries: this.#entries,
      isMatched: (seq) => seq <= skipped || !this.#posts.has(seq),
      foreign: this.#foreign,
      scannedTo,
      more: this.#firstUnsent !== undefined,
      isListProven: true,
    };
    const knownTo = this.#isTruncated ? (this.#upcoming.at(-1) ?? scannedTo) : readTo;
    // Further entries may have been stored since the read.
    return { backlog, early: this.early, upcoming: new Upcoming('some', knownTo, this.#upcoming) };
  }
}

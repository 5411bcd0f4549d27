/**
 * Reads both stores once for many members: one round of the scan machine. If every lane read for itself, the
 * broker would search the messages of all members for each of them, and a start would cost the number of members times
 * the backlog (docs/decisions/scan.md).
 *
 * A member's slice is still valid when its lane takes it. Since `read` began, only two things can have changed, and
 * both are covered: copies were settled (`early`), and entries were stored above `backlog.scannedTo`. Everything else is
 * changed only after the member's lane has recovered its state, which calls `take` first. Members therefore never
 * wait for a scan: if something happens to one of them earlier, its lane reads for itself.
 */
import { setImmediate } from 'node:timers';
import { memberOf } from '../../../domain/names.ts';
import type { Copies, Entries, HeldCopy, HeldEntry, PageOfAll, Rows, Silent } from '../../ports.ts';
import type { HowSettled } from '../members/copy-window.ts';
import { ScanSlice, type SliceResult } from './scan-slice.ts';

/** Messages in a page, of all members together. */
const PAGE = 500;
/** Reading one message costs the broker as much as searching past this many. */
const SCANS_PER_READ = 24;
/** Reading ahead stops after this many useless messages. Each useful one makes up for `SCANS_PER_READ` of them. */
const MAX_WASTED_READS = 2 * PAGE;

export interface ScanPorts {
  readonly entries: Entries;
  readonly copies: Copies;
  readonly rows: Rows;
  readonly window: number;
  /** With fewer members than this, every lane reads for itself. */
  readonly scanFrom: number;
  /** Whether the reader has a state for the member: its messages may then be changed at any time. */
  readonly isActive: (member: string) => boolean;
}

type HandOutResult = { type: 'round.taken' } | { type: 'round.invalid'; members: string[] };

export class Scan {
  readonly #ports: ScanPorts;
  #round: Round | undefined;

  constructor(ports: ScanPorts) {
    this.#ports = ports;
  }

  /** Whether members may be waiting for a round or a slice. They have no state meanwhile. */
  get isUnderWay(): boolean {
    return this.#round !== undefined && (this.#round.readTo === undefined || this.#round.slices.size > 0);
  }

  /**
   * Reads for the members that are not active, and discards the previous round. `signal`: nobody needs the result now.
   */
  async read(members: readonly string[], signal: AbortSignal) {
    const { isActive, window } = this.#ports;
    const round = new Round(
      members.filter((key) => !isActive(key)),
      window,
    );
    this.#round = round;
    signal.addEventListener('abort', () => this.#drop(round));
    try {
      const isRead = await this.#scan(round);
      const left = [...round.leftOut, ...round.slices.keys()];
      if (isRead) round.readTo = round.scannedTo;
      return { type: isRead ? 'round.read' : 'round.unread', members: left } as const;
    } finally {
      if (round.readTo === undefined) this.#drop(round);
    }
  }

  /** Resolves once all lanes have taken their slices, or once the slices have become invalid. */
  async handOut(signal: AbortSignal): Promise<HandOutResult> {
    const round = this.#round;
    if (round === undefined || round.slices.size === 0) return { type: 'round.taken' };
    signal.addEventListener('abort', () => this.#drop(round));
    return round.ended;
  }

  /**
   * Reads copies, marks and entries, in this order, as a lane does. False: a read failed, or the round is no longer
   * useful.
   */
  async #scan(round: Round): Promise<boolean> {
    const { entries, copies, rows, scanFrom } = this.#ports;
    // As in `readBacklog`. If the barrier does not stand, every lane has to find out for itself.
    if ((await copies.barrier()).kind !== 'stands') return false;
    const isWorthIt = () => this.#round === round && round.slices.size >= scanFrom;
    const read = new Map<string, number>();
    if (!isWorthIt()) return false;
    for await (const page of pagesOf(copies, 0, Number.POSITIVE_INFINITY)) {
      if (page.kind !== 'read' || !isWorthIt()) return false;
      for (const { key, held } of page.held) {
        round.addCopy(key, held);
        read.set(key, (read.get(key) ?? 0) + 1);
      }
    }
    const stored = await copies.counts({});
    // The broker skips copies that it cannot read. They must not look confirmed.
    if (stored.kind !== 'read') return false;
    const unread = (key: string): number => (stored.counts.get(key) ?? 0) - (read.get(key) ?? 0);
    if ([...round.slices.keys()].some((key) => unread(key) > 0)) return false;
    // Copies that were confirmed after they were read lower the count, and so can hide a damaged one that was not read.
    // Such a member's lane reads for itself.
    for (const [key, slice] of round.slices) round.keep(key, unread(key) + slice.settledCopies <= 0);
    const members = [...round.slices];
    const marks = await Promise.all(members.map(([key]) => rows.mark({ member: memberOf(key) })));
    let wanted = 0;
    for (const [i, [, slice]] of members.entries()) {
      const marked = marks[i];
      if (marked?.kind !== 'read') return false;
      wanted = Math.max(wanted, slice.setMark(marked.mark, marked.storedAt));
    }
    const owed = await entries.counts({});
    if (owed.kind !== 'read') return false;
    round.skip(owed.counts, scanFrom);
    const { skipped } = round;
    let wasted = 0;
    for await (const page of pagesOf(entries, skipped, wanted)) {
      if (page.kind !== 'read' || !isWorthIt()) return false;
      const all = page.held;
      const isOn = round.scannedTo >= wanted;
      const next = all.filter(({ key, held }) => round.addEntry(key, held));
      if (isOn) wasted = Math.max(0, wasted + all.length - SCANS_PER_READ * next.length);
      round.scannedTo = page.upTo;
      if (round.scannedTo >= wanted && wasted >= MAX_WASTED_READS) break;
    }
    if (skipped > 0) for (const [key, slice] of round.slices) round.keep(key, slice.isMarkProven);
    return true;
  }

  /** The slice of a member whose lane is about to recover its state. Undefined: the lane has to read the stores. */
  take(key: string): SliceResult | undefined {
    const round = this.#round;
    const slice = round?.slices.get(key);
    if (round === undefined || slice === undefined) return undefined;
    round.slices.delete(key);
    if (round.readTo === undefined) return undefined;
    if (round.slices.size === 0) {
      this.#drop(round);
      round.end({ type: 'round.taken' });
    }
    return slice.result(round.skipped, round.readTo);
  }

  /** Remembers a settled copy for the member's lane. */
  noteSettled(key: string, copySeq: number, how: HowSettled): void {
    this.#round?.slices.get(key)?.early.set(copySeq, how);
  }

  /**
   * INBOX has just assigned this sequence. If the round had already read it, the store has lost data: the round is
   * invalid.
   */
  noteAssigned(seq: number): void {
    const round = this.#round;
    if (round === undefined || seq > round.scannedTo) return;
    this.#drop(round);
    round.end({ type: 'round.invalid', members: [...round.slices.keys()] });
  }

  #drop(round: Round): void {
    if (this.#round === round) this.#round = undefined;
  }
}

/** The pages of a store. Below `aheadTo`, the broker reads the next page while the caller works on this one. */
async function* pagesOf<T>(
  store: { pageOfAll(of: { after: number; limit: number }): Promise<PageOfAll<T> | Silent> },
  after: number,
  aheadTo: number,
): AsyncGenerator<PageOfAll<T> | Silent> {
  let page = await store.pageOfAll({ after, limit: PAGE });
  while (page.kind === 'read' && page.more) {
    const next = { after: page.upTo, limit: PAGE };
    const ahead = page.upTo < aheadTo ? store.pageOfAll(next) : undefined;
    ahead?.catch(() => {});
    // Lets the request leave the process.
    await new Promise(setImmediate);
    yield page;
    page = await (ahead ?? store.pageOfAll(next));
  }
  yield page;
}

/** A round: first it is read, then it is handed out. */
class Round {
  /** The slices that lanes have not taken yet. */
  readonly slices: Map<string, ScanSlice>;
  /** Members with too many messages for a slice, or with entries that were skipped. Their lanes read for themselves. */
  readonly leftOut: string[] = [];
  /** INBOX is read above this sequence. */
  skipped = 0;
  /** Highest INBOX sequence that was read. */
  scannedTo = 0;
  /** The same, but only set once everything was read. */
  readTo: number | undefined;
  end: (fact: HandOutResult) => void = () => {};
  readonly ended = new Promise<HandOutResult>((end) => (this.end = end));

  constructor(members: readonly string[], window: number) {
    this.slices = new Map(members.map((key) => [key, new ScanSlice(window)]));
  }

  /**
   * Skips the entries that tell nothing new. The members that do need them are left out, if their searches cost less
   * than reading for all, and at least `fewest` others remain.
   */
  skip(entries: ReadonlyMap<string, number>, fewest: number): void {
    const uneven: string[] = [];
    let first = Number.POSITIVE_INFINITY;
    for (const [key, slice] of this.slices) {
      const wanted = slice.firstWanted(entries.get(key) ?? 0);
      if (wanted === 0) uneven.push(key);
      else first = Math.min(first, wanted);
    }
    if (first <= PAGE || uneven.length >= SCANS_PER_READ || this.slices.size - uneven.length < Math.max(1, fewest))
      return;
    for (const key of uneven) this.keep(key, false);
    this.skipped = first - 1;
    this.scannedTo = this.skipped;
  }

  addCopy(key: string, copy: HeldCopy): void {
    this.keep(key, this.slices.get(key)?.addCopy(copy));
  }

  /** Returns true if the entry is one of those that are handed off next. */
  addEntry(key: string, entry: HeldEntry): boolean {
    const slice = this.slices.get(key);
    const known = slice?.ahead;
    this.keep(key, slice?.addEntry(entry));
    return slice?.ahead !== known;
  }

  keep(key: string, isKept = true): void {
    if (isKept) return;
    this.slices.delete(key);
    this.leftOut.push(key);
  }
}

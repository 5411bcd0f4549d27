/**
 * What the reader knows about one member's entries and copies, and whose turn it is to work for the member. Others tell
 * it facts, and after each fact it works out its phase. Everything here can be read from the store again.
 *
 * `src/machines/reader/member.machine.ts` describes the phases, and says which cause may lead from which to which.
 */
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { MemberPhase } from '../../domain/inspector/overview.ts';
import type { Member } from '../../domain/names.ts';
import type { PhaseCause } from '../../domain/reader/phase-cause.ts';
import { copySize } from '../../domain/wire/copy.ts';
import type { LaneMark } from '../../domain/wire/rows.ts';
import type { Clock, HeldCopy, HeldEntry, Journal } from '../ports.ts';
import { memberOf } from './authorize.ts';
import { postBytes } from './bodies.ts';
import type { Broadcast } from './broadcast.ts';
import { CopyWindow, type HowSettled } from './copy-window.ts';
import { type Admitted, type Page, PageLoad } from './page-load.ts';
import { type Batch, Position } from './position.ts';
import type { ReaderDemand } from './reader-demand.ts';
import { type RemovalNumbers, SettledEntries } from './settled-entries.ts';
import { type LoadedEntry, Upcoming } from './upcoming.ts';

/** Entries that are listed for a member, in windows. */
const MAX_WINDOWS = 16;

export interface MemberPorts {
  readonly window: number;
  readonly numbers: RemovalNumbers & Pick<Numbers, 'laneRestMs'>;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly demand: Pick<ReaderDemand, 'allows'>;
  readonly broadcast: Pick<Broadcast, 'isUnderWay'>;
  /** Called after every fact. */
  changed(state: MemberState, before: MemberPhase, cause: PhaseCause): void;
}

/** What a lane has found in the stores. */
export interface Recovered {
  readonly position: Position;
  readonly copies: readonly HeldCopy[];
  readonly settled: readonly number[];
  /** Whether entries wait above the position, and whether the list of upcoming ones is proven to begin there. */
  readonly hasMore: boolean;
  readonly isListProven: boolean;
}

export class MemberState {
  readonly key: string;
  readonly member: Member;
  readonly #ports: MemberPorts;
  #phase: MemberPhase = 'unknown';
  /** A recovery or a review that is asked for while one is `running` is `wanted` again. */
  #recovery: 'unwanted' | 'wanted' | 'running' | 'done' = 'unwanted';
  #review: 'wanted' | 'running' | 'done' = 'done';
  /** Before a recovery this is only what the writer has told lately. The lane uses it if the store has no more. */
  #upcoming = new Upcoming('none');
  #loading: PageLoad | undefined;
  #position = new Position();
  #copies = new CopyWindow();
  #settled: SettledEntries;
  /** A confirmation may overtake the answer to a hand-off or a read: DLV sequence → how. */
  readonly #early = new Map<number, HowSettled>();
  /** The size of the next copy, if it was not handed off because the member has as many bytes as it may. */
  #heldBackBytes: number | undefined;
  #hasRowChanged = false;
  /** Steps and removals in a row that failed for this member, and whether the broker refused the last copies. */
  #failures = 0;
  #isRefused = false;

  constructor(key: string, ports: MemberPorts) {
    this.key = key;
    this.member = memberOf(key);
    this.#ports = ports;
    this.#settled = new SettledEntries(ports.numbers);
  }

  // What others may see.

  get phase(): MemberPhase {
    return this.#phase;
  }
  /** Whether the rest can be relied on. */
  get isKnown(): boolean {
    return this.#recovery === 'done';
  }
  get isReviewDue(): boolean {
    return this.#review !== 'done';
  }
  get isHeldBack(): boolean {
    return this.#heldBackBytes !== undefined;
  }
  get failures(): number {
    return this.#failures;
  }
  get upcoming(): Readonly<Pick<Upcoming, 'size' | 'bytes' | 'seqs' | 'isComplete'>> {
    return this.#upcoming;
  }
  get position(): Readonly<Pick<Position, 'mark' | 'handledTo' | 'hasPassedStale'>> {
    return this.#position;
  }
  get copies(): Readonly<Pick<CopyWindow, 'size' | 'all' | 'seqs' | 'entrySeqs'>> {
    return this.#copies;
  }
  get settled(): Readonly<Pick<SettledEntries, 'seqs' | 'count' | 'isGivenUp' | 'isYielding'>> {
    return this.#settled;
  }
  /** Whether the member keeps up with a busy channel. */
  get isBusy(): boolean {
    return this.#settled.isBusy(this.#now());
  }
  /** Settled entries that are being collected, and so are certainly still in the store. */
  get collected(): readonly number[] {
    return this.#copies.size > 0 || this.isBusy || this.#settled.isYielding ? this.#settled.seqs : [];
  }
  /** The posts that a busy member has not confirmed, if all of them are handed off. The store also has settled ones. */
  get pendingIfBusy(): number | undefined {
    const { withheld, givenUp } = this.#position.mark;
    return this.isBusy && this.#isDrained && !withheld && !givenUp ? this.#copies.size : undefined;
  }
  get needsPage(): boolean {
    return this.isKnown && this.#upcoming.hasNext && !this.#upcoming.isNextLoaded && !this.#isFull;
  }
  get removal(): 'none' | 'later' | 'due' {
    const { seqs, isRemoving, isGivenUp } = this.#settled;
    if (seqs.length === 0 || isRemoving || isGivenUp || this.#needsLane || this.#isWithLane) return 'none';
    const now = this.#now();
    const mayYield = this.#phase !== 'held' && this.#ports.broadcast.isUnderWay(now);
    return this.#settled.isDue(now, this.#ports.window, this.#copies.size > 0, mayYield) ? 'due' : 'later';
  }

  // Facts from the writer, the rows, the member and the survey.

  /** `room`: what all members together still have memory for. */
  entryStored(entry: HeldEntry, room: 'post' | 'sequence' | 'nothing'): void {
    const { window, numbers } = this.#ports;
    const { size } = this.#upcoming;
    const isWanted =
      this.#copies.size + size < window ||
      (size < window && this.#now() - this.#settled.confirmedAt < numbers.laneRestMs);
    if (room === 'nothing' || size >= MAX_WINDOWS * window) this.#upcoming.close();
    else this.#upcoming.add(room === 'post' && isWanted && !this.isHeldBack ? entry : entry.seq);
    this.#wantRecovery('entries.stored');
  }

  /** The member may have got entries, at unknown sequences. */
  entriesUnlisted(): void {
    this.#upcoming = new Upcoming('some');
    this.#wantRecovery('entries.stored');
  }

  /** INBOX may have got entries of this member. They are searched for when the next one arrives. */
  listInvalid(): void {
    this.#forgetUpcoming();
    this.#advance('list.dropped');
  }

  memoryShort(): void {
    if (this.#phase !== 'held') return;
    this.#upcoming.unload();
    this.#advance('list.dropped');
  }

  /** Only for a member at rest: its next post or confirmation recovers the state. */
  drop(): void {
    this.#recovery = 'unwanted';
    this.#advance('state.dropped');
  }

  /** Returns whether the copy was known. */
  copySettled(seq: number, how: HowSettled): boolean {
    const isKnown = this.#settle(seq, how);
    if (isKnown) this.#advance('copy.settled');
    else if (this.#phase === 'step' || this.#phase === 'lane') this.#early.set(seq, how);
    else if (this.#recovery !== 'wanted') this.doubt();
    return isKnown;
  }

  /** A readable membership row was written, or one was deleted. */
  rowChanged(): void {
    this.#hasRowChanged = true;
    this.#advance('list.dropped');
  }

  /** What is known may be out of date. */
  doubt(): void {
    this.#recovery = 'wanted';
    this.#upcoming = new Upcoming('none');
    this.#advance('state.doubted');
  }

  reviewAsked(): void {
    this.#review = 'wanted';
    this.#wantRecovery('state.doubted');
  }

  /** The member reads now. `owed`: its entries, as the writer counts them. Returns whether a copy is to come. */
  readAnnounced(owed: number): boolean {
    const isDone = this.isKnown && (this.#isFull || this.#isDrained);
    const handled = this.isKnown ? this.#copies.size + this.#settled.seqs.length : 0;
    const isComing = !isDone && !(this.#isRefused && this.#failures > 0) && (this.isHeldBack || owed > handled);
    if (isComing && !this.#upcoming.isComplete) this.#upcoming.close();
    if (isComing) this.#wantRecovery('read.announced');
    else this.#advance('read.announced');
    return isComing;
  }

  // The step.

  /** The member's share of a step: at most so many entries and bytes. None if the next one has to be held back. */
  beginStep(most: number, bytes: number): readonly LoadedEntry[] {
    const loaded = this.#upcoming.loaded(Math.min(most, this.#room));
    const { entries, heldBackBytes } = this.admit(loaded, bytes);
    this.#heldBackBytes = heldBackBytes ?? this.#heldBackBytes;
    this.#upcoming.replaceUpTo(entries.at(-1)?.seq ?? 0);
    if (entries.length < loaded.length && this.isHeldBack) this.#upcoming.unload();
    this.#advance('step.began', entries.length > 0 ? 'step' : this.#next());
    return entries;
  }

  /** Which of these entries the member may have; changes nothing. A member without a copy may always have one. */
  admit<T extends HeldEntry>(entries: readonly T[], mostBytes: number): Admitted<T> {
    let bytes = 0;
    for (const [i, held] of entries.entries()) {
      if (bytes >= mostBytes) return { entries: entries.slice(0, i) };
      const size = copySize(postBytes(held), held.entry?.channel ?? '');
      bytes += size;
      if (this.#copies.size + i > 0 && !this.#ports.demand.allows(this.key, this.#copies.bytes + bytes, i + 1))
        return { entries: entries.slice(0, i), heldBackBytes: size };
    }
    return { entries };
  }

  /** Returns the mark that has to be stored now. */
  handedOff(batch: Batch, copies: readonly HeldCopy[]): LaneMark {
    this.copiesStored(copies);
    this.#settled.add(batch.refused);
    for (const channel of this.#position.pass(batch))
      this.#ports.journal.tell('lane.withheld', { member: this.key, channel });
    return this.#position.mark;
  }

  /** `stale`: a membership row has changed before the watch said so, and the entries that it withheld come first. */
  endStep(end: 'marked' | 'stale' | 'refused' | 'failed'): void {
    this.#hasRowChanged ||= end === 'stale';
    if (end === 'marked') this.#failures = 0;
    if (end === 'refused' || end === 'failed') this.#fail();
    this.#isRefused = end === 'refused';
    this.#endTurn('step.ended');
  }

  // Removals.

  /** The settled entries, and the sequence up to which all are. `kept`: those that are not, although they have no copy. */
  beginRemoval(kept: Iterable<number> = []): { seqs: number[]; upTo: number } {
    const upTo = Math.min(this.#position.handledTo + 1, ...this.#copies.entrySeqs, ...kept) - 1;
    const seqs = this.#settled.beginRemoval(this.#now());
    this.#advance('removal.began');
    return { seqs, upTo };
  }

  /** The member's share of a removal for many members. Its other settled entries stay. */
  beginSharedRemoval(isTaken: (seq: number) => boolean): number[] {
    const seqs = this.#settled.beginRemoval(this.#now(), isTaken);
    this.#advance('removal.began');
    return seqs;
  }

  /** `left`: those that may not be gone. A refusal is retried; without an answer, a lane has to find out what happened. */
  endRemoval(left: readonly number[], isAnswered = true): void {
    if (!isAnswered) this.#fail();
    this.#settled.endRemoval(left);
    this.#advance('removal.ended');
  }

  // The lane.

  /** False if a lane had begun already: it tries again, or has failed. */
  beginLane(): boolean {
    const isFirst = this.#phase !== 'lane';
    this.#advance('lane.began', 'lane');
    return isFirst;
  }

  /** Forgets all about the stores. The scan may know the upcoming entries, and confirmations since its read. */
  beginRecovery(scanned?: { upcoming: Upcoming; early: ReadonlyMap<number, HowSettled> }): void {
    this.#recovery = 'running';
    this.#upcoming = scanned?.upcoming ?? this.#upcoming;
    this.#position = new Position();
    this.#copies = new CopyWindow();
    this.#settled = new SettledEntries(this.#ports.numbers);
    this.#heldBackBytes = undefined;
    this.#loading = undefined;
    this.#early.clear();
    for (const [seq, how] of scanned?.early ?? []) this.#early.set(seq, how);
  }

  recovered({ position, copies, settled, hasMore, isListProven }: Recovered): void {
    if (this.#recovery === 'running') this.#recovery = 'done';
    if (!isListProven && this.isKnown) this.#forgetUpcoming(hasMore);
    this.#position = position;
    this.#settled.add(settled);
    this.copiesStored(copies);
  }

  /** Nothing can be handed off: the member has no ACL row, or is retired. Only news makes it worth another look. */
  abandon(): void {
    if (this.#recovery !== 'wanted') this.#recovery = 'unwanted';
    this.#failures = 0;
  }

  /** Adds copies in their order. All later ones have higher sequences, so older confirmations will never be matched. */
  copiesStored(copies: readonly HeldCopy[]): void {
    for (const copy of copies) this.#copies.add(copy);
    for (const [seq, how] of this.#early) {
      if (seq > (copies.at(-1)?.seq ?? 0)) continue;
      this.#settle(seq, how);
      this.#early.delete(seq);
    }
  }

  beginReview(): void {
    this.#review = 'running';
  }

  /** These copies are about to be removed, and perhaps upcoming entries too. Returns those that were not settled. */
  copiesWithdrawn(copies: readonly HeldCopy[]): HeldCopy[] {
    this.#forgetUpcoming();
    this.#heldBackBytes = undefined;
    return copies.filter(({ seq }) => this.#copies.remove(seq) !== undefined);
  }

  /** These, and no others, wait for their removal now. */
  entriesSettled(seqs: readonly number[]): void {
    this.#settled.replace(seqs);
  }

  endReview(): void {
    if (this.#review === 'running') this.#review = 'done';
  }

  /** Undefined: the next step needs no page. */
  beginLoad(): PageLoad | undefined {
    if (!this.needsPage) return undefined;
    this.#heldBackBytes = undefined;
    this.#loading = new PageLoad(this.#upcoming, this.#position.after, this.#room);
    this.#upcoming = this.#loading.list;
    return this.#loading;
  }

  loaded(page: Page): void {
    const handled = new Set([...this.#copies.entrySeqs, ...this.#settled.seqs]);
    if (this.isKnown) this.#upcoming = this.#loading?.merge(this.#upcoming, page, handled) ?? this.#upcoming;
    this.#heldBackBytes = page.heldBackBytes;
    this.#loading = undefined;
  }

  endLane(): void {
    this.#loading = undefined;
    this.endReview();
    this.#endTurn('lane.ended');
  }

  // The phase.

  #endTurn(cause: PhaseCause): void {
    this.#early.clear();
    this.#advance(cause, this.#next());
  }

  #fail(): void {
    this.#failures++;
    this.doubt();
  }

  #wantRecovery(cause: PhaseCause): void {
    if (this.#recovery === 'unwanted') this.#recovery = 'wanted';
    this.#advance(cause);
  }

  #advance(cause: PhaseCause, phase = this.#phase === 'step' || this.#isWithLane ? this.#phase : this.#next()): void {
    const before = this.#phase;
    this.#phase = phase;
    this.#ports.changed(this, before, cause);
  }

  #next(): MemberPhase {
    if (this.#hasRowChanged && this.#position.rewind()) this.#forgetUpcoming(true);
    this.#hasRowChanged = false;
    const lane = this.#settled.isRemoving ? 'held' : 'queued';
    if (this.#recovery === 'unwanted' && !this.isReviewDue) return 'unknown';
    if (this.#needsLane) return lane;
    const isDone = !this.#upcoming.hasNext || this.#isFull;
    if (isDone && this.#settled.count === 0) this.#failures = 0;
    if (!this.#upcoming.hasNext) return 'idle';
    // Settled entries keep their place in the window until they are removed, so a backlog moves on in batches.
    if (isDone || (this.#room <= this.#settled.count && !this.#settled.isGivenUp)) return 'held';
    return this.#upcoming.isNextLoaded ? 'due' : lane;
  }

  get #needsLane(): boolean {
    return !this.isKnown || this.isReviewDue;
  }
  get #isWithLane(): boolean {
    return this.#phase === 'queued' || this.#phase === 'lane';
  }
  /** Whether all that the writer has stored was looked at. */
  get #isDrained(): boolean {
    return this.#phase === 'idle' && this.#upcoming.isComplete;
  }
  get #room(): number {
    return this.#ports.window - this.#copies.size;
  }
  /** Only a confirmation, a review or an announced read can change this. */
  get #isFull(): boolean {
    if (this.#room <= 0) return true;
    if (this.#heldBackBytes === undefined || this.#copies.size === 0 || this.#upcoming.isNextLoaded) return false;
    return !this.#ports.demand.allows(this.key, this.#copies.bytes + this.#heldBackBytes, 1);
  }

  #settle(seq: number, how: HowSettled): boolean {
    const entrySeq = this.#copies.remove(seq);
    if (entrySeq === undefined) return false;
    const now = this.#now();
    this.#settled.confirm(entrySeq, now, this.#ports.broadcast.isUnderWay(now));
    if (how === 'terminated') this.#ports.journal.tell('copies.terminated', { member: this.key, seq });
    return true;
  }

  #forgetUpcoming(hasMore = false): void {
    // A search that is under way was begun because there was more.
    const isSome = hasMore || this.#upcoming.hasNext || this.#loading !== undefined;
    this.#upcoming = new Upcoming(isSome ? 'some' : 'unknown');
  }

  #now(): number {
    return this.#ports.clock.now().monotonicMs;
  }
}

/**
 * The work of the lanes. Each method is one effect of the lane machine and returns its facts. What is pending, handed
 * off and settled is read from the store. A lane's state remembers only what the lane has done since.
 */

import { type Member, memberKey } from '../../domain/names.ts';
import { isWithheld, planLane, withheldNow } from '../../domain/reader/lane-plan.ts';
import { copySize } from '../../domain/wire/copy.ts';
import { carriedSize } from '../../domain/wire/entry.ts';
import type { RoutingIndex } from '../../domain/writer/routing.ts';
import type { Clock, Copies, Entries, HeldEntry, Journal, Rows, Silent } from '../ports.ts';
import type { Tally } from '../tally.ts';
import type { OwedCounts } from '../writer/owed.ts';
import { loadAuthorizer, memberOf, postRefOf } from './authorize.ts';
import { readBacklog, toCopy } from './backlog.ts';
import { type BodyPorts, postBytes, withPosts } from './bodies.ts';
import type { Inventory } from './inventory.ts';
import { type HowSettled, type LaneState, NO_BATCH } from './lane-state.ts';
import type { LaneStates } from './lane-states.ts';
import type { ReaderDemand } from './reader-demand.ts';
import { Upcoming } from './upcoming.ts';

export interface LanePorts extends BodyPorts {
  readonly entries: Entries;
  readonly copies: Copies;
  readonly rows: Rows;
  readonly journal: Journal;
  readonly tally: Tally;
  readonly clock: Clock;
  readonly inventory: Inventory;
  readonly window: number;
  readonly demand: ReaderDemand;
  readonly owed: OwedCounts;
  readonly index: Pick<RoutingIndex, 'acl'>;
  /** Has the member's lane look for entries to hand off. */
  readonly wakeLane: (member: string) => void;
  maxPayload(): number;
}

/** Bodies that a lane reads for one batch. */
const LOADED_BYTES = 4 * 1024 * 1024;

const SILENT = { type: 'broker.silent' } as const;
const RETIRED = { type: 'lifecycle.retired' } as const;
const UNKNOWN = { type: 'lifecycle.unknown' } as const;

export class LaneWork {
  readonly #ports: LanePorts;
  readonly #laneStates: LaneStates;
  /** Members whose last hand-off the broker refused. */
  readonly #refused = new Set<string>();

  constructor(ports: LanePorts, laneStates: LaneStates) {
    this.#ports = ports;
    this.#laneStates = laneStates;
  }

  /** Tells the member's lane about a stored entry. A lane that is up to date does not read it back. */
  offer(key: string, entry: HeldEntry): void {
    this.#laneStates.offer(key, entry, this.#ports.window);
  }

  /** Entries were stored for this member, at unknown sequences: its lane has to read the store. */
  forgetUpcoming(key: string): void {
    this.#laneStates.forgetUpcoming(key);
  }

  /** Somebody else stored entries below this sequence, for unknown members: every lane has to read the store. */
  forgetAllUpcoming(seq: number): void {
    this.#laneStates.forgetAllUpcoming();
    this.#ports.inventory.noteAssigned(seq);
  }

  /** Handles a settled copy. Returns true if the member's lane knew it. */
  settled({ key, copySeq, how }: { key: string; copySeq: number; how: HowSettled }): boolean {
    const isKnown = this.#laneStates.settle(key, copySeq, how);
    this.#ports.inventory.noteSettled(key, copySeq, how);
    if (isKnown) this.#logTerminated(key, [{ seq: copySeq, how }]);
    if (how === 'confirmed') this.#ports.demand.confirmed(key);
    if (this.#laneStates.known(key)?.heldBackBytes !== undefined) this.#ports.wakeLane(key);
    return isKnown;
  }

  /** Has the member's lane hand off what it may now. Returns false if no copy is to come. */
  requestHandOff(key: string): boolean {
    const { owed, index, window, wakeLane } = this.#ports;
    const lane = this.#laneStates.known(key);
    if (this.#refused.has(key) || index.acl(memberOf(key))?.kind !== 'grant') return false;
    if (lane !== undefined && (lane.awaiting.size >= window || lane.isDrained || this.#isAtBound(key, lane)))
      return false;
    const handed = lane === undefined ? 0 : lane.awaiting.size + lane.settled.length;
    if (lane?.heldBackBytes === undefined && owed.of(key) <= handed) return false;
    wakeLane(key);
    return true;
  }

  #isAtBound(key: string, lane: LaneState): boolean {
    if (lane.heldBackBytes === undefined || lane.awaiting.size === 0) return false;
    return !this.#ports.demand.allows(key, lane.copyBytes + lane.heldBackBytes, 1);
  }

  /** Whether all that the member is owed is in memory, fits into its window, and waits for nothing. */
  isUpToDate(key: string, lane: LaneState | undefined): boolean {
    if (lane === undefined || lane.isNew || lane.heldBackBytes !== undefined || this.#refused.has(key)) return false;
    const { upcoming, awaiting, mark, refused } = lane;
    if (mark.withheld !== undefined || mark.givenUp !== undefined || refused.length > 0) return false;
    return awaiting.size + upcoming.size <= this.#ports.window && upcoming.isInMemory;
  }

  #logTerminated(member: string, settled: readonly { seq: number; how: HowSettled }[]): void {
    for (const { seq, how } of settled)
      if (how === 'terminated') this.#ports.journal.tell('copies.terminated', { member, seq });
  }

  /**
   * Recovers the lane's state: from the member's last lane, from an inventory, or from the stores. The lane takes its
   * slice of the inventory before anything else, because from now on it changes what the stores hold.
   */
  async recover(key: string) {
    const { rows, tally, inventory } = this.#ports;
    const member = memberOf(key);
    for (let loan = this.#laneStates.whenReturned(key); loan !== undefined; loan = this.#laneStates.whenReturned(key))
      await loan;
    const slice = inventory.take(key);
    const kept = this.#laneStates.resume(key);
    if (kept?.isNew === false) {
      tally.add('lanes.placed', 'kept');
      return resumed(kept);
    }
    tally.add('lanes.placed', slice === undefined ? 'read' : 'counted');
    const lane = this.#laneStates.renew(key);
    // Set before anything is awaited, so that it can be invalidated while the state is being recovered.
    lane.upcoming = (slice ?? kept ?? lane).upcoming;
    for (const [seq, how] of slice?.early ?? []) lane.settle(seq, how);
    const backlog = slice?.backlog ?? (await readBacklog(this.#ports, member, lane));
    if (backlog === undefined) return SILENT;
    const { mark, markedAt, entries, more } = backlog;
    for (const held of backlog.foreign) this.#tally('foreign', held);
    const foreign = backlog.copies.filter((copy) => copy.entrySeq === 0);
    const all = backlog.copies.filter((copy) => copy.entrySeq > 0);
    // The sequence of a lost entry is assigned again, to anybody. Its copy must not count for the new entry.
    const posts = new Map(entries.map(({ seq, post }) => [seq, post]));
    const ours = all.filter(({ entrySeq, post }) =>
      posts.has(entrySeq) ? (posts.get(entrySeq) ?? post) === post : backlog.isMatched?.(entrySeq),
    );
    const copied = new Set(ours.map((copy) => copy.entrySeq));
    const plan = planLane(entries, copied, { ...mark, storedAt: markedAt });
    lane.mark = { ...mark, handedTo: plan.handedTo, orphans: ours.length < all.length || undefined };
    if (plan.handedTo < mark.handedTo)
      this.#ports.journal.tell('lane.mark-ahead', { member: key, seq: plan.handedTo + 1 });
    const authorizer = await loadAuthorizer(rows, member, all.map(postRefOf));
    if (authorizer.kind === 'silent') return SILENT;
    if (authorizer.acl.kind === 'retired') return RETIRED;
    const firstWaiting = plan.waiting[0] ?? Number.POSITIVE_INFINITY;
    lane.after = Math.min(backlog.scannedTo, firstWaiting - 1, lane.withheldFrom - 1);
    // The list starts above the waiting entries, so it cannot be used.
    if (plan.waiting.length > 0) lane.forgetUpcoming();
    lane.settled.push(...plan.settled);
    const early = lane.track(ours);
    this.#logTerminated(key, early);
    const confirmed = early.length;
    lane.refused = [...foreign, ...all.filter((copy) => authorizer.disposition(postRefOf(copy)).kind === 'refuse')];
    const isWaiting = more || plan.waiting.length > 0;
    if (authorizer.acl.kind === 'unknown' && isWaiting) return this.#extendGivenUp(member, lane);
    return {
      type: 'place.recovered',
      // Further entries may have been stored since the inventory was read.
      waiting: isWaiting || slice !== undefined ? 1 : 0,
      outstanding: ours.length - confirmed,
      settled: plan.settled.length + confirmed,
      refused: lane.refused.length,
      ...preparedness(lane),
    } as const;
  }

  /**
   * There is no ACL row. If an earlier lane gave up for that reason, its verdict still holds and now covers newer
   * entries.
   */
  async #extendGivenUp(member: Member, lane: LaneState) {
    const { entries, rows } = this.#ports;
    const { givenUp } = lane.mark;
    if (givenUp === undefined) return UNKNOWN;
    const counts = await entries.counts({ member });
    if (counts.kind === 'silent') return SILENT;
    const count = (counts.counts.get(memberKey(member)) ?? 0) - lane.awaiting.size;
    lane.mark = { ...lane.mark, givenUp: { ...givenUp, upTo: counts.lastSeq, count } };
    const written = await rows.writeMark({ member, mark: lane.mark });
    return written.kind === 'stored' ? ({ type: 'verdict.stands' } as const) : SILENT;
  }

  async authorize(key: string, waiting: number) {
    const lane = this.#laneStates.of(key);
    lane.retryWithheld();
    // A confirmation, a review or an announced read brings the lane back.
    if (this.#isAtBound(key, lane)) return { type: 'batch.empty', met: waiting } as const;
    lane.heldBackBytes = undefined;
    lane.isChoosing = true;
    try {
      for (;;) {
        const fact = await this.#chooseBatch(key, lane, waiting);
        if (fact !== undefined) return fact;
        lane.hasRowChanged = true;
        lane.heldBackBytes = undefined;
        lane.retryWithheld();
      }
    } finally {
      lane.isChoosing = false;
    }
  }

  /** Undefined: a membership row has changed before the watch said so. The entries that it withheld come first. */
  async #chooseBatch(key: string, lane: LaneState, waiting: number) {
    const { rows } = this.#ports;
    const member = memberOf(key);
    const next = await this.#next(member, lane);
    if (next.kind === 'silent') return SILENT;
    const loaded = await withPosts(this.#ports, next.entries);
    if (loaded.kind === 'silent') return SILENT;
    const page = { ...next, ...loaded };
    const last = page.entries.at(-1)?.seq;
    if (last === undefined) return { type: 'batch.empty', met: waiting } as const;
    const copied = new Set([...lane.awaiting.values(), ...lane.settled]);
    const { withheld = [] } = lane.mark;
    // An entry at or below the mark that was neither copied nor withheld is newer than the mark: the store has assigned
    // its sequence again.
    const reused = page.entries.find(
      ({ seq, entry }) => !copied.has(seq) && !isWithheld(withheld, { seq, channel: entry?.channel }),
    );
    if (reused !== undefined && reused.seq <= lane.mark.handedTo)
      lane.mark = { ...lane.mark, handedTo: reused.seq - 1 };
    const handled = page.more ? 0 : waiting;
    const authorizer = await loadAuthorizer(
      rows,
      member,
      page.entries.flatMap(({ entry }) => entry ?? []),
    );
    if (authorizer.kind === 'silent') return SILENT;
    if (authorizer.acl.kind === 'retired') return RETIRED;
    if (authorizer.acl.kind === 'unknown') return this.#extendGivenUp(member, lane);
    if (lane.hasPassedStale(authorizer)) return undefined;
    const release: HeldEntry[] = [];
    const refused: number[] = [];
    const kept: HeldEntry[] = [];
    for (const held of page.entries.map(authorizer.withGeneration)) {
      if (copied.has(held.seq)) continue;
      const verdict = held.entry === undefined ? 'foreign' : authorizer.disposition(held.entry).kind;
      if (verdict === 'withhold') kept.push(held);
      else if (verdict === 'release' && this.#fits(key, held)) release.push(held);
      else refused.push(held.seq);
      this.#tally(verdict, held);
    }
    const first = new Map(kept.reverse().map(({ seq, entry }) => [entry?.channel ?? '', seq]));
    for (const channel of first.keys())
      if (!withheld.some(([of]) => of === channel)) this.#ports.journal.tell('lane.withheld', { member: key, channel });
    if (first.size > 0) lane.withheldBy = new Map([...(lane.withheldBy ?? []), ...authorizer.generations]);
    const range = { after: lane.after, last, handedTo: lane.mark.handedTo };
    lane.batch = { release, last, withheld: withheldNow(withheld, first, range) };
    lane.settled.push(...refused);
    return { type: 'batch.authorized', release: release.length, refuse: refused.length, met: handled } as const;
  }

  /** The next entries: known ones if there are certainly no others before them, otherwise a page from the store. */
  async #next(member: Member, lane: LaneState): Promise<Next | Silent> {
    const { entries, window } = this.#ports;
    const limit = Math.max(1, window - lane.awaiting.size);
    const { upcoming } = lane;
    while (upcoming.size > 0) {
      const read = await this.#readKnown(member, upcoming.first(limit));
      if (read.kind === 'silent') return read;
      // The store has assigned sequences again, or the list was discarded meanwhile: it is no longer valid.
      if (read.kind === 'given-anew' || lane.upcoming !== upcoming) {
        lane.forgetUpcoming();
        break;
      }
      const fitting = this.#fitting(member, lane, read.entries);
      const beyond = read.entries[fitting.length];
      upcoming.dropTo(beyond === undefined ? read.readTo : beyond.seq - 1);
      const more = upcoming.size > 0 || !upcoming.isComplete;
      if (read.entries.length > 0) return { kind: 'read', entries: fitting, more };
    }
    if (lane.upcoming.isComplete) return { kind: 'read', entries: [], more: false };
    lane.storedDuringRead = [];
    const after = Math.max(lane.after, lane.upcoming.knownTo);
    let page: Next | Silent = await entries.page({ member, after, limit });
    if (page.kind === 'read') {
      const fitting = this.#fitting(member, lane, page.entries);
      page = { kind: 'read', entries: fitting, more: page.more || fitting.length < page.entries.length };
    }
    if (page.kind === 'read' && !page.more && lane.storedDuringRead !== undefined) {
      const last = page.entries.at(-1)?.seq ?? after;
      lane.upcoming = new Upcoming(lane.storedDuringRead, Number.POSITIVE_INFINITY);
      lane.upcoming.dropTo(last);
    }
    lane.storedDuringRead = undefined;
    return page;
  }

  /** The first entries, as many as one batch and the member may have. A member without a copy always gets one. */
  #fitting(member: Member, lane: LaneState, entries: readonly HeldEntry[]): readonly HeldEntry[] {
    const key = memberKey(member);
    let [loaded, bytes] = [0, lane.copyBytes];
    for (const [i, held] of entries.entries()) {
      if (loaded >= LOADED_BYTES) return entries.slice(0, i);
      if (held.body !== undefined) loaded += postBytes(held);
      const size = copySize(postBytes(held), held.entry?.channel ?? '');
      bytes += size;
      if (lane.awaiting.size + i === 0 || this.#ports.demand.allows(key, bytes, i + 1)) continue;
      lane.heldBackBytes = size;
      lane.upcoming.dropPosts();
      return entries.slice(0, i);
    }
    return entries;
  }

  /** Reads entries that are known by sequence. Those that were removed in the meantime are left out. */
  async #readKnown(member: Member, known: { posts: HeldEntry[] } | { seqs: number[] }) {
    if ('seqs' in known) return this.#ports.entries.at({ member, seqs: known.seqs });
    const { posts } = known;
    return { kind: 'read', entries: posts, readTo: posts.at(-1)?.seq ?? 0 } as const;
  }

  #fits(key: string, { entry, post }: HeldEntry): boolean {
    if (entry === undefined) return false;
    const bytes = carriedSize(post, entry.channel);
    const limit = this.#ports.maxPayload();
    if (bytes <= limit) return true;
    this.#ports.tally.add('entries.oversize');
    this.#ports.journal.tell('entry.oversize', { member: key, bytes, limit });
    return false;
  }

  #tally(verdict: string, held: HeldEntry): void {
    const { tally, journal } = this.#ports;
    if (verdict === 'refuse') tally.add('entries.refused');
    if (verdict !== 'foreign') return;
    const why = held.why ?? 'unknown';
    if (why === 'no-body') journal.tell('entry.bodiless', { seq: held.seq });
    else if (tally.get('entries.foreign', why) === 0) journal.tell('entry.foreign', { store: 'INBOX', why });
    tally.add('entries.foreign', why);
  }

  async handOff(key: string) {
    const lane = this.#laneStates.of(key);
    const batch = lane.batch.release.flatMap(toCopy);
    const outcome = await this.#ports.copies.storeAll({ member: memberOf(key), copies: batch.map(({ copy }) => copy) });
    if (outcome.kind === 'silent') return SILENT;
    if (outcome.kind !== 'stored') {
      this.#refused.add(key);
      return { type: 'store.refused', code: outcome.kind === 'refused' ? outcome.code : outcome.kind } as const;
    }
    this.#refused.delete(key);
    this.#ports.demand.handedOff(key, batch.length);
    const first = outcome.lastSeq - batch.length + 1;
    const early = lane.track(batch.map(({ held }, i) => ({ ...held, seq: first + i })));
    this.#logTerminated(key, early);
    this.#ports.tally.add('copies.handed-off', '', batch.length);
    return { type: 'copies.stored', count: batch.length, confirmed: early.length } as const;
  }

  async markHandedOff(key: string) {
    const lane = this.#laneStates.of(key);
    const { last, withheld, release } = lane.batch;
    lane.after = Math.max(lane.after, last);
    const handedTo = Math.max(lane.mark.handedTo, last);
    const post = release.at(-1)?.entry?.seq ?? lane.mark.post;
    const { orphans } = lane.mark;
    lane.mark = withheld.length === 0 ? { handedTo, post, orphans } : { handedTo, withheld, orphans };
    lane.batch = NO_BATCH;
    const fact = await this.#mark(key, lane);
    const isUpToDate = lane.upcoming.size === 0 && this.isUpToDate(key, lane) && this.#laneStates.hasRoomFor(lane);
    return fact.type === 'mark.stored' && isUpToDate ? ({ ...fact, isUpToDate } as const) : fact;
  }

  async markGivenUp(key: string, attempts: number) {
    const { entries, clock } = this.#ports;
    const lane = this.#laneStates.of(key);
    const counts = await entries.counts({ member: memberOf(key) });
    if (counts.kind === 'silent') return SILENT;
    const count = (counts.counts.get(key) ?? 0) - lane.awaiting.size;
    const givenUp = { upTo: counts.lastSeq, at: clock.now().wallMs, attempts, count };
    lane.mark = { ...lane.mark, givenUp };
    this.#ports.tally.add('lanes.given-up');
    return this.#mark(key, lane);
  }

  async #mark(key: string, lane: LaneState) {
    const written = await this.#ports.rows.writeMark({ member: memberOf(key), mark: lane.mark });
    return written.kind === 'stored' ? ({ type: 'mark.stored' } as const) : SILENT;
  }
}

interface Next {
  readonly kind: 'read';
  readonly entries: readonly HeldEntry[];
  /** There are further entries, or there may be. */
  readonly more: boolean;
}

/** The state that an idle lane left. Entries that have arrived since are in its list or have to be read. */
const resumed = (lane: LaneState) =>
  ({
    type: 'place.recovered',
    waiting: 1,
    outstanding: lane.awaiting.size,
    settled: lane.settled.length,
    refused: lane.refused.length,
    ...preparedness(lane),
  }) as const;

const preparedness = ({ upcoming }: LaneState): { prepared?: true } => (upcoming.isInMemory ? { prepared: true } : {});

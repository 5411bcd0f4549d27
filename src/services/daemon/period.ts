/**
 * One serving period: everything that has effects, from the moment the lease is held until it is in doubt. A period is
 * opened and closed as a whole. Work that outlives it finds its gate closed. The next period reads everything
 * from the store again, except for posts that were delivered but not acknowledged, which it takes over.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { RankingAnswer } from '../../domain/inspector/overview.ts';
import { memberKey } from '../../domain/names.ts';
import type { Ask, JoinAnswer, LeaveAnswer } from '../../domain/registry/membership.ts';
import { RoutingIndex } from '../../domain/writer/routing.ts';
import type { Clock, DeliveryPorts, FollowedRows, Journal, Silent, Stoppable } from '../ports.ts';
import { BodyCollector } from '../reader/body-collector.ts';
import { Inventory } from '../reader/inventory.ts';
import { LaneStates } from '../reader/lane-states.ts';
import { LaneWork } from '../reader/lane-work.ts';
import { rankMembers } from '../reader/owed-answers.ts';
import { ParkedCopies } from '../reader/parked-copies.ts';
import { PurgedEntries } from '../reader/purged-entries.ts';
import { ReaderDemand } from '../reader/reader-demand.ts';
import { type ReviewScope, Reviews } from '../reader/reviews.ts';
import { SharedWork } from '../reader/shared-work.ts';
import { Survey } from '../reader/survey.ts';
import { Withdrawals } from '../reader/withdrawals.ts';
import { MembershipWork } from '../registry/membership-work.ts';
import { ParkingRoom } from '../storage/parking-room.ts';
import type { StoreSize } from '../storage/store-size.ts';
import type { Tally } from '../tally.ts';
import { EntryWriter } from '../writer/entry-writer.ts';
import { FanoutWork, type Unsettled } from '../writer/fanout-work.ts';
import { InvalidPosts } from '../writer/invalid-posts.ts';
import { OwedCounts } from '../writer/owed.ts';
import { Quota } from '../writer/quota.ts';
import { RevisionWaiters } from '../writer/revision-waiters.ts';
import { Shortfalls } from '../writer/shortfalls.ts';
import { PendingRequests } from './pending-requests.ts';
import { answerRequest, deliveryHandlers, type Handlers } from './rail-work.ts';
import { readerHandlers, trackClient } from './readers.ts';
import { RequestLimit } from './request-limit.ts';

export interface PeriodSetting {
  readonly space: string;
  readonly writerIdentity: string;
  readonly window: number;
  /** Bytes of copies that a member may have while it reads. Default: any number. */
  readonly readerBytes?: () => number;
  /** Default: the store has no limit. */
  readonly storeSize?: () => Promise<StoreSize>;
  readonly batchSize: number;
  /** In place of the stored one. */
  readonly quota: number | undefined;
  /** Of the store (`src/domain/wire/format.ts`). Nothing of a later format may be written. */
  format(): number;
  /** If at least this many members need a new lane, both stores are read once for all of them. */
  readonly inventoryFrom: number;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Operations on the rails that other parts of the daemon handle. */
  readonly handlers: Handlers;
}

/** What a period reports to the daemon. */
export type PeriodEvent =
  | { type: 'rows.changed'; members: string[] }
  | { type: 'members.owed'; members: string[] }
  | { type: 'review.asked'; member: string }
  | { type: 'membership.asked'; key: string; ask: Ask }
  | { type: 'stores.lost'; why: string };

/** How long a sender that asks about its post waits for the writer. */
const ROUTED_MS = 3_000;
const NOT_FOLLOWED: Silent = { kind: 'silent', why: 'no rows are followed' };

export class ServingPeriod {
  readonly index = new RoutingIndex();
  readonly entryWriter: EntryWriter;
  readonly fanout: FanoutWork;
  readonly laneStates = new LaneStates();
  readonly demand: ReaderDemand;
  readonly inventory: Inventory;
  readonly lanes: LaneWork;
  readonly withdrawals: Withdrawals;
  readonly sharedLane: SharedWork;
  readonly memberships: MembershipWork;
  readonly survey: Survey;
  readonly pendingRequests = new PendingRequests<JoinAnswer | LeaveAnswer>();
  readonly ports: DeliveryPorts;
  readonly #setting: PeriodSetting;
  readonly #tell: (news: PeriodEvent) => void;
  readonly #reviews = new Reviews();
  readonly #revisions = new RevisionWaiters((channel) => this.index.classRevision(channel));
  readonly #invalid: InvalidPosts;
  readonly #parkedCopies: ParkedCopies;
  #watch: FollowedRows | undefined;
  #isOver = false;

  constructor(of: {
    ports: DeliveryPorts;
    setting: PeriodSetting;
    tell: (news: PeriodEvent) => void;
    unsettled?: Unsettled;
  }) {
    const { setting } = of;
    const bodies = new BodyCollector({ entries: of.ports.entries, journal: setting.journal });
    this.#parkedCopies = new ParkedCopies(of.ports.copies);
    const ports = { ...of.ports, entries: bodies.entries, copies: this.#parkedCopies.copies };
    // Work that outlives the period must not ask anything of the next one.
    const tell = (news: PeriodEvent) => {
      if (!this.#isOver) of.tell(news);
    };
    this.ports = ports;
    this.#setting = setting;
    this.#tell = tell;
    const owed = new OwedCounts();
    const shortfalls = new Shortfalls({ ...setting, rows: ports.rows });
    const invalidate = (member: string) => this.laneStates.invalidate(member);
    const wakeLane = (member: string) => tell({ type: 'members.owed', members: [member] });
    this.demand = new ReaderDemand({ ...ports, ...setting });
    const { index, demand } = this;
    const shared = {
      ...ports,
      ...setting,
      index,
      demand,
      owed,
      reviews: this.#reviews,
      shortfalls,
      invalidate,
      wakeLane,
    };
    const isRunning = (member: string) => this.laneStates.isRunning(member);
    this.inventory = new Inventory({ ...shared, isRunning });
    this.lanes = new LaneWork({ ...shared, inventory: this.inventory }, this.laneStates);
    this.withdrawals = new Withdrawals(shared, this.laneStates);
    const { laneStates, lanes, withdrawals, inventory } = this;
    this.sharedLane = new SharedWork({ laneStates, lanes, withdrawals, inventory, batchSize: setting.batchSize });
    this.entryWriter = new EntryWriter({ ...shared, lanes: this.lanes });
    const needLanes = (members: readonly string[]) =>
      this.sharedLane.take(
        'entries.arrived',
        members.filter((key) => !laneStates.isFull(key, setting.window)),
      );
    const settled = (member: string) => this.laneStates.known(member)?.settledCount ?? 0;
    const grantsIndexed = async () => (await this.#watch?.caughtUp()) ?? NOT_FOLLOWED;
    this.#invalid = new InvalidPosts(setting);
    this.fanout = new FanoutWork(
      {
        ...shared,
        quota: new Quota(shared),
        invalid: this.#invalid,
        entryWriter: this.entryWriter,
        grantsIndexed,
        needLanes,
        settled: (member) => this.laneStates.known(member),
      },
      of.unsettled,
    );
    const passedOver = (member: string) => void this.#review(member, { again: true });
    const review = (member: string) => void this.#review(member, {}).catch(() => {});
    const boundedAt = (member: string) => {
      const lane = this.laneStates.known(member);
      return lane?.heldBackBytes === undefined ? undefined : lane.awaiting.size;
    };
    const collected = (member: string) => (this.laneStates.known(member)?.isBusy === true ? settled(member) : 0);
    this.survey = new Survey({ ...shared, isRunning, passedOver, review, bodies, boundedAt, collected });
    this.memberships = new MembershipWork({
      ...shared,
      entryWriter: this.entryWriter,
      fanout: this.fanout,
      review: ({ member, ...of }) => this.#review(member, of),
    });
  }

  /** Starts to follow the rows that posts are routed by. Resolves once all existing rows are known. */
  async open(): Promise<{ kind: 'open' } | Silent> {
    // Before any lane runs, because lanes remove entries.
    await this.fanout.readStoredEntries();
    const followed = await this.ports.rowWatch.follow({
      channel: (key, row, revision) => {
        this.index.applyChannel(key, row, revision);
        this.#revisions.applied(key);
      },
      member: (channel, member, row, revision) => {
        this.index.applyMember(channel, member, row, revision);
        this.demand.applyRow(channel, member, row);
        if (this.#watch === undefined) return;
        const key = memberKey(member);
        if (this.laneStates.noteRowChange(key)) this.#tell({ type: 'members.owed', members: [key] });
      },
      unreadable: (channel, member) => this.index.applyUnreadable(channel, member),
      acl: (member, acl, revision) => {
        this.index.applyAcl(member, acl, revision);
        if (this.#watch === undefined) return;
        const key = memberKey(member);
        this.laneStates.invalidate(key);
        // A review without a row to judge by is not complete, and the lane that made it may have ended since.
        const isReviewOpen = this.#reviews.of(key).length > 0;
        this.#tell(isReviewOpen ? { type: 'review.asked', member: key } : { type: 'rows.changed', members: [key] });
      },
      lost: (why) => this.#tell({ type: 'stores.lost', why }),
    });
    if (followed.kind === 'silent') return followed;
    if (this.#isOver) {
      void followed.watch.stop();
      return { kind: 'silent', why: 'the period was closed meanwhile' };
    }
    this.#watch = followed.watch;
    return { kind: 'open' };
  }

  serveRails(listener: { bound(): void; lost(why: string): void }): Stoppable {
    const { handlers, space, clock } = this.#setting;
    const all: Handlers = {
      ...deliveryHandlers({
        ...this.ports,
        space,
        clock,
        index: this.index,
        window: this.#setting.window,
        laneStates: this.laneStates,
        uncopied: () => this.fanout.uncopied,
        overQuota: (seq, members) =>
          this.fanout.overQuota(seq, members, () => pause(ROUTED_MS, undefined, { ref: false })),
        isRouted: (seq) => this.fanout.isSettled(seq),
        invalid: () => this.#invalid.records,
        grantsIndexed: async () => (await this.#watch?.caughtUp()) ?? NOT_FOLLOWED,
        ask: (key, ask) => this.#ask(key, ask),
        channelSeen: (channel, revision) => this.#revisions.wait(channel, revision),
        handOff: (member) => {
          this.laneStates.forgetUpcoming(member);
          this.#tell({ type: 'members.owed', members: [member] });
        },
        review: (member) => this.#review(member, {}),
        format: this.#setting.format,
        parkedCopies: this.#parkedCopies,
        parkingRoom: new ParkingRoom(this.#setting.storeSize),
        enter: async (entry) => {
          const stored = await this.entryWriter.storeAll([entry]);
          this.#tell({ type: 'members.owed', members: [entry.key] });
          return stored;
        },
      }),
      dropEntries: async ({ args }) => {
        const isAny = args.upTo + args.entries.length + args.copies.length > 0;
        if (isAny) await this.#review(args.member, { purged: new PurgedEntries(args) });
        return { dropped: true };
      },
      ...readerHandlers(this),
      ...handlers,
    };
    const requestLimit = new RequestLimit(this.#setting);
    return this.ports.rails.serve({
      ...listener,
      request: (request) => {
        const answered = requestLimit.take(request, () =>
          trackClient(this, request, (each) => answerRequest(all, each)),
        );
        answered.catch((error: unknown) => {
          const message = messageOf(error);
          this.#setting.journal.tell('rail.fault', { rail: request.rail, message });
        });
      },
    });
  }

  /** The members that are furthest behind. As for `cotal pending`, that is unknown while posts are not copied. */
  async ranking(search: string): Promise<RankingAnswer> {
    if (this.fanout.uncopied !== 0) return { kind: 'unknown', why: 'posts cannot be fanned out' };
    const ranking = await rankMembers(
      { ...this.ports, ...this.#setting, index: this.index, laneStates: this.laneStates },
      search,
    );
    return ranking === 'silent' ? { kind: 'unknown', why: 'the broker does not answer' } : ranking;
  }

  #ask(key: string, ask: { kind: 'join' } | { kind: 'leave'; generation: number }): Promise<JoinAnswer | LeaveAnswer> {
    const { ticket, answer } = this.pendingRequests.open(key);
    this.#tell({ type: 'membership.asked', key, ask: { ...ask, ticket } });
    return answer;
  }

  #review(member: string, of: ReviewScope) {
    const answer = this.#reviews.ask(member, of);
    this.laneStates.invalidate(member);
    this.#tell({ type: 'review.asked', member });
    return answer;
  }

  /** The messages of a retired lifecycle could not be removed: refuses the requests that wait for that. */
  refuseReviews(member: string): void {
    this.#reviews.refuse(member, new Plane3Error('rail.not-removed', { member }));
  }

  /** Ends the period. Requests that are still waiting get no answer. */
  close(): Unsettled {
    this.#isOver = true;
    this.pendingRequests.clear();
    this.#reviews.clear();
    this.#revisions.clear();
    this.laneStates.clear();
    void this.#watch?.stop();
    return this.fanout.unsettled();
  }
}

/** What the machines of a serving period are bound to. */
export interface DeliveryServices {
  /** The current serving period. Machines that use it run only while there is one. */
  period(): ServingPeriod;
  readonly journal: Journal;
  readonly tally: Tally;
  readonly numbers: Numbers;
}

/**
 * One serving period: everything that has effects, from the moment the lease is held until it is in doubt. A period is
 * opened and closed as a whole. Work that outlives it finds its gate closed. The next period reads everything
 * from the store again, except for posts that were delivered but not acknowledged, which it takes over.
 */

import { nameOf } from '../../domain/client/thread.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { RankingAnswer } from '../../domain/inspector/overview.ts';
import { memberKey, memberOf, principalOf } from '../../domain/names.ts';
import type { Ask, JoinAnswer, LeaveAnswer } from '../../domain/registry/membership.ts';
import { RoutingIndex } from '../../domain/writer/routing.ts';
import { ChildIndex } from '../children/child-index.ts';
import { KeptOutcomes } from '../children/outcomes.ts';
import type { Clock, DeliveryPorts, FollowedRows, Journal, Pause, Silent, Stoppable } from '../ports.ts';
import { HandOff } from '../reader/hand-off/hand-off.ts';
import { Members, type MembersPorts } from '../reader/members/members.ts';
import { ReaderDemand } from '../reader/members/reader-demand.ts';
import { ParkedCopies } from '../reader/parking/parked-copies.ts';
import { AddressedLists } from '../reader/queries/addressed-lists.ts';
import { rankMembers } from '../reader/queries/owed-answers.ts';
import { ReaderReports } from '../reader/queries/reader-reports.ts';
import { PostRecord } from '../reader/queries/record.ts';
import { type Waiting, WaitingPosts } from '../reader/queries/waiting-posts.ts';
import type { LanePorts } from '../reader/recovery/lane-work.ts';
import { Scan } from '../reader/recovery/scan.ts';
import { Survey } from '../reader/recovery/survey.ts';
import { BodyCollector } from '../reader/removal/body-collector.ts';
import { PurgedEntries } from '../reader/review/purged-entries.ts';
import { type ReviewRequest, ReviewRequests } from '../reader/review/review-requests.ts';
import { MembershipWork } from '../registry/membership-work.ts';
import { orSilent } from '../silence.ts';
import { ParkingRoom } from '../storage/parking-room.ts';
import type { StoreSize } from '../storage/store-size.ts';
import type { Tally } from '../tally.ts';
import { CancelledPosts } from '../writer/cancelled-posts.ts';
import { EntryWriter } from '../writer/entry-writer.ts';
import { FanoutWork, type Unsettled } from '../writer/fanout-work.ts';
import { InvalidPosts } from '../writer/invalid-posts.ts';
import { OwedCounts } from '../writer/owed.ts';
import { Quota } from '../writer/quota.ts';
import { RevisionWaiters } from '../writer/revision-waiters.ts';
import { Shortfalls } from '../writer/shortfalls.ts';
import { HistoryIndex } from './history/history-index.ts';
import { ChildSweep } from './jobs/child-sweep.ts';
import { OpenPosts } from './jobs/open-posts.ts';
import type { OrphanPorts } from './jobs/orphans.ts';
import { PendingRequests } from './pending-requests.ts';
import { InOrder } from './rails/in-order.ts';
import { answerRequest, deliveryHandlers, type Handlers } from './rails/rail-work.ts';
import { readerHandlers, trackClient } from './rails/readers.ts';
import { RequestLimit } from './rails/request-limit.ts';
import { briefly } from './rails/short-waits.ts';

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
  readonly scanFrom: number;
  readonly numbers: MembersPorts['numbers'];
  readonly clock: Clock;
  readonly pause: Pause;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Operations on the rails that other parts of the daemon handle. */
  readonly handlers: Handlers;
}

/** What a period reports to the daemon. */
export type PeriodEvent = { type: 'membership.asked'; key: string; ask: Ask } | { type: 'stores.lost'; why: string };

/** How long a sender that asks about its post waits for the writer. */
const ROUTED_MS = 3_000;
const NOT_FOLLOWED: Silent = { kind: 'silent', why: 'no rows are followed' };

export class ServingPeriod {
  readonly index = new RoutingIndex();
  readonly entryWriter: EntryWriter;
  readonly fanout: FanoutWork;
  readonly demand: ReaderDemand;
  readonly reports: ReaderReports;
  readonly members: Members;
  readonly scan: Scan;
  readonly handOff: HandOff;
  /** What lanes and removals work with. */
  readonly reader: LanePorts;
  readonly memberships: MembershipWork;
  readonly survey: Survey;
  readonly pendingRequests = new PendingRequests<JoinAnswer | LeaveAnswer>();
  readonly ports: DeliveryPorts;
  readonly #setting: PeriodSetting;
  readonly #tell: (news: PeriodEvent) => void;
  readonly #revisions = new RevisionWaiters((channel) => this.index.classRevision(channel));
  readonly #cancelled: CancelledPosts;
  readonly #children: ChildIndex;
  /** What the rails and the sweep find jobs with. */
  readonly #jobPorts: OrphanPorts;
  readonly #sweep: ChildSweep;
  readonly #invalid: InvalidPosts;
  readonly #parkedCopies: ParkedCopies;
  readonly #record: PostRecord;
  readonly #addressed: AddressedLists;
  readonly #shortfalls: Shortfalls;
  readonly #waiting: WaitingPosts;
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
    const { index } = this;
    const children = new ChildIndex(setting.journal);
    this.#children = children;
    const reports = new ReaderReports(setting);
    const demand = new ReaderDemand({ ...ports, ...setting, active: (principal) => reports.noteActivity(principal) });
    const scan: Scan = new Scan({ ...ports, ...setting, isActive: (key) => members.find(key) !== undefined });
    const members = new Members({ ...setting, demand, scan });
    const reviews = new ReviewRequests();
    const shared = { ...ports, ...setting, index, demand, reports, scan, members, owed, reviews, shortfalls, children };
    this.demand = demand;
    this.reports = reports;
    this.#waiting = new WaitingPosts(shared);
    this.scan = scan;
    this.members = members;
    this.reader = {
      ...shared,
      mayBeRemoved: ({ key, position }, seqs) => {
        if (seqs.some((seq) => seq > position.mark.handedTo)) this.#record.forget(key, seqs);
      },
    };
    this.#record = new PostRecord(shared);
    this.#addressed = new AddressedLists(shared);
    this.#shortfalls = shortfalls;
    this.handOff = new HandOff(shared);
    this.entryWriter = new EntryWriter({
      ...shared,
      stored: (stored) => {
        for (const { key, held } of stored.entries ?? []) this.#record.entered(key, held);
        members.stored(stored);
      },
    });
    const grantsIndexed = async () => (await this.#watch?.caughtUp()) ?? NOT_FOLLOWED;
    this.#invalid = new InvalidPosts(setting);
    this.#cancelled = new CancelledPosts(ports);
    this.fanout = new FanoutWork(
      {
        ...shared,
        quota: new Quota(shared),
        invalid: this.#invalid,
        cancelled: this.#cancelled,
        entryWriter: this.entryWriter,
        grantsIndexed,
        settled: (member) => members.known(member)?.settled,
      },
      of.unsettled,
    );
    const passedOver = (member: string, upTo: number) => void this.#review(member, { kind: 'repair', upTo });
    const review = (member: string) => void this.#review(member, { kind: 'grant' }).catch(() => {});
    // By name: a post must not be parked or retried while its sender takes it back, or while it is searched for.
    const moves = new InOrder();
    this.#jobPorts = {
      ...shared,
      isRouted: (seq) => this.fanout.isSettled(seq),
      routed: (seq) => this.fanout.settledTo(seq),
      record: this.#record,
      settle: (member, entries) => this.#review(memberKey(member), { kind: 'settle', entries }),
      moving: (agent, move) => moves.run(nameOf(agent), '', move),
    };
    this.#sweep = new ChildSweep({ ...shared, ...this.#jobPorts });
    this.survey = new Survey({ ...shared, passedOver, review, bodies, sweep: (of) => void this.#sweep.run(of) });
    this.memberships = new MembershipWork({
      ...shared,
      entryWriter: this.entryWriter,
      fanout: this.fanout,
      review: ({ member, ...of }) => this.#review(member, { kind: 'leave', ...of }),
    });
  }

  /** Starts to follow the rows that posts are routed by. Resolves once all existing rows are known. */
  async open(): Promise<{ kind: 'open' } | Silent> {
    // Before the reader runs, because it removes entries.
    await this.fanout.readStoredEntries();
    const loaded = await this.#children.load(this.ports);
    if (loaded.kind === 'silent') return loaded;
    const followed = await this.ports.rowWatch.follow({
      channel: (key, row, revision) => {
        this.index.applyChannel(key, row, revision);
        this.#revisions.applied(key);
      },
      member: (channel, member, row, revision) => {
        this.index.applyMember(channel, member, row, revision);
        this.demand.applyRow(channel, member, row);
        this.members.find(memberKey(member))?.rowChanged();
      },
      unreadable: (channel, member) => this.index.applyUnreadable(channel, member),
      acl: (member, acl, revision) => {
        const before = this.index.acl(member);
        this.index.applyAcl(member, acl, revision);
        if (this.#watch === undefined) return;
        if (before === undefined && acl.kind === 'grant') this.reports.added(principalOf(member));
        if (before?.kind === 'grant' && acl.kind === 'retired') this.reports.retired(principalOf(member));
        const key = memberKey(member);
        this.members.of(key).doubt();
        // A review without a row to judge by is not complete.
        if (this.reader.reviews.of(key).length > 0) this.members.of(key).reviewAsked();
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
    const { handlers, space, clock, pause } = this.#setting;
    const all: Handlers = {
      ...deliveryHandlers({
        ...this.#jobPorts,
        ...this.ports,
        clock,
        index: this.index,
        window: this.#setting.window,
        members: this.members,
        reports: this.reports,
        uncopied: () => this.fanout.uncopied,
        overQuota: (seq, members, aside) =>
          this.fanout.overQuota(seq, members, (settled) => aside(briefly(this.#setting, settled, ROUTED_MS))),
        children: this.#children,
        outcomes: new KeptOutcomes(this.reader),
        sweep: this.#sweep,
        history: new HistoryIndex({ ...this.ports, space }),
        openPosts: new OpenPosts({ ...this.ports, space, pause, index: this.index }),
        addressed: this.#addressed,
        cancelled: this.#cancelled,
        cancelUnrouted: (posts) => this.fanout.cancel(posts),
        shortfalls: this.#shortfalls,
        isDelivering: (member) => this.members.isDelivering(member),
        invalid: () => this.#invalid.records,
        grantsIndexed: async () => (await this.#watch?.caughtUp()) ?? NOT_FOLLOWED,
        ask: (key, ask) => this.#ask(key, ask),
        channelSeen: (channel, revision) => this.#revisions.wait(channel, revision),
        handOff: (member) => this.members.stored({ unlisted: [member] }),
        review: (member) => this.#review(member, { kind: 'grant' }),
        format: this.#setting.format,
        parkedCopies: this.#parkedCopies,
        parkingRoom: new ParkingRoom(this.#setting.storeSize),
        enter: (entry) => this.entryWriter.storeAll([entry]),
      }),
      dropEntries: async ({ args }) => {
        const isAny = args.upTo + args.entries.length + args.copies.length > 0;
        if (isAny) await this.#review(args.member, { kind: 'purge', purged: new PurgedEntries(args) });
        return { dropped: true };
      },
      writerFloor: async () => ({ floor: this.fanout.floor }),
      ...readerHandlers(this),
      ...handlers,
    };
    this.reports.listening();
    const requestLimit = new RequestLimit({ ...this.#setting, receivedBytes: this.ports.receivedBytes });
    return this.ports.rails.serve({
      ...listener,
      request: (request) => {
        const answered = requestLimit.take(request, (aside) =>
          trackClient(this, request, (each) => answerRequest(all, each, aside)),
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
    const ranking = await orSilent(
      rankMembers(
        { ...this.ports, ...this.#setting, index: this.index, members: this.members, reports: this.reports },
        search,
      ),
    );
    return ranking === 'silent' ? { kind: 'unknown', why: 'the broker does not answer' } : ranking;
  }

  /** Undefined while the store does not answer. */
  waiting(): Promise<Waiting | undefined> {
    return this.#waiting.look();
  }

  async #ask(
    key: string,
    ask: { kind: 'join' } | { kind: 'leave'; generation: number },
  ): Promise<JoinAnswer | LeaveAnswer> {
    const standing = ask.kind === 'join' ? await this.memberships.standing(key) : undefined;
    if (standing !== undefined) return standing;
    const { ticket, answer } = this.pendingRequests.open(key);
    this.#tell({ type: 'membership.asked', key, ask: { ...ask, ticket } });
    return answer;
  }

  #review(member: string, request: ReviewRequest) {
    const answer = this.reader.reviews.ask(member, request);
    this.members.of(member).reviewAsked();
    const settled = request.kind === 'settle' ? [...request.entries.keys()] : undefined;
    // A review that was refused may have settled none of its entries.
    answer.then(
      () => this.#addressed.forget(member, settled),
      () => this.#addressed.forget(member),
    );
    return answer.finally(() => this.#record.forget(member, settled));
  }

  readonly requestHandOff = (key: string): boolean =>
    this.index.acl(memberOf(key))?.kind === 'grant' && this.members.of(key).readAnnounced(this.reader.owed.of(key));

  /** Ends the period. Requests that are still waiting get no answer. */
  close(): Unsettled {
    this.#isOver = true;
    this.pendingRequests.clear();
    this.#revisions.clear();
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

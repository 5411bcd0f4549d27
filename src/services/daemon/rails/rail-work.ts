/**
 * The handlers of the requests that the daemon answers on its control subjects, the rails. A handler returns the data of the
 * reply, or refuses by throwing a `Plane3Error`. If the broker does not answer, the handler throws `Silence`; the request's
 * sender then gets no reply, and may ask again.
 */

import { describeError, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { type Member, memberKey } from '../../../domain/names.ts';
import type { JoinAnswer, LeaveAnswer } from '../../../domain/registry/membership.ts';
import { readPost } from '../../../domain/wire/message.ts';
import { OWED_MAX } from '../../../domain/wire/ops/admin.ts';
import { HISTORY_DEFAULT } from '../../../domain/wire/ops/limits.ts';
import { totalOf } from '../../../domain/wire/parked.ts';
import { type AdminOp, type ArgsOf, type DataOf, type DeliveryOp, readRequest } from '../../../domain/wire/rail.ts';
import { type AclState, type InvalidPost, mayRead } from '../../../domain/wire/rows.ts';
import { memberRowKey } from '../../../domain/wire/subjects.ts';
import type { KeptOutcomes } from '../../children/outcomes.ts';
import type { Posts, RailRequest } from '../../ports.ts';
import { scopeOf, viewOf } from '../../reader/access/history-view.ts';
import type { Answer } from '../../reader/access/released.ts';
import { type ParkingPorts, parkPost, unparkPost } from '../../reader/parking/parking.ts';
import type { AddressedLists } from '../../reader/queries/addressed-lists.ts';
import { backlogOf, pendingByChannel } from '../../reader/queries/channel-backlogs.ts';
import { checkCopies, checkCopy } from '../../reader/queries/check-copy.ts';
import { checkPosts } from '../../reader/queries/check-posts.ts';
import { type EvidencePorts, evidenceOf, owedTo, owedToAll, readTotals } from '../../reader/queries/owed-answers.ts';
import { firstThatFit } from '../../reader/queries/page-filler.ts';
import { peekPending } from '../../reader/queries/peek.ts';
import { peekAddressed } from '../../reader/queries/peek-addressed.ts';
import type { PostOutlines } from '../../reader/queries/post-outlines.ts';
import type { WakingLists } from '../../reader/queries/waking-lists.ts';
import { allAnswered, answered, Silence } from '../../silence.ts';
import type { CancelledPosts } from '../../writer/cancelled-posts.ts';
import { readHistory } from '../history/history.ts';
import type { HistoryIndex } from '../history/history-index.ts';
import { readPendingThreads, readThreads } from '../history/thread.ts';
import { historyTrimmed } from '../history/trimmed.ts';
import { type AdmissionPorts, admitChildren } from '../jobs/admit-children.ts';
import { checkChildren } from '../jobs/check-children.ts';
import { findJobs } from '../jobs/job-search.ts';
import type { OpenPosts } from '../jobs/open-posts.ts';
import { checkJobs } from '../jobs/orphans.ts';
import { isParkedOrphan, listWithOrphans } from '../jobs/parked-orphans.ts';
import { askTwice, findSent, type StatePorts, sentStates, takeBack } from '../jobs/post-states.ts';
import { withFittingNotes } from '../jobs/reported-runs.ts';
import { listRequests } from '../jobs/request-list.ts';
import { replaceSilentChildren, silentChildren } from '../jobs/silent-children.ts';
import { channelMembers } from './channel-members.ts';
import { confirmPost, confirmPosts, confirmReplies, confirmUnread } from './confirm-posts.ts';
import { directAddress } from './direct.ts';
import { InOrder } from './in-order.ts';
import { pendingFor } from './pending-for.ts';
import type { Aside } from './read-turns.ts';
import { awaitHolds, listBeyondHops, listen, listWaking, reportHolds } from './sessions.ts';
import { onceRouted } from './short-waits.ts';
import { skipPosts } from './skip-posts.ts';

type Handler<O extends DeliveryOp | AdminOp> = (asked: {
  principal: string;
  args: ArgsOf<O>;
  /** Awaits a promise while letting the agent's other reads go ahead (`read-turns.ts`). */
  aside: Aside;
}) => Promise<O extends DeliveryOp ? Answer<O> : DataOf<O>>;
export type Handlers = { [O in DeliveryOp | AdminOp]: Handler<O> };

/** The handlers that outlast a serving period. `src/main.ts` puts them together. */
export type ProcessHandlers = Pick<
  Handlers,
  'reloadCreds' | 'reloadStoreIdentity' | 'evictPrincipals' | 'principalLiveness' | 'roomFor'
>;
export type ReaderHandlers = Pick<Handlers, 'reading' | 'reportReader' | 'servedFor' | 'readersOf'>;
/** All other operations, so a new one has to be answered by `deliveryHandlers`. */
type DeliveryHandlers = Omit<
  Handlers,
  | keyof ProcessHandlers
  | keyof ReaderHandlers
  | 'dropEntries'
  | 'removeConfirmed'
  | 'writerFloor'
  | 'reviewProgress'
  | 'reviewProgressOf'
>;

export interface RailPorts
  extends EvidencePorts,
    ParkingPorts,
    StatePorts,
    Omit<AdmissionPorts, 'members' | 'cancelled'> {
  readonly cancelled: CancelledPosts;
  readonly outcomes: KeptOutcomes;
  readonly space: string;
  readonly posts: Posts;
  readonly history: HistoryIndex;
  readonly openPosts: OpenPosts;
  readonly addressed: AddressedLists;
  readonly waking: WakingLists;
  readonly outlines: PostOutlines;
  maxPayload(): number;
  /** How many posts the writer currently fails to fan out. Undefined if it cannot even read them from CHAT. */
  uncopied(): number | undefined;
  /**
   * Whether the member's next copy may still be on its way: either the daemon has yet to store it in DLV, or the broker is
   * still delivering copies to the member.
   */
  isDelivering(member: string): boolean;
  invalid(): InvalidPost[];
  /** The most posts that may be pending for a member. */
  quota(): number;
  /** How many of these members do not get the post, because they have reached their quota of pending posts. */
  overQuota(seq: number, members: readonly string[], aside: Aside): Promise<number>;
  /**
   * Sends a join or leave to the state machine of the membership `key`, and resolves with its answer. If no answer comes, the
   * promise never settles.
   */
  ask(key: string, ask: { kind: 'join' } | { kind: 'leave'; generation: number }): Promise<JoinAnswer | LeaveAnswer>;
  /** Resolves once the writer's routing index has this revision of the channel's row, so that it applies to further posts. */
  channelSeen(channel: string, revision: number): Promise<void>;
  /** Makes the reader look for entries of the member that another process has stored in INBOX, and turn them into copies. */
  handOff(member: string): void;
  /** Checks the member's copies against its current grant, and takes back those that it may no longer read. */
  review(member: string): Promise<{ withdrawn: number; removed: number }>;
}

const isNothingOwed = ({ pending }: DataOf<'pendingCount'>): boolean => pending === 0;
const isEmptyEnd = ({ items, more }: { items: readonly unknown[]; more: boolean }): boolean =>
  items.length === 0 && !more;

/** Answers one request, at most once. */
export async function answerRequest(
  handlers: Handlers,
  request: RailRequest,
  aside: Aside,
  epoch: number,
): Promise<void> {
  const read = readRequest(request.rail, request.principal, request.body, epoch);
  const op = read.kind === 'request' ? read.op : 'request';
  try {
    if (read.kind === 'refused') throw read.error;
    const handler = handlers[read.op] as Handler<DeliveryOp>;
    const data = await handler({ principal: request.principal, args: read.args, aside });
    request.reply(op, { ok: true, data });
  } catch (error) {
    if (error instanceof Silence) return;
    if (!(error instanceof Plane3Error)) throw error;
    const refusal = { ...describeError(error), facts: error.facts };
    request.reply(op, { ok: false, error: refusal });
  }
}

/**
 * The handlers of the requests on the subject `ctl.delivery`, and of those requests on `ctl.delivery-admin` that need nothing
 * but the daemon's streams and buckets.
 */
export function deliveryHandlers(ports: RailPorts): DeliveryHandlers {
  const { rows, posts, index, space, moving } = ports;
  const changes = new InOrder();

  /**
   * Finds the principal's current lifecycle, and throws unless there is exactly one. A lifecycle is one agent from its creation
   * to its retirement; a later agent may have the same name. The daemon looks it up itself, so that a caller cannot claim
   * another one.
   */
  const lifecycleOf = async (principal: string): Promise<{ member: Member; acl: AclState }> => {
    const found = answered(await rows.lifecycles({ principal }));
    const [only, ...others] = found.members;
    if (only === undefined) throw new Plane3Error('rail.no-lifecycle', { principal });
    if (others.length > 0) throw new Plane3Error('rail.several-lifecycles', { principal, count: found.members.length });
    return only;
  };

  /** Makes a handler that looks up which member the caller is, and passes that member to `work`. */
  const forMember =
    <Args, Data>(work: (ports: RailPorts, member: Member, args: Args, aside: Aside) => Promise<Data>) =>
    async ({ principal, args, aside }: { principal: string; args: Args; aside: Aside }): Promise<Data> => {
      const lifecycle = await lifecycleOf(principal);
      return work(ports, lifecycle.member, args, aside);
    };

  const threads: Handler<'readThreads'> = async ({ principal, args, aside }) => {
    const lifecycle = await lifecycleOf(principal);
    const view = viewOf(index, lifecycle, args.channel, true);
    return args.pending ? readPendingThreads(ports, lifecycle.member, args, aside) : readThreads(ports, args, view);
  };

  /** Throws while the writer fails to fan posts out, because INBOX then lacks some of the posts that are pending. */
  const mustCopy = (): void => {
    const posts = ports.uncopied();
    if (posts !== 0) throw new Plane3Error('rail.uncopied', { posts: posts ?? 'their number is unknown' });
  };
  const whileCopying =
    <Asked extends unknown[], Data>(handler: (...asked: Asked) => Promise<Data>) =>
    (...asked: Asked): Promise<Data> => {
      mustCopy();
      return handler(...asked);
    };

  return {
    durableJoin: ({ principal, args: { channel } }) =>
      changes.run(principal, channel, async () => {
        const lifecycle = await lifecycleOf(principal);
        const answer = await ports.ask(memberRowKey(channel, lifecycle.member), { kind: 'join' });
        if (!('durable' in answer)) throw new Silence();
        const row = index.membership(channel, lifecycle.member);
        return {
          ...answer,
          lifecycleUid: lifecycle.member.uid,
          ...(answer.durable && row?.shortfall !== undefined ? { shortfall: row.shortfall } : {}),
        };
      }),

    durableLeave: ({ principal, args: { channel, generation, lifecycleUid } }) =>
      changes.run(principal, channel, async () => {
        const key = memberRowKey(channel, memberOf(principal, lifecycleUid));
        const answer = await ports.ask(key, { kind: 'leave', generation });
        if (!('left' in answer)) throw new Silence();
        return answer;
      }),

    listMemberships: async ({ principal, args: { lifecycleUid, after, channels } }) => {
      await changes.settled(principal);
      const key = memberKey(memberOf(principal, lifecycleUid));
      const memberships = [...index.membershipsOf(key, channels)].map(({ row }) => ({
        ...row,
        ageMs: ports.clock.now().wallMs - row.updatedAt,
      }));
      const unreadable = index.unreadableOf(key, channels);
      if (after === undefined) return { memberships, unreadable };
      const rest = memberships
        .filter(({ channel }) => channel > after)
        .sort((a, b) => (a.channel < b.channel ? -1 : 1));
      const page = firstThatFit(rest, ports.maxPayload(), unreadable);
      return { memberships: page, unreadable, more: page.length < rest.length };
    },

    readHistory: async ({ principal, args }) =>
      readHistory(ports, scopeOf(index, await lifecycleOf(principal), args), args),
    historyTrimmed: async ({ principal, args }) =>
      historyTrimmed(ports, scopeOf(index, await lifecycleOf(principal), args), args),

    readThread: ({ args: { id, ...args }, ...asked }) => threads({ ...asked, args: { ...args, ids: [id] } }),
    readThreads: threads,

    postStates: async ({ principal, args, aside }) => {
      const lifecycle = await lifecycleOf(principal);
      const answer = await askTwice(ports, aside, args.seqs, (seqs) => sentStates(ports, lifecycle, { ...args, seqs }));
      return args.notes ? withFittingNotes(answer, ports.maxPayload()) : answer;
    },

    findSent: async ({ principal, args, aside }) => {
      const lifecycle = await lifecycleOf(principal);
      return findSent(ports, lifecycle, args, aside);
    },

    settlePosts: async ({ principal, args: { to = '', seqs = [], replies }, aside }) => {
      const lifecycle = await lifecycleOf(principal);
      if (replies !== undefined) return confirmReplies(ports, lifecycle.member, replies, aside);
      return askTwice(ports, aside, seqs, (left) => moving(to, () => takeBack(ports, lifecycle, { to, seqs: left })));
    },

    directAddress: ({ principal, args: { name } }) => directAddress(ports, principal, name),

    channelMembers: async ({ principal, args }) => {
      const lifecycle = await lifecycleOf(principal);
      return channelMembers(index, lifecycle, args.channel);
    },

    channelRoute: async ({ principal, args: { channel, lifecycleUid } }) => {
      const member = memberOf(principal, lifecycleUid);
      const [acl, row] = [index.acl(member), index.membership(channel, member)];
      if (acl !== undefined && acl.kind !== 'unknown' && !mayRead(acl, channel)) return { route: 'denied' };
      const left = row?.state === 'left' ? { leftGeneration: row.generation } : {};
      if (index.classOf(channel) === 'live') return { route: 'live', ...left };
      const isCopied = row !== undefined && row.state !== 'left' && ports.uncopied() === 0;
      if (!isCopied) return { route: 'unserved', ...left };
      return { route: 'copies', delivering: ports.isDelivering(memberKey(member)) };
    },

    postRecipients: async ({ principal, args: { channel, seq }, aside }) => {
      const page = answered(await posts.page({ channel, sender: principal, after: seq - 1, limit: 1 }));
      const post = page.posts.find((each) => each.seq === seq);
      const read = post && readPost(space, post.subject, post.data);
      if (read?.kind !== 'post' || read.principal !== principal) {
        throw new Plane3Error('rail.bad-args', {
          op: 'postRecipients',
          reason: `seq ${seq} is no post of ${principal}`,
        });
      }
      const recipients = index.recipients(read.message, principal, seq);
      const members = index.route(read.message, principal, seq).targets.map(({ key }) => key);
      const overQuota = await ports.overQuota(seq, members, aside);
      return overQuota === 0
        ? recipients
        : { ...recipients, count: Math.max(0, recipients.count - overQuota), overQuota };
    },

    pendingCount: forMember(async (_, member, _args, aside) => {
      const count = whileCopying(() => owedTo(ports, member));
      const owed = await onceRouted(ports, aside, count, isNothingOwed);
      return owed.pending >= (3 / 4) * ports.quota() ? { ...owed, nearQuota: true as const } : owed;
    }),

    peekPending: forMember((_, member, { after = 0, limit = HISTORY_DEFAULT, keys = false }, aside) => {
      const read = () => peekPending(ports, member, { after, limit, keys, maxPayload: ports.maxPayload() });
      // A worker asks with `keys`, and pulls if it finds nothing.
      return keys ? read() : onceRouted(ports, aside, read, isEmptyEnd);
    }),

    checkCopy: forMember(checkCopy),
    checkCopies: forMember(checkCopies),
    checkPosts: forMember(checkPosts),
    checkJobs: forMember(checkJobs),
    checkChildren: forMember(checkChildren),
    admitChildren: forMember(admitChildren),
    confirmPost: forMember(confirmPost),
    confirmPosts: (asked) =>
      asked.args.unread
        ? moving(asked.principal, () => forMember(confirmUnread)(asked))
        : forMember(confirmPosts)(asked),
    skipPosts: whileCopying(forMember(skipPosts)),
    peekAddressed: forMember(async (_, member, args: ArgsOf<'peekAddressed'>, aside) => {
      if (args.holder !== undefined) await awaitHolds(ports, member, aside);
      const read = whileCopying(() => peekAddressed(ports, member, args));
      return onceRouted(ports, aside, read, isEmptyEnd);
    }),
    listWaking: forMember(listWaking),
    listen: forMember(listen),
    reportHolds: forMember(reportHolds),
    pendingByChannel: whileCopying(forMember(pendingByChannel)),
    parkPost: (asked) => moving(asked.principal, () => forMember(parkPost)(asked)),
    listParked: forMember(listWithOrphans),
    silentChildren: forMember(silentChildren),
    unparkPost: forMember(async (_, member, { key, retry, anew }: ArgsOf<'unparkPost'>) => {
      // `isParkedOrphan` takes the `moving` locks of the agents that run the post's ancestor jobs, and this agent may be one of
      // them. So it has to run before this agent's lock is taken below.
      const isOrphan = retry && (await isParkedOrphan(ports, member, key));
      if (anew && retry && !isOrphan) await replaceSilentChildren(ports, member, key);
      return moving(member.actor, () => unparkPost(ports, member, { key, retry: retry && !isOrphan }));
    }),

    channelSeen: async ({ args: { channel, revision } }) => {
      await ports.channelSeen(channel, revision);
      return { seen: true, class: index.classOf(channel) };
    },

    owed: async ({ args: { principal, after = '', limit = OWED_MAX } }) => {
      mustCopy();
      if (principal === undefined) {
        const [owed, kept, beyondHops] = await allAnswered([
          owedToAll(ports, { after, limit }),
          rows.floor(),
          listBeyondHops(ports),
        ]);
        const ofSpace = {
          discarded: kept.row?.discarded,
          invalid: ports.invalid(),
          stalled: ports.reports.stalled(),
          paused: ports.reports.paused(),
          listeners: ports.reports.listenerList(),
          ...(beyondHops.length > 0 && { beyondHops }),
        };
        const members = firstThatFit(owed.members, ports.maxPayload(), ofSpace);
        return { members, more: owed.more || members.length < owed.members.length, ...ofSpace };
      }
      const lifecycle = await lifecycleOf(principal);
      const { member } = lifecycle;
      const [totals, counts] = await allAnswered([readTotals(ports, { member }), ports.parked.counts({ member })]);
      const parked = totalOf(counts.groups);
      const members = (await evidenceOf(ports, totals, [memberKey(member)])).map((row) => ({
        ...row,
        ...(parked > 0 && { parked }),
        ...(row.runs && { runs: firstThatFit(ports.reports.runsOf(principal), ports.maxPayload(), row) }),
      }));
      return { members, more: false };
    },

    backlogOf: whileCopying(async ({ args }) => backlogOf(ports, (await lifecycleOf(args.principal)).member)),
    pendingFor: whileCopying(({ args, aside }) => pendingFor(ports, args, aside)),
    listRequests: async ({ args }) =>
      listRequests(ports, args, args.to === undefined ? undefined : (await lifecycleOf(args.to)).member),
    findJobs: ({ args }) => findJobs(ports, args),

    handOff: async ({ args: { principal } }) => {
      const lifecycle = await lifecycleOf(principal);
      ports.handOff(memberKey(lifecycle.member));
      return { asked: true };
    },

    reauthorize: async ({ args: { principal, lifecycleUid } }) =>
      ports.review(memberKey(memberOf(principal, lifecycleUid))),
  };
}

/** Builds a `Member` without checking the arguments, because both were validated when the request was parsed. */
function memberOf(principal: string, uid: string): Member {
  const [owner = '', actor = ''] = principal.split('.');
  return { owner, actor, uid };
}

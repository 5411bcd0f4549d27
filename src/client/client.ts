/// <reference lib="esnext.disposable" preserve="true" />
/**
 * plane3/client: the library for agents.
 *
 * ```ts
 * const agent = await connectAgent({ url, creds });
 * const { state, reason } = await agent.join('team.general');   // 'durable', or 'live' and why
 * await agent.post({ channel: 'team.general', text: 'hello', mentions: ['bob'] });
 * await agent.work(({ message, signal }) => summarize(textOf(message), { signal }));   // the result is the reply
 * ```
 *
 * The client reports only what it knows: `durable` means that the daemon granted the membership, `confirmed` that the
 * broker acknowledged the confirmation. A request without an answer never counts as a refusal or as an empty result.
 */

import { toPromise } from 'xstate';
import { type Grant, readGrant } from '../domain/client/agent-identity.ts';
import { filterWarnings, HISTORY_FILTERS, type HistoryFilters, readFilters } from '../domain/client/history-query.ts';
import { type Member, parseChannel, parseChannels } from '../domain/names.ts';
import { plainCopy } from '../domain/plain-copy.ts';
import type { Message } from '../domain/wire/message.ts';
import { HISTORY_DEFAULT } from '../domain/wire/ops/limits.ts';
import type { Journal } from '../services/ports.ts';
import type { Tally } from '../services/tally.ts';
import { type Abortable, abortably, mustNotBeAborted, orAborted } from './abort.ts';
import { ask } from './asking/ask.ts';
import type { AskOptions } from './asking/call.ts';
import type { Cancelled, Job, JobRequest } from './asking/jobs.ts';
import { type Assembly, assemble, type Connected, connect, ignoredOf, warnUnlessReady } from './assembly.ts';
import { type AskDaemon, ifKnown } from './daemon.ts';
import type { Epoch } from './epochs.ts';
import { type AskHistory, type AskTrimmed, readHistoryPage } from './history.ts';
import type { ThreadRead } from './lookups.ts';
import { type JoinOptions, join } from './membership/join.ts';
import { listMemberships } from './membership/list-memberships.ts';
import type { Left, Standing } from './membership/memberships.ts';
import type { AgentOptions } from './options.ts';
import type { WaitOptions } from './patience.ts';
import { type DirectRequest, mustBeAddressed, type ReplyRequest } from './posting/direct.ts';
import type { Posted, PostRequest } from './posting/posting.ts';
import type { NoReplyOptions } from './posting/replies.ts';
import { type AddressedQuery, addressedPage, confirmAddressed, countAddressed, isOrphan } from './reading/addressed.ts';
import type { Batch, OpenRead, ReadOptions, TakeOptions } from './reading/inbox.ts';
import type { Surfaced } from './reading/receiver.ts';
import { type Skipped, skipPages } from './reading/skip.ts';
import type {
  AddressedPage,
  AddressedPost,
  ChannelMembers,
  HistoryPage,
  Membership,
  ParkedPage,
  PendingByChannel,
  PendingCount,
  PendingPage,
  Recipients,
  ThreadPage,
} from './results.ts';
import { AGENT_OPTIONS, warnOfAsk, warnOfConnect, warnOfJob, warnOfPost, warnOfReply } from './unused.ts';
import { Children } from './working/children.ts';
import type { JobHandler } from './working/handler.ts';
import type { Parent } from './working/parent.ts';
import { type PoolOptions, runPool } from './working/pool.ts';
import { type WorkOptions, work } from './working/work.ts';

export { isReply } from '../domain/client/direct.ts';
export type { HistoryFilters } from '../domain/client/history-query.ts';
export { Plane3Error } from '../domain/errors/catalogue.ts';
export { type Message, type Part, textOf } from '../domain/wire/message.ts';
export { type JournalOptions, openJournal } from '../services/log.ts';
export type { AskOptions } from './asking/call.ts';
export type { Cancelled, Job, JobRequest } from './asking/jobs.ts';
export type { Left, Standing } from './membership/memberships.ts';
export type { WatchIntervals } from './membership/plane-watch.ts';
export type { AgentOptions } from './options.ts';
export type { DirectRequest, ReplyRequest } from './posting/direct.ts';
export type { Posted, PostRequest } from './posting/posting.ts';
export type { DeliveryTier } from './posting/tiers.ts';
export type { Confirmed } from './reading/copies.ts';
export type { ReadOptions } from './reading/inbox.ts';
export type { ParkDetails } from './reading/park-note.ts';
export type { Source, Surfaced } from './reading/receiver.ts';
export type {
  AddressedPage,
  AddressedPost,
  ChannelMembers,
  HistoryPage,
  Membership,
  ParkedPage,
  ParkedPost,
  PendingByChannel,
  PendingCount,
  PendingPage,
  PendingPost,
  Recipients,
  ThreadPage,
} from './results.ts';
export type { ChildOptions, ChildRequest } from './working/children.ts';
export {
  type JobHandler,
  NotNowError,
  type NotNowOptions,
  ParkNowError,
  type RunningJob,
  type WorkHandler,
  type WorkItem,
  type WorkResult,
} from './working/handler.ts';
export type { WorkOutcome } from './working/outcome.ts';
export type { WorkOptions } from './working/work.ts';
export type {
  Abortable,
  Batch,
  Grant,
  JoinOptions,
  Journal,
  Member,
  NoReplyOptions,
  OpenRead,
  Skipped,
  TakeOptions,
  WaitOptions,
};

export interface PageOptions extends Abortable {
  /** Where the page begins: the `after` of the page before. */
  readonly after?: number | undefined;
  /** The most posts on the page. Default: 100, at most 200. */
  readonly limit?: number | undefined;
}

/**
 * Connects as an agent, and looks up the durable JetStream consumer from which the agent reads its copies. If no delivery
 * daemon is ready, the call still succeeds, and logs a warning (`client.plane-not-ready`): a daemon that starts later delivers
 * through the same consumer.
 * @throws Plane3Error `client.credential` if the text is not an agent's credential, `broker.unreachable`, `broker.full`,
 *   `credential.refused`, `tls.untrusted`, `client.no-durable`.
 */
export async function connectAgent(options: AgentOptions): Promise<Agent> {
  // Warn of ignored options before connecting, because such an option may be the reason why the connection fails.
  if (options) warnOfConnect(ignoredOf(options), options);
  const agent = new Agent(await connect(plainCopy(options, AGENT_OPTIONS)));
  try {
    await orAborted(agent.bind(), options.signal);
  } catch (error) {
    await agent.close();
    throw error;
  }
  return agent;
}

export class Agent implements AsyncDisposable {
  readonly space: string;
  /** The agent's identity: its owner, its name (`actor`), and a uid that tells it from other agents that had this name. */
  readonly member: Member;
  /** The agent's full name, in the form `owner.actor`. */
  readonly principal: string;
  readonly name: string;
  /** Whether the agent is connected to an open mesh, which stores nothing and delivers only live messages. */
  readonly open: boolean;
  /** Counts how often each named event has happened, such as receiving an invalid post or a copy meant for another agent. */
  readonly tally: Tally;
  readonly #parts: Assembly;

  /** @internal Use `connectAgent`. */
  constructor(connected: Connected) {
    const parts = assemble(connected);
    this.#parts = parts;
    this.space = parts.space;
    this.member = parts.member;
    this.principal = parts.principal;
    this.name = parts.name;
    this.open = parts.open;
    this.tally = parts.tally;
  }

  /** @internal Finds the durable consumer, and warns if no daemon is ready to deliver through it. */
  async bind(): Promise<void> {
    await Promise.all([this.#parts.copies?.bind(), warnUnlessReady(this.#parts)]);
  }

  /**
   * Joins a channel. The membership is `live` once the broker has accepted the subscription, and `durable` once the daemon has
   * granted it. Resolves with the first outcome. If that is `live`, the client keeps trying to make the membership durable, and
   * `onStanding` reports when it is. Joining again changes nothing.
   * @throws Plane3Error `name.channel…`, `join.refused` if the broker denies the subscription, `client.closed`.
   */
  join(channel: string, options: JoinOptions = {}): Promise<Standing> {
    this.#warnOfOptions('join', options, 'backfill');
    return abortably(options.signal, () => join(this.#parts, channel, options));
  }

  /**
   * Leaves a channel. Posts of the channel that were not read yet are dropped, whether they are pending, arrived live, or were
   * fetched from the history as backfill. `left` is false if the daemon refused or did not answer, as `reason` says. If the
   * daemon did not answer, the client keeps asking.
   * @throws Plane3Error `name.channel…`, `client.closed`.
   */
  async leave(channel: string, options: Abortable = {}): Promise<Left> {
    this.#warnOfOptions('leave', options);
    const { signal } = options;
    this.#parts.mustBeOpen();
    return abortably(signal, () => this.#parts.memberships.leave(parseChannel(channel)));
  }

  /** The state of every membership, as this client knows it; sends no request. */
  standings(): Standing[] {
    return this.#parts.memberships.standings();
  }

  /**
   * The agent's durable memberships according to the daemon, including those of channels that it has left.
   * @throws Plane3Error `rail.silent`, `rail.refused`, `rail.unreadable`, `client.closed`.
   */
  async memberships(options?: Abortable): Promise<Membership[]> {
    this.#warnOfOptions('memberships', options);
    const { daemon } = this.#parts;
    const listed = await daemon.dataFrom('listMemberships', () => listMemberships(daemon, this.member.uid, options));
    return listed.memberships;
  }

  /**
   * Publishes a post on a channel, or with `to` a direct post. `DeliveryTier` explains what the answer guarantees.
   * If many posts are made at once, some wait in a queue. `signal` aborts a post that still waits there, but not
   * one that was already sent.
   * @throws Plane3Error `post.malformed`, `post.denied`, `post.refused`, `post.unanswered` if it is unknown whether
   *   the post was stored, `client.closed` if it was not sent; `direct.off`, `direct.unknown`, `direct.whom`; `rail.silent`
   *   if the search for the post that `replyTo` names has had no answer for 45 s.
   */
  async post(request: PostRequest | DirectRequest, options: Abortable = {}): Promise<Posted> {
    const { signal } = options;
    this.#parts.mustBeOpen();
    mustBeAddressed(request);
    warnOfPost(this.#parts.ignored, request, options);
    mustNotBeAborted(signal);
    return this.#parts.direct.post(request, { signal });
  }

  /**
   * Answers a post on `replyChannel(message)`. The reply has the post's id as `replyTo`, keeps its `contextId`
   * and mentions its sender. If the daemon or the broker is offline, the call waits until `waitMs` has passed,
   * the signal aborts or `close()` is called.
   * @throws as `post`; for a direct post `direct.unknown` if its sender is gone, and `rail.silent` after `waitMs`.
   */
  reply(message: Message, request: ReplyRequest, options: WaitOptions = {}): Promise<Posted> {
    warnOfReply(this.#parts.ignored, request, options);
    return this.#parts.replies.reply(message, request, options);
  }

  /**
   * Returns the channel on which to reply to a post. For a direct post to this agent, that is the sender's direct channel. For
   * any other post, it is the post's own channel.
   */
  replyChannel(message: Message): Promise<string> {
    return this.#parts.direct.replyChannel(message);
  }

  /**
   * Tells the sender of a direct post that no reply will come, unless this agent has already replied. Call it before `confirm`.
   * It does nothing for other posts. Like `reply`, it waits for a daemon or broker that is offline.
   * @throws as `reply`.
   */
  noReply(post: Pick<Surfaced, 'message' | 'seq'>, options: NoReplyOptions = {}): Promise<void> {
    this.#warnOfOptions('noReply', options, 'exitCode', 'id', 'waitMs');
    return this.#parts.replies.noReply(post, options);
  }

  /** @internal Whether the history has this agent's reply to a direct post. */
  hasReplied(post: Pick<Surfaced, 'message' | 'seq'>): Promise<boolean> {
    return this.#parts.replies.hasReplied(post);
  }

  /**
   * Posts a question, and returns the first post of another agent on that channel whose `replyTo` is the question's id.
   * The call needs no membership and does not read the inbox, so it works inside a handler, and if this agent is a
   * member of the channel, the reply also arrives in its inbox. Calling again with the same `id` resumes the wait
   * without posting the question twice.
   *
   * With `to`, the question is a direct post, and only that agent's reply counts. Unless `keepPending` is set, the client
   * confirms that reply (or the notice that no reply will come), so that the inbox does not deliver it again. The confirmation
   * is sent a moment later, and always before `close`, `pendingCount` or `peek` return.
   * @throws Plane3Error `ask.timeout`, whose `facts.id` is the question's id; `ask.denied` if the agent may not read the
   *   channel; `ask.unanswered` if a direct post gets no reply, with `facts.outcome` (`parked`, `no-reply` or `gone`) and
   *   `facts.exitCode`; `ask.deaf`, `ask.wait`, and as `post`.
   */
  async ask(request: PostRequest | DirectRequest, options: AskOptions = {}): Promise<Message> {
    this.#parts.mustBeOpen();
    mustBeAddressed(request);
    warnOfAsk(this.#parts.ignored, request, options);
    return ask(this.#parts, request, options);
  }

  /**
   * Returns the state of a direct post that this agent has sent. If another agent sent the post, or nobody did, the state is
   * `gone`. Without a daemon the state is `unknown`.
   * @throws Plane3Error `job.malformed`, `name.token`, `direct.off`, `rail.refused`, `client.closed`.
   */
  job(request: JobRequest, options: Abortable = {}): Promise<Job> {
    warnOfJob(this.#parts.ignored, 'job()', request, options);
    const { signal } = options;
    return abortably(signal, () => this.#parts.jobs.look(request, { signal }));
  }

  /**
   * Cancels a direct post of this agent that is queued, running or parked, and returns its state afterwards. If a reply still
   * arrives later, the post counts as answered.
   * @throws as `job`; `rail.silent` without a daemon, after which the post may or may not have been cancelled.
   */
  cancel(request: JobRequest, options: Abortable = {}): Promise<Cancelled> {
    warnOfJob(this.#parts.ignored, 'cancel()', request, options);
    const { signal } = options;
    return abortably(signal, () => this.#parts.jobs.cancel(request, { signal }));
  }

  /** @internal Whether a direct post of this agent is among its recipient's pending or parked posts. Far cheaper than `job`. */
  async isJobOpen(request: JobRequest): Promise<boolean> {
    return (await this.#parts.jobs.openSeq(request, {})) !== undefined;
  }

  /** @internal The epoch of the sequences that the client learns now. */
  get epoch(): Epoch {
    return this.#parts.daemon.epochs.now;
  }

  /** @internal Returns the agents that have sent this agent a direct post with the given id. Undefined if that is unknown. */
  sendersOf(id: string): Promise<{ principal: string; uid: string }[] | undefined> {
    return this.#parts.jobs.sendersOf(id);
  }

  /**
   * Returns a page of the posts that have this id or reply to it, oldest first, from the whole history of the channel. On
   * another agent's direct channel, only the posts that this agent sent are returned. The page begins after the sequence
   * `after`, which need not come from an earlier page.
   * @throws as `history`.
   */
  thread(channel: string, id: string, options: Omit<PageOptions, 'limit'> = {}): Promise<ThreadPage> {
    this.#warnOfOptions('thread', options, 'after');
    const { signal, after } = options;
    return this.#parts.daemon.ask('readThread', { channel: parseChannel(channel), id, after }, { signal });
  }

  /** @internal Reads all pages of `thread`. Concurrent calls share their requests. */
  wholeThread(channel: string, id: string, after: number): Promise<ThreadRead> {
    return this.#parts.lookups.history(channel, { id, after });
  }

  /** The other members of the channels that this agent has joined. @throws as `memberships`. */
  async members(options?: Abortable): Promise<ChannelMembers[]> {
    this.#warnOfOptions('members', options);
    const { channels } = await this.#parts.daemon.ask('channelMembers', {}, options);
    return channels;
  }

  /**
   * Returns how many agents get a copy of a post that this agent has sent, and which of its mentions reach nobody.
   * @throws Plane3Error `rail.silent` without a daemon, `rail.refused` unless `seq` is a stored post of this
   *   agent, `client.closed`.
   */
  recipients(channel: string, seq: number, options?: Abortable): Promise<Recipients> {
    this.#warnOfOptions('recipients', options);
    return this.#parts.daemon.ask('postRecipients', { channel: parseChannel(channel), seq }, options);
  }

  /** Returns the channel patterns that the agent's newest credential may read and post to. It sends no request. */
  async grant(): Promise<Grant> {
    const credential = await this.#parts.link.credentials?.newest('grant');
    return credential ? readGrant(credential.claims, this.space, this.principal) : { read: ['>'], post: ['>'] };
  }

  /**
   * Returns posts from the history of a channel or pattern, oldest first. By default these are the newest posts; with `after`,
   * `since` or `thread`, they are the first posts from that point on. If `more` is true, `next` has the filters for the next
   * page. `complete` is false if some posts did not fit into the daemon's reply. A search continues until it has found `limit`
   * posts or has reached the end of the history.
   * @throws Plane3Error `history.filter`, `history.no-post` for a thread, `rail.refused` if the agent may read none of the
   *   channels or the daemon is too old for the filters, `rail.silent` without a daemon, `client.closed`.
   */
  history(channel: string, options: HistoryFilters & Omit<PageOptions, 'after'> = {}): Promise<HistoryPage> {
    this.#warnOfOptions('history', options, 'limit', ...HISTORY_FILTERS);
    const { limit = HISTORY_DEFAULT, signal } = options;
    const wanted = { channel: parseChannels(channel), query: readFilters(options, Date.now()), limit };
    for (const warning of filterWarnings(options))
      this.#parts.ignored.tell('history()', `the letter case of ${warning}`);
    return readHistoryPage(this.historySource({ signal }), wanted);
  }

  /** @internal Returns a function that sends one `readHistory` request, for callers that do their own paging. */
  historyRequests(options?: Abortable): AskHistory {
    const ask = this.#parts.daemon.inOneEpoch();
    return (args) => ask('readHistory', args, options);
  }

  /** @internal Sends a request to the daemon. If the connection is lost meanwhile, it fails at once. */
  get askDaemon(): AskDaemon {
    return this.#parts.daemon.lookUp;
  }

  /** @internal How long a request waits for its answer, in milliseconds. */
  get timeoutMs(): number {
    return this.#parts.broker.timeoutMs;
  }

  /** @internal As `historyRequests`, together with the request `historyTrimmed`. */
  historySource(options?: Abortable): { ask: AskHistory; askTrimmed: AskTrimmed } {
    const askTrimmed: AskTrimmed = (args) => ifKnown(this.#parts.daemon.ask('historyTrimmed', args, options));
    return { ask: this.historyRequests(options), askTrimmed };
  }

  /** @internal The reason why no request can be sent to the broker now, or undefined while the connection is up. */
  get whyCutOff(): string | undefined {
    return this.#parts.link.broker.shut()?.why;
  }

  /** The largest message that the broker accepts, in bytes. This covers a post's text, its other fields and its envelope. */
  get maxPayload(): number {
    return this.#parts.link.broker.maxPayload;
  }

  /**
   * How many posts are pending for this agent.
   * @throws Plane3Error `rail.silent` without a daemon; `rail.refused` while the daemon cannot copy new posts,
   *   because the number is unknown then, not zero; `client.closed`.
   */
  async pendingCount(options: Abortable = {}): Promise<PendingCount> {
    this.#warnOfOptions('pendingCount', options);
    const { signal } = options;
    await abortably(signal, () => this.#parts.taken.confirm());
    return this.#parts.daemon.ask('pendingCount', {}, { signal });
  }

  /**
   * Counts the pending posts that were delivered to a reader and are not confirmed yet. If a read has just found nothing, these
   * posts are delayed by `retryLater` or held by another reader. Undefined if the broker does not report the number.
   * @throws Plane3Error `client.closed`.
   */
  async deliveredCount(options: Abortable = {}): Promise<number | undefined> {
    this.#warnOfOptions('deliveredCount', options);
    const { signal } = options;
    const { copies, taken, mustBeOpen } = this.#parts;
    mustBeOpen();
    await abortably(signal, () => taken.confirm());
    return copies === undefined ? 0 : abortably(signal, () => copies.unconfirmed());
  }

  /**
   * Returns a page of the pending posts, oldest first, including those that a reader holds or has delayed. Peeking changes
   * neither their order nor their count of attempts.
   * @throws Plane3Error `rail.silent` without a daemon, `rail.refused` if the daemon is too old for this, `client.closed`.
   */
  async peek(options: PageOptions = {}): Promise<PendingPage> {
    this.#warnOfOptions('peek', options, 'after', 'limit');
    const { signal, after, limit } = options;
    await abortably(signal, () => this.#parts.taken.confirm());
    return this.#parts.daemon.ask('peekPending', { after, limit }, { signal });
  }

  /**
   * Counts the pending posts of each channel, and lists the channel with the most posts first. Pass the result's `lastSeq` to
   * `skip` to skip all the posts that were counted.
   * @throws as `peek`.
   */
  async pendingByChannel(options: Abortable = {}): Promise<PendingByChannel> {
    this.#warnOfOptions('pendingByChannel', options);
    const { signal } = options;
    await abortably(signal, () => this.#parts.taken.confirm());
    return this.#parts.daemon.ask('pendingByChannel', {}, { signal });
  }

  /**
   * Returns a page of the pending posts that are addressed to this agent, oldest first, however many other posts are ahead of
   * them. These are direct posts, messages that a provider link has brought in on the channels `hosted.…`, and posts that
   * name this agent or `@all`, or reply to it. Posts that a reader holds are left out, and so are orphans (child jobs whose parent has ended).
   *
   * The call reserves nothing: until `confirmAddressed`, each post stays pending in its place, and any reader may get it. The
   * result's `count` includes posts that a reader holds and posts on later pages. It is exact if `counted` is true, and
   * otherwise a lower bound.
   * @throws Plane3Error `child.unknown`, and as `peek`.
   */
  async addressed(options: PageOptions = {}): Promise<AddressedPage> {
    this.#warnOfOptions('addressed', options, 'after', 'limit');
    const { after, limit, signal } = options;
    return this.findAddressed({ after, limit, signal });
  }

  /** @internal As `addressed`, with all arguments of the daemon's `peekAddressed`. */
  async findAddressed(query: AddressedQuery): Promise<AddressedPage> {
    await abortably(query.signal, () => this.#parts.taken.confirm());
    return addressedPage(this.#parts, query);
  }

  /** Confirms posts that `addressed` has returned. Confirming a post twice is safe. @throws as `peek`. */
  confirmAddressed(posts: readonly AddressedPost[], options: Abortable = {}): Promise<void> {
    this.#warnOfOptions('confirmAddressed', options);
    return confirmAddressed(this.#parts, posts, options);
  }

  /**
   * @internal Returns a lower bound for the number of pending posts that are addressed to this agent (see `addressed`),
   * including those that a reader holds.
   */
  countAddressed(): Promise<number> {
    return countAddressed(this.#parts);
  }

  /** @internal Whether a post that `addressed` returned is a child job whose parent job has ended in the meantime. */
  isOrphan(post: Pick<AddressedPost, 'msg' | 'seq'>): Promise<boolean> {
    return isOrphan(this.#parts, post);
  }

  /**
   * Skips the pending posts of a channel up to the sequence `upTo`: they count as confirmed, and stay in the history. Posts
   * that are addressed to this agent stay pending, and so do those that were already delivered to a reader.
   * @throws Plane3Error `name.channel…`, `client.option`, `skip.stalled`, and as `peek`. Some posts may already be skipped when it
   *   throws; call it again to skip the rest.
   */
  async skip(channel: string, upTo: number, options: Abortable = {}): Promise<Skipped> {
    this.#warnOfOptions('skip', options);
    let total = { skipped: 0, kept: 0 };
    for await (const { skipped, kept } of this.skipPages(channel, upTo, options)) total = { skipped, kept };
    return total;
  }

  /** @internal Like `skip`, but yields the running totals after each request. */
  skipPages(channel: string, upTo: number, { signal }: Abortable = {}): ReturnType<typeof skipPages> {
    return skipPages(this.#parts.daemon, channel, upTo, { signal, timeoutMs: this.#parts.broker.timeoutMs });
  }

  /** A page of the parked posts, in the order in which they were parked. Arguments and errors are those of `peek`. */
  parked(options: PageOptions = {}): Promise<ParkedPage> {
    this.#warnOfOptions('parked', options, 'after', 'limit');
    const { signal, after, limit } = options;
    return this.#parts.daemon.ask('listParked', { after, limit }, { signal });
  }

  /**
   * Makes a parked post pending again, at the end of the queue. A child job whose parent has ended is dropped instead. Returns
   * false if the post is no longer parked.
   * @throws as `peek`.
   */
  async retryParked(key: number, options?: Abortable): Promise<boolean> {
    this.#warnOfOptions('retryParked', options);
    const { found } = await this.#parts.daemon.ask('unparkPost', { key, retry: true }, options);
    return found;
  }

  /** Removes a parked post for good. False if it is no longer parked. @throws as `peek`. */
  async dropParked(key: number, options?: Abortable): Promise<boolean> {
    this.#warnOfOptions('dropParked', options);
    const { found } = await this.#parts.daemon.ask('unparkPost', { key, retry: false }, options);
    return found;
  }

  /**
   * Yields each post once. That covers durable copies, in order; history that `join` fetched as backfill; and live posts of
   * joined channels, unless the daemon is making a durable copy of them. Call `confirm` on each post after handling it, or
   * `retryLater`. When the loop ends, for whatever reason, every copy on which neither was called goes back to the broker.
   * @throws Plane3Error `client.reading` if this client already has a reader, `client.closed`, `client.pull-lost`.
   */
  read(options: ReadOptions = {}): AsyncGenerator<Surfaced, void, void> {
    this.#warnOfOptions('read', options, 'limit', 'idleMs', 'follow', 'liveOnly');
    return this.#parts.inbox.read(options);
  }

  /** Returns the posts that are available now, or else the first that arrive within `waitMs`. @throws as `read`. */
  take(options: TakeOptions = {}): Promise<Batch> {
    this.#warnOfOptions('take', options, 'limit', 'waitMs');
    return this.#parts.inbox.take(options);
  }

  /** Opens a read from which the caller can take further batches while it still works on earlier ones. @throws as `read`. */
  openRead(): OpenRead {
    return this.#parts.inbox.open();
  }

  /**
   * Runs the handler for each pending post, by the rules of `cotal work`. The handler's result is posted as the reply, and then
   * the post is confirmed. If the handler throws, it is run again, and after the last attempt the post is parked; see also
   * `ParkNowError` and `NotNowError`. If the mesh is offline, the results are kept until it is back. Resolves after `signal`
   * has aborted, `limit` was reached or `close()` was called.
   * @throws Plane3Error `client.option`, `client.unknown-option`, `mesh.open`, and as `read`.
   */
  work(handler: JobHandler, options: WorkOptions = {}): Promise<void> {
    return work(this.#parts, handler, options);
  }

  /** @internal Like `work`, but the caller supplies the runner that executes each job, as `cotal work` does. */
  workWith(setting: PoolOptions): Promise<void> {
    return runPool(this.#parts, setting);
  }

  /** @internal Like `retryParked`, but the child jobs that gave no output (`silentChildren`) are run again too. */
  async retryAnew(key: number): Promise<boolean> {
    const { found } = await this.#parts.daemon.ask('unparkPost', { key, retry: true, anew: true });
    return found;
  }

  /**
   * @internal Counts the child jobs of a parked post that ended without output, grouped by the agent that they were sent to. If
   * that agent is listed in `anew`, those child jobs are run again when the parked post is retried.
   */
  silentChildren(
    key: number,
    anew: readonly string[] = [],
    options: Abortable = {},
  ): Promise<{ to: string; count: number }[]> {
    return this.#parts.jobs.silentChildren({ key, ...(anew[0] && { anew: [...anew] }) }, options);
  }

  /**
   * @internal Lets the caller ask child jobs on behalf of a job that a worker of this agent runs in a different process.
   * `cotal ask` and the MCP server use this when they are started from within a job.
   */
  childrenOf(parent: Parent): Children {
    return new Children(this.#parts, parent);
  }

  /**
   * @internal Registers a listener through `listen`. Whenever the listener is called, the pull request that is waiting at the
   * broker is sent again. The listener is removed when the agent closes.
   */
  pullAgainOn(listen: (listener: () => void) => () => void): void {
    const { actor, inbox } = this.#parts;
    if (actor.getSnapshot().status !== 'active') return;
    const stopListening = listen(() => inbox.pullAgain());
    actor.subscribe({ complete: stopListening, error: stopListening });
  }

  /** Sets the status in the agent's presence, such as `available` or `busy`. */
  setStatus(status: string): void {
    const { presence, ignored, closed } = this.#parts;
    if (!presence.isAnnounced && closed() === null)
      ignored.tell('setStatus()', 'the status of an agent without presence');
    presence.say(status);
  }

  /** Warns of options that the call ignores. @param used The options that the call uses, besides `signal`. */
  #warnOfOptions(call: string, options: unknown, ...used: string[]): void {
    this.#parts.ignored.options(`${call}()`, options, [...used, 'signal']);
  }

  /**
   * Disconnects. Unconfirmed copies go back to the broker; memberships remain. A running `work()` is stopped first; the results
   * that it already has are still posted. Each `post`, `ask`, `reply` and `park` that was called before `close` is still
   * attempted once. If the connection is down, posts and replies wait up to 30 s for it to return. After that, open questions,
   * other requests and joins fail with `client.closed`.
   */
  async close(): Promise<void> {
    if (this.#parts.actor.getSnapshot().status !== 'active') return;
    const closed = toPromise(this.#parts.actor);
    this.#parts.actor.send({ type: 'close.requested' });
    await closed;
  }

  /** Closes the agent at the end of the block of an `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

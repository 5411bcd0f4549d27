/**
 * plane3/client: the library for agents.
 *
 * ```ts
 * const agent = await connectAgent({ url, creds });
 * const { state, reason } = await agent.join('team.general');   // 'durable', or 'live' and why
 * await agent.post({ channel: 'team.general', text: 'hello', mentions: ['bob'] });
 * for await (const post of agent.read({ follow: true })) {
 *   try {
 *     await handle(post.message);  // may take minutes
 *     await post.confirm();        // otherwise the post is delivered again
 *   } catch {
 *     await post.retryLater();     // later posts go ahead; post.attempt counts
 *   }
 * }
 * ```
 *
 * The client reports only what it knows: `durable` means that the daemon granted the membership, `confirmed` that the
 * broker acknowledged it. No answer never counts as a refusal or as "none".
 */

import { type ActorRefFrom, createActor, toPromise } from 'xstate';
import { type Grant, readGrant } from '../domain/client/agent-identity.ts';
import { type DirectMark, directChannel } from '../domain/client/direct.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { logCatalogue, operatorLine } from '../domain/log-events/catalogue.ts';
import { type Member, memberKey, parseChannel, principalOf } from '../domain/names.ts';
import type { Message } from '../domain/wire/message.ts';
import type { ArgsOf, DataOf, DeliveryOp } from '../domain/wire/rail.ts';
import { chatOfChannel, chatSubject } from '../domain/wire/subjects.ts';
import { clientMachine } from '../machines/client/client.machine.ts';
import { ask, listen } from '../services/bind-effects.ts';
import { guardedJournal } from '../services/log/guarded-journal.ts';
import { askRail } from '../services/nats/rails/rail-client.ts';
import { PlaneRows } from '../services/nats/rows/plane-rows.ts';
import type { Journal } from '../services/ports.ts';
import { Tally } from '../services/tally.ts';
import { AgentConnection } from './agent-connection.ts';
import { type Cancelled, type Job, type JobRequest, Jobs } from './asking/jobs.ts';
import { type Asker, type AskOptions, Question } from './asking/question.ts';
import { ReplyListeners } from './asking/reply-listeners.ts';
import { TakenReplies } from './asking/taken-replies.ts';
import { Lookups, type ThreadRead } from './lookups.ts';
import { listMemberships } from './membership/list-memberships.ts';
import { type Left, Memberships, type Standing } from './membership/memberships.ts';
import { PlaneWatch } from './membership/plane-watch.ts';
import { type AgentOptions, whoIs } from './options.ts';
import { Direct, type DirectRequest, mustBeAddressed, type ReplyRequest } from './posting/direct.ts';
import { RoomLines } from './posting/no-room.ts';
import { type Posted, type PostRequest, post } from './posting/posting.ts';
import { Tiers } from './posting/tiers.ts';
import { Presence } from './presence.ts';
import { OwnCopies } from './reading/copies.ts';
import { type Batch, Inbox, type OpenRead, type ReadOptions, type TakeOptions } from './reading/inbox.ts';
import { LiveQueue } from './reading/live-queue.ts';
import type { Reading } from './reading/read-loop.ts';
import { Receiver, type Surfaced } from './reading/receiver.ts';
import { Reporter } from './reading/reporter.ts';
import { RouteWatch } from './reading/route-watch.ts';

export { isReply } from '../domain/client/direct.ts';
export { Plane3Error } from '../domain/errors/catalogue.ts';
export { type Message, type Part, textOf } from '../domain/wire/message.ts';
export { type JournalOptions, openJournal } from '../services/log.ts';
export type { Cancelled, Job, JobRequest } from './asking/jobs.ts';
export type { AskOptions } from './asking/question.ts';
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
export type { Batch, Grant, Journal, OpenRead, TakeOptions };
export type ParkedPost = DataOf<'listParked'>['items'][number];

const TIMEOUT_MS = 5_000;
const REMEMBERED = 10_000;
const WAITING_LIVE = 1_000;
/** Prints the warnings and errors that no call returns. */
const stderrJournal: Journal = {
  tell: (event, ...[facts]) => {
    const line = operatorLine(event, (facts ?? {}) as never);
    if (line === undefined || logCatalogue[event].level === 'info' || event === 'client.unestablished') return;
    process.stderr.write(`${line}\n`);
  },
};

/**
 * Connects as an agent and looks up its durable consumer by name. If no delivery daemon is ready, this only logs a
 * warning (`client.plane-not-ready`): a daemon that starts later delivers through the same consumer.
 * @throws Plane3Error `client.credential` if the text is not an agent's credential, `broker.unreachable`,
 *   `credential.refused`, `tls.untrusted`, `client.no-durable`.
 */
export async function connectAgent(options: AgentOptions): Promise<Agent> {
  const { credential, identity, broker } = await whoIs(options);
  const { url = broker?.url, timeoutMs = TIMEOUT_MS } = options;
  if (!url)
    throw new Plane3Error('client.credential', {
      reason: 'it names no servers; give a url, or use "cotal agent export"',
    });
  const tls = options.tls?.caFile === undefined ? (broker?.tls ?? options.tls) : options.tls;
  const name = options.name ?? identity.member.actor;
  const link = await AgentConnection.open({
    url,
    name,
    timeoutMs,
    ...(credential === undefined ? {} : { credential }),
    ...(typeof options.creds === 'function' && { reread: async () => (await whoIs(options)).credential }),
    ...(tls === undefined ? {} : { tls }),
  });
  const agent = new Agent({ ...options, ...identity, name, link });
  try {
    await agent.bind();
  } catch (error) {
    await agent.close();
    throw error;
  }
  return agent;
}

type Parts = AgentOptions & { space: string; member: Member; name: string; link: AgentConnection };

export class Agent {
  readonly space: string;
  /** The agent's lifecycle: owner, actor, uid. */
  readonly member: Member;
  /** `owner.actor` */
  readonly principal: string;
  readonly name: string;
  /** Open mode: live messages only. */
  readonly open: boolean;
  /** Counts of events by name, such as invalid posts and foreign copies. */
  readonly tally = new Tally();
  readonly #link: AgentConnection;
  readonly #journal: Journal;
  readonly #rows: PlaneRows;
  readonly #tiers: Tiers;
  readonly #lines: RoomLines;
  /** Undefined in open mode. */
  readonly #copies: OwnCopies | undefined;
  readonly #receiver: Receiver;
  readonly #inbox: Inbox;
  readonly #memberships: Memberships;
  readonly #actor: ActorRefFrom<typeof clientMachine>;
  readonly #presence: Presence;
  readonly #direct: Direct;
  readonly #asker: Asker;
  readonly #jobs: Jobs;

  /** @internal Use `connectAgent`. */
  constructor(of: Parts) {
    const { space, member, name, link, preferDurableMs = 0, onStanding } = of;
    const journal = guardedJournal(of.journal ?? stderrJournal);
    this.space = space;
    this.member = member;
    this.principal = principalOf(member);
    this.name = name;
    this.open = of.open !== undefined;
    this.#link = link;
    this.#journal = journal;
    this.#rows = new PlaneRows(link.broker, space);
    this.#tiers = new Tiers(this.#rows);
    this.#lines = new RoomLines({ broker: link.broker, space, principal: this.principal });
    const watch = new PlaneWatch(this.#rows, of.watch ?? { urgentMs: 1_000, calmMs: 10_000 });
    const shared = { broker: link.broker, space, member, journal, tally: this.tally };
    this.#copies = this.open ? undefined : new OwnCopies(shared);
    const queue = new LiveQueue({
      limit: WAITING_LIVE,
      dropped: () => {
        this.tally.add('client.live-dropped');
        if (this.tally.get('client.live-dropped') === 1) journal.tell('client.live-dropped', { count: 1 });
      },
    });
    const lookups = new Lookups((op, args) => this.#ask(op, args));
    const taken = new TakenReplies((op, args) => this.#request(op, args), directChannel(member.actor), journal);
    const listeners = new ReplyListeners({ link, space, member: this.principal, open: this.open });
    this.#direct = new Direct({
      link,
      member,
      publish: (request, mark) => this.#publish(request, mark),
      lookups,
    });
    this.#jobs = new Jobs({
      principal: this.principal,
      direct: this.#direct,
      lookups,
      ask: (op, args) => this.#ask(op, args),
    });
    const reporter = new Reporter({
      runs: () => this.#receiver.runs,
      send: (args) => askRail({ broker: link.broker, space, principal: this.principal, op: 'reportReader', args }),
    });
    this.#asker = { agent: this, link, direct: this.#direct, jobs: this.#jobs, lookups, listeners, taken };
    this.#receiver = new Receiver({
      runsChanged: (returned) => reporter.changed(returned),
      remembered: of.remembered ?? REMEMBERED,
      live: queue,
      announced: () => this.#inbox.wake(),
      isJoined: (channel) => this.#memberships.isJoined(channel),
      isLeaving: (copy) => this.#memberships.isLeaving(copy),
      isPending: ({ copySeq, seq }) => lookups.isPending('', { copySeq, seq }),
      isTaken: (message, seq, isCopy) => {
        if (message.replyTo === undefined) return false;
        for (const listener of listeners.of(message)) listener.offered(message, seq);
        return taken.has(message, isCopy);
      },
      park: async ({ copySeq, seq }, note) => (await this.#ask('parkPost', { copySeq, seq, ...note })).parked,
      beforePark: (post, { exitCode }) => this.#direct.tell(post, 'parked', { exitCode }),
    });
    this.#memberships = new Memberships({
      ...shared,
      link,
      rows: this.#rows,
      watch,
      receiver: this.#receiver,
      queue,
      preferDurableMs,
      open: this.open,
      withdrawn: () => this.#inbox.withdrawn(),
      ...(onStanding === undefined ? {} : { onStanding }),
    });
    this.#inbox = new Inbox({
      link,
      copies: this.#copies,
      receiver: this.#receiver,
      reporter,
      member: this.principal,
      space,
      live: queue,
      closed: () => this.#actor.getSnapshot().context.closed,
    });
    const routes = new RouteWatch({
      link,
      space,
      member,
      queue,
      closed: (...left) => this.#memberships.closed(...left),
      overdue: () => this.#inbox.overdue(),
    });
    this.#presence = new Presence({ link, space, member, card: { name, kind: of.presence?.kind ?? 'agent' } });
    const machine = clientMachine.provide({
      actors: {
        connection: link.machine(() => this.#inbox.quiet()),
        reading: this.#inbox.machine(),
        membership: this.#memberships.machine(),
        announcePresence: listen(() => {
          if (of.presence !== undefined && !this.open) this.#presence.start();
          return { stop: async () => this.#presence.stop() };
        }),
        watchRoutes: listen(() => (this.open ? { stop: async () => {} } : routes.start())),
        disconnect: ask(async () => {
          reporter.end();
          await taken.close().finally(() => link.close());
          return { type: 'socket.closed' };
        }),
      },
      actions: {
        tellClosed: (_, { reason }) => journal.tell('client.closed', { member: memberKey(member), reason }),
        checkPlane: () => void this.#warnUnlessReady(),
      },
    });
    const actor = createActor(machine, of.inspect === undefined ? {} : { inspect: of.inspect });
    this.#actor = actor;
    this.#memberships.attach(actor);
    this.#inbox.attach(actor.getSnapshot().children.reading as Reading);
    actor.start();
  }

  /** @internal Finds the durable consumer, and warns if no daemon is ready to deliver through it. */
  async bind(): Promise<void> {
    if (this.#copies !== undefined) await Promise.all([this.#copies.bind(), this.#warnUnlessReady()]);
  }

  async #warnUnlessReady(): Promise<void> {
    const durable = this.#copies?.durable;
    if (durable === undefined) return;
    const lease = await this.#rows.lease();
    if (lease.kind === 'ready') return;
    const condition = lease.kind === 'unknown' ? `unknown (${lease.why})` : lease.kind;
    this.#journal.tell('client.plane-not-ready', { durable, space: this.space, condition });
  }

  /**
   * Joins a channel: live through a subscription that the broker authorizes, durable once the daemon grants it.
   * Resolves with the first outcome. A membership that is `live` becomes `durable` by itself later, which `onStanding`
   * reports. Joining again changes nothing.
   * @param backfill How many older posts to surface too, marked `backfill`; at most 200. Needs a daemon.
   * @throws Plane3Error `name.channel…`, `join.refused` if the broker denies the subscription, `client.closed`.
   */
  async join(channel: string, { backfill = 0 }: { backfill?: number } = {}): Promise<Standing> {
    this.#mustBeOpen();
    const renewing = this.#link.renewFor('sub', chatOfChannel(this.space, parseChannel(channel)));
    if (renewing !== undefined) await renewing.then(() => this.#mustBeOpen());
    const standing = await this.#memberships.join(channel);
    if (backfill > 0) {
      const { items } = await this.history(channel, { limit: backfill });
      for (const { seq, msg } of items) {
        const copy = seq > (standing.joinCursor ?? seq) ? 'possible' : 'precedes';
        if (msg.from.id !== this.principal) this.#receiver.offerUncopied({ message: msg, seq, copy });
      }
    }
    return standing;
  }

  /**
   * Leaves a channel. Posts of the channel that were not read yet are dropped and never surface, whether they are
   * pending, live or backfill. `left` is false if the daemon refused or did not answer, as `reason` says. If it did not
   * answer, the client keeps asking.
   * @throws Plane3Error `name.channel…`, `client.closed`.
   */
  async leave(channel: string): Promise<Left> {
    this.#mustBeOpen();
    return this.#memberships.leave(parseChannel(channel));
  }

  /** The state of every membership, as this client knows it; sends no request. */
  standings(): Standing[] {
    return this.#memberships.standings();
  }

  /**
   * The agent's durable memberships according to the daemon, including those it has left.
   * @throws Plane3Error `rail.silent`, `rail.refused`, `rail.unreadable`, `client.closed`.
   */
  async memberships(): Promise<DataOf<'listMemberships'>['memberships']> {
    return (await this.#ask('listMemberships', { lifecycleUid: this.member.uid }, listMemberships)).memberships;
  }

  /**
   * Publishes a post on a channel, or with `to` a direct post. `DeliveryTier` explains what the answer guarantees.
   * @throws Plane3Error `post.malformed`, `post.denied`, `post.refused`, `post.unanswered` if it is unknown whether
   *   the post was stored, `client.closed` if it was not sent; `direct.off`, `direct.unknown`, `direct.whom`.
   */
  async post(request: PostRequest | DirectRequest): Promise<Posted> {
    this.#mustBeOpen();
    mustBeAddressed(request);
    return this.#direct.post(request);
  }

  /**
   * Answers a post on `replyChannel(message)`: the reply names its id, keeps its context and mentions its sender.
   * @throws as `post`; for a direct post `direct.unknown` if its sender is gone, and `rail.silent` without a daemon.
   */
  reply(message: Message, request: ReplyRequest): Promise<Posted> {
    return this.#direct.reply(message, request);
  }

  /** The sender's own channel if it is a direct post for this agent, otherwise that of the post. */
  replyChannel(message: Message): Promise<string> {
    return this.#direct.replyChannel(message);
  }

  /**
   * Tells the sender of a direct post that no reply will come, unless this agent has sent one. Call it before `confirm`.
   * It does nothing for other posts.
   * @param id Of that notice. Default: the same for every call.
   * @throws Plane3Error `rail.silent` without a daemon, and as `post`.
   */
  noReply(
    post: Pick<Surfaced, 'message' | 'seq'>,
    { exitCode, id }: { exitCode?: number; id?: string } = {},
  ): Promise<void> {
    return this.#direct.tell(post, 'no-reply', { exitCode, id });
  }

  async #publish(request: PostRequest, mark?: DirectMark): Promise<Posted> {
    this.#mustBeOpen();
    const { broker, secret, patienceMs } = this.#link;
    const { space, principal, name, open } = this;
    const renewing = this.#link.renewFor('pub', chatSubject(space, principal, request.channel));
    if (renewing !== undefined) await renewing;
    const shared = { tiers: this.#tiers, lines: this.#lines };
    return post({ secret, patienceMs, broker, space, principal, name, open, ...shared }, request, mark);
  }

  /**
   * Posts a question and returns the first post of another agent on that channel whose `replyTo` is its id. It needs no
   * membership and pulls nothing, so it works inside a handler, and a member still gets the reply in its inbox. With the
   * same `id` it waits again without asking twice. With `to` it is a direct post, and only that agent's reply counts;
   * that reply or outcome is confirmed and not read again, unless `keepPending` is set. That is done a moment later, and
   * before `close`, `pendingCount` or `peek` return.
   * @throws Plane3Error `ask.timeout`, whose `facts.id` is that id; `ask.denied` if the agent may not read the channel;
   *   `ask.unanswered` if a direct post gets no reply, with `facts.outcome` (`parked`, `no-reply` or `gone`) and
   *   `facts.exitCode`; `ask.deaf`, `ask.wait`, and as `post`.
   */
  async ask(request: PostRequest | DirectRequest, options: AskOptions = {}): Promise<Message> {
    this.#mustBeOpen();
    mustBeAddressed(request);
    return new Question(this.#asker, request, options).reply();
  }

  /**
   * The state of a direct post of this agent. That of another agent is `gone`, like one that was never sent. Without a
   * daemon it is `unknown`.
   * @throws Plane3Error `job.malformed`, `name.token`, `direct.off`, `rail.refused`, `client.closed`.
   */
  job(request: JobRequest): Promise<Job> {
    return this.#jobs.look(request);
  }

  /**
   * Takes back a direct post of this agent that is queued, running or parked, and returns its state afterwards. A reply
   * may still follow, and then counts.
   * @throws as `job`; `rail.silent` without a daemon, after which the post may or may not have been taken back.
   */
  cancel(request: JobRequest): Promise<Cancelled> {
    return this.#jobs.cancel(request);
  }

  /** @internal The agents that have sent this one a direct post with this id. */
  sendersOf(id: string): Promise<{ principal: string; uid: string }[] | undefined> {
    return this.#jobs.sendersOf(id);
  }

  /**
   * A page of the posts that have this id or reply to it, oldest first, from the whole history of the channel. Of the
   * channel of another agent's direct posts, it has this agent's own.
   * @param page `after`: a sequence, or as the last page answered.
   * @throws as `history`.
   */
  thread(channel: string, id: string, page: { after?: number } = {}): Promise<DataOf<'readThread'>> {
    return this.#ask('readThread', { channel: parseChannel(channel), id, ...page });
  }

  /** @internal All pages of `thread`, read together with those of other calls. */
  wholeThread(channel: string, id: string, after: number): Promise<ThreadRead> {
    return this.#asker.lookups.history(channel, { id, after });
  }

  /** The other members of the channels that this agent has joined. @throws as `memberships`. */
  async members(): Promise<DataOf<'channelMembers'>['channels']> {
    return (await this.#ask('channelMembers', {})).channels;
  }

  /**
   * For how many agents a stored post of this agent is copied, and which of its mentions reach nobody.
   * @throws Plane3Error `rail.silent` without a daemon, `rail.refused` if it is not such a post, `client.closed`.
   */
  recipients(channel: string, seq: number): Promise<DataOf<'postRecipients'>> {
    return this.#ask('postRecipients', { channel: parseChannel(channel), seq });
  }

  /** What the agent's newest credential allows; sends no request. */
  async grant(): Promise<Grant> {
    const credential = await this.#link.newestCredential();
    return credential ? readGrant(credential.claims, this.space, this.principal) : { read: ['>'], post: ['>'] };
  }

  /**
   * The newest posts of a channel, oldest first. `complete` is false if older ones did not fit into the reply.
   * @param limit Default 100, at most 200.
   * @throws Plane3Error `rail.refused` if the agent may not read the channel, `rail.silent` without a daemon,
   *   `client.closed`.
   */
  history(channel: string, { limit }: { limit?: number } = {}): Promise<DataOf<'readHistory'>> {
    return this.#ask('readHistory', { channel: parseChannel(channel), ...(limit === undefined ? {} : { limit }) });
  }

  /** @internal Why the broker cannot be asked now; undefined if it can. */
  get whyCutOff(): string | undefined {
    return this.#link.broker.shut()?.why;
  }

  /** The broker's limit for a message in bytes. A post needs some of them for its other fields and its envelope. */
  get maxPayload(): number {
    return this.#link.broker.maxPayload;
  }

  /**
   * How many posts are pending for this agent.
   * @throws Plane3Error `rail.silent` without a daemon; `rail.refused` while the daemon cannot copy new posts,
   *   because the number is unknown then, not zero; `client.closed`.
   */
  async pendingCount(): Promise<DataOf<'pendingCount'>> {
    await this.#asker.taken.confirm();
    return this.#ask('pendingCount', {});
  }

  /**
   * How many pending posts a reader has had and not confirmed. After a read that found nothing, these are put off or
   * held by another reader. Undefined if the broker does not say.
   * @throws Plane3Error `client.closed`.
   */
  async deliveredCount(): Promise<number | undefined> {
    this.#mustBeOpen();
    await this.#asker.taken.confirm();
    return this.#copies === undefined ? 0 : this.#copies.unconfirmed();
  }

  /**
   * A page of the pending posts, oldest first, including those that are held or put off. It changes neither their order
   * nor their attempts.
   * @param page `after`: as the last page answered. `limit`: default 100, at most 200.
   * @throws Plane3Error `rail.silent` without a daemon, `rail.refused` by one of an earlier version, `client.closed`.
   */
  async peek(page: ArgsOf<'peekPending'> = {}): Promise<DataOf<'peekPending'>> {
    await this.#asker.taken.confirm();
    return this.#ask('peekPending', page);
  }

  /** A page of the parked posts, in the order in which they were parked. Arguments and errors are those of `peek`. */
  parked(page: ArgsOf<'listParked'> = {}): Promise<DataOf<'listParked'>> {
    return this.#ask('listParked', page);
  }

  /** Makes a parked post pending again, behind the others. False if it is no longer parked. @throws as `peek`. */
  async retryParked(key: number): Promise<boolean> {
    return (await this.#ask('unparkPost', { key, retry: true })).found;
  }

  /** Removes a parked post for good. False if it is no longer parked. @throws as `peek`. */
  async dropParked(key: number): Promise<boolean> {
    return (await this.#ask('unparkPost', { key, retry: false })).found;
  }

  /**
   * Surfaces each post once: durable copies in order, backfill, and the live posts of joined channels that get no copy
   * now. Call `confirm` on each post after handling it, or `retryLater`. When the loop ends, for whatever reason, the
   * other copies that it surfaced go back to the broker.
   * @throws Plane3Error `client.reading` if this client already has a reader, `client.closed`, `client.pull-lost`.
   */
  read(options: ReadOptions = {}): AsyncGenerator<Surfaced, void, void> {
    return this.#inbox.read(options);
  }

  /** The posts that are there now, or the first that come within `waitMs`. @throws as `read`. */
  take(options: TakeOptions = {}): Promise<Batch> {
    return this.#inbox.take(options);
  }

  /** For a caller that takes further batches while it still works on earlier ones. @throws as `read`. */
  openRead(): OpenRead {
    return this.#inbox.open();
  }

  /** Sets the status in the agent's presence, such as `available` or `busy`. */
  setStatus(status: string): void {
    this.#presence.say(status);
  }

  async #ask<O extends DeliveryOp>(op: O, args: ArgsOf<O>, ask = askRail<O>): Promise<DataOf<O>> {
    this.#mustBeOpen();
    return this.#request(op, args, ask).catch((error: unknown) => {
      if (error instanceof Plane3Error && error.is('rail.silent')) this.#mustBeOpen();
      throw error;
    });
  }

  /** Also while the client closes. */
  async #request<O extends DeliveryOp>(op: O, args: ArgsOf<O>, ask = askRail<O>): Promise<DataOf<O>> {
    const { broker } = this.#link;
    const answer = await ask({ broker, space: this.space, principal: this.principal, op, args });
    const rail = 'ctl.delivery';
    switch (answer.kind) {
      case 'answered':
        return answer.data;
      case 'refused':
        throw new Plane3Error('rail.refused', { op, reason: answer.message, code: answer.code });
      case 'denied':
        throw new Plane3Error('rail.refused', { op, reason: `the broker denied ${answer.subject}`, code: 'denied' });
      case 'silent':
        throw new Plane3Error('rail.silent', { op, rail, reason: answer.why });
      case 'unreadable':
        throw new Plane3Error('rail.unreadable', { op, rail });
    }
  }

  /** @throws Plane3Error `client.closed` after `close()`, or if the connection was closed for good. */
  #mustBeOpen(): void {
    const reason = this.#actor.getSnapshot().context.closed?.reason;
    if (reason !== undefined) throw new Plane3Error('client.closed', { member: this.principal, reason });
  }

  /**
   * Disconnects. Unconfirmed copies go back to the broker; memberships remain. Waits for confirmations in progress;
   * other requests and joins fail with `client.closed`.
   */
  async close(): Promise<void> {
    if (this.#actor.getSnapshot().status !== 'active') return;
    const closed = toPromise(this.#actor);
    this.#actor.send({ type: 'close.requested' });
    await closed;
  }
}

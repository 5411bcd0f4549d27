/** Direct posts, and where replies and outcomes go. */
import { createHash } from 'node:crypto';
import {
  type DirectMark,
  type DirectOutcome,
  directChannel,
  isDirectCredential,
  isReply,
  markOf,
} from '../../domain/client/direct.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { lastingAs } from '../../domain/errors/passing.ts';
import { type Member, principalOf } from '../../domain/names.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Lookups } from '../lookups.ts';
import type { Posted, PostRequest } from './posting.ts';

export interface DirectRequest extends Omit<PostRequest, 'channel'> {
  /** The name or principal of an agent that takes direct posts. */
  readonly to: string;
  /** For `post`: the sender is told if the job is parked, but gets no notice of a success, and no output of a worker. */
  readonly onlyFailures?: boolean;
}
export type ReplyRequest = Omit<PostRequest, 'channel' | 'replyTo'>;

/** A recipient. All but `channel` and `name` is unknown while no daemon answers. */
export type Address = { readonly channel: string; readonly name: string } & Partial<DataOf<'directAddress'>['agent']>;

export interface DirectSetting {
  readonly link: AgentConnection;
  readonly member: Member;
  publish(request: PostRequest, mark?: DirectMark): Promise<Posted>;
  readonly lookups: Lookups;
}

/** For how long questions use an address again. If its agent is gone meanwhile, they end as `gone`. */
const CACHED_MS = 1_000;
/** Questions that are being stored at a time. More would only wait in the broker until they time out. */
const STORING = 64;

/** @throws Plane3Error `post.malformed` unless it is an object with a channel or `to`. */
export function mustBeAddressed(request: PostRequest | DirectRequest): void {
  const isObject = typeof request === 'object' && request !== null;
  const { to, channel }: Partial<PostRequest & DirectRequest> = isObject ? request : {};
  if (to !== undefined || channel !== undefined) return;
  throw new Plane3Error('post.malformed', {
    channel: typeof request === 'string' ? request : 'nobody',
    reason: `${isObject ? 'it has neither a channel nor "to"' : 'it must be one object'}, as in { channel: 'team.logs', text: 'hello' }`,
  });
}

/** @throws Plane3Error `post.malformed` if it has a channel too. */
export function isDirectRequest(request: PostRequest | DirectRequest): request is DirectRequest {
  const { to, channel } = request as Partial<PostRequest & DirectRequest>;
  if (to === undefined || channel === undefined) return to !== undefined;
  throw new Plane3Error('post.malformed', { channel, reason: 'it has both a channel and "to"' });
}

export class Direct {
  readonly #setting: DirectSetting;
  readonly #principal: string;
  readonly #own: string;
  readonly #cached = new Map<string, Promise<Address>>();
  #storing = 0;
  readonly #turns: (() => void)[] = [];

  constructor(setting: DirectSetting) {
    this.#setting = setting;
    this.#principal = principalOf(setting.member);
    this.#own = directChannel(setting.member.actor);
  }

  async #isOn(): Promise<boolean> {
    const credential = await this.#setting.link.newestCredential();
    return credential !== undefined && isDirectCredential(credential.claims);
  }

  /** @throws Plane3Error `name.token`, `direct.off`, `direct.unknown`. */
  async address(to: string): Promise<Address> {
    const name = agentNamed(to);
    const channel = directChannel(name);
    if (!(await this.#isOn())) throw new Plane3Error('direct.off', { principal: this.#principal });
    const refuse = (reason: string): never => {
      throw new Plane3Error('direct.unknown', { name, reason });
    };
    if (isNamed(this.#principal, name)) refuse('it is the sender, which gets no copy of its own posts');
    const found = await this.#setting.lookups.address(nameOf(name)).catch((error: unknown) => {
      if (!(error instanceof Plane3Error)) throw error;
      if (Object(error.facts).code === 'direct.off')
        throw new Plane3Error('direct.off', { principal: this.#principal });
      if (error.code !== 'rail.silent') throw error;
    });
    if (found === undefined) return { channel, name };
    const { agent = refuse('no agent of this name takes direct posts') } = found;
    if (!isNamed(agent.principal, name)) refuse(`${channel} is the channel of ${agent.principal}`);
    if (agent.joinCursor === undefined) refuse(`it has left ${channel}`);
    return { channel, name, ...agent };
  }

  /** @throws as `address`; `direct.unknown` also for a reply to a question of an earlier agent of that name. */
  async addressOf(
    { to, replyTo }: Pick<DirectRequest, 'to' | 'replyTo'>,
    { mayBeCached = false } = {},
  ): Promise<Address> {
    if (replyTo) return this.#ofAsker(await this.address(to), replyTo);
    const cached = mayBeCached ? this.#cached.get(to) : undefined;
    const address = cached ?? this.address(to);
    if (mayBeCached && cached === undefined) {
      const forget = (): void => void this.#cached.delete(to);
      this.#cached.set(to, address);
      address.then(({ principal }) => (principal ? setTimeout(forget, CACHED_MS).unref() : forget()), forget);
    }
    return address;
  }

  async #ofAsker(address: Address, replyTo: string): Promise<Address> {
    if (address.lifecycleUid === undefined) return address;
    const isOfName = ({ from }: Message): boolean => nameOf(from.id) === nameOf(address.name);
    const isOfAgent = (question: Message): boolean => markOf(question)?.uid === address.lifecycleUid;
    const questions = (await this.#questions(replyTo, isOfAgent)).filter(isOfName);
    if (questions.length === 0 || questions.some(isOfAgent)) return address;
    throw new Plane3Error('direct.unknown', { name: address.name, reason: ASKER_GONE });
  }

  /** The direct posts with this id that the agent has got, the latest last. A pending one may be enough. */
  async #questions(id: string, isEnough: (question: Message) => boolean = () => false): Promise<Message[]> {
    let found: { seq: number; msg: Message }[] = [];
    for (const source of ['pending', 'history'] as const) {
      const { items } = await this.#setting.lookups[source](this.#own, { id, after: 0 });
      found = [...found, ...items.filter(({ msg }) => msg.id === id && markOf(msg) !== undefined)];
      if (found.some(({ msg }) => isEnough(msg))) break;
    }
    return found.sort((a, b) => a.seq - b.seq).map(({ msg }) => msg);
  }

  /** Stores a question, in the order of the calls. */
  async inTurn(store: () => Promise<Posted>): Promise<Posted> {
    if (this.#storing++ >= STORING) await new Promise<void>((start) => this.#turns.push(start));
    try {
      return await store();
    } finally {
      this.#storing--;
      this.#turns.shift()?.();
    }
  }

  /** The mention keeps the post for its recipient if the channel is live. */
  async send(
    { channel, name, principal }: Address,
    request: Omit<PostRequest, 'channel'>,
    mark: Omit<DirectMark, 'uid'>,
  ): Promise<Posted> {
    const { publish, member } = this.#setting;
    const { mentions: given } = request;
    const mentions = Array.isArray(given) || !given ? [...(given ?? []), nameOf(name)] : given;
    const posted = await publish({ ...request, channel, mentions }, { uid: member.uid, ...mark });
    return { ...posted, direct: { channel, to: principal ?? null } };
  }

  /** A post on the channel of another agent that takes direct posts is one too. */
  async post(request: PostRequest | DirectRequest): Promise<Posted> {
    const { replyTo } = request;
    const mark = replyTo ? ({ reply: true } as const) : {};
    if (isDirectRequest(request)) {
      const quiet = request.onlyFailures === true && ({ onlyFailures: true } as const);
      return this.send(await this.addressOf(request), request, { ...mark, ...quiet });
    }
    const name = /^to\.([a-z\d_]{1,64})$/.exec(request.channel)?.[1];
    if (name === undefined || !(await this.#isOn())) return this.#setting.publish(request);
    if (request.channel === this.#own && replyTo) return this.#replyById(replyTo, request);
    const address = await this.address(name).catch((error: unknown) => {
      if (!(error instanceof Plane3Error && error.code.startsWith('direct.'))) throw error;
    });
    if (address === undefined) return this.#setting.publish(request);
    return this.send(replyTo ? await this.#ofAsker(address, replyTo) : address, request, mark);
  }

  /** On the agent's own channel a reply would reach nobody, so it goes to the sender of that post. */
  async #replyById(replyTo: string, request: PostRequest): Promise<Posted> {
    const bySender = new Map((await this.#questions(replyTo)).map((each) => [each.from.id, each]));
    const all = [...bySender.values()];
    const [question, ...others] =
      all.length > 1 ? all.filter(({ from }) => request.mentions?.some((name) => isNamed(from.id, name))) : all;
    if (question !== undefined && others.length === 0) return this.reply(question, request);
    const reason = `${all.length} agents have sent it a direct post with the id ${JSON.stringify(replyTo)}`;
    throw new Plane3Error('direct.whom', { channel: this.#own, reason });
  }

  /** Undefined unless it is a direct post for this agent. */
  async #markOf(message: Message): Promise<DirectMark | undefined> {
    const mark = message.channel === this.#own ? markOf(message) : undefined;
    return mark !== undefined && (await this.#isOn()) ? mark : undefined;
  }

  async replyChannel(message: Message): Promise<string> {
    return (await this.#markOf(message)) === undefined ? message.channel : directChannel(message.from.id);
  }

  /** @throws Plane3Error `direct.unknown` if the sender of a direct post is gone; `rail.silent` while that is unknown. */
  async reply(message: Message, given: ReplyRequest, outcome: Omit<DirectMark, 'uid'> = {}): Promise<Posted> {
    const { id, channel, contextId, from } = message;
    const request = {
      hops: hopsOf(message) + 1,
      ...(contextId !== undefined && { contextId }),
      ...given,
      ...(id !== '' && { replyTo: id }),
      // On a live channel, only a mention is kept for an asker who is away.
      mentions: [...(given.mentions ?? []), nameOf(from.id)],
    };
    const mark = await this.#markOf(message);
    if (mark === undefined) return this.#setting.publish({ ...request, channel });
    const { agent } = await this.#setting.lookups.address(nameOf(from.id));
    if (agent?.principal !== from.id || agent.lifecycleUid !== mark.uid) {
      throw new Plane3Error('direct.unknown', { name: from.id, reason: ASKER_GONE });
    }
    return this.send({ channel: directChannel(from.id), name: from.id, ...agent }, request, {
      ...outcome,
      reply: true,
    });
  }

  /** Tells the sender of a direct post that no reply will come, unless it has one, or cannot be reached any more. */
  async tell(
    { message, seq, isPending }: { message: Message; seq: number | null; isPending?: () => Promise<boolean> },
    outcome: DirectOutcome,
    { exitCode, id }: { exitCode?: number | undefined; id?: string | undefined },
  ): Promise<void> {
    const mark = await this.#markOf(message);
    if (mark === undefined || mark.reply || (mark.onlyFailures && outcome === 'no-reply' && !exitCode)) return;
    const identity = JSON.stringify([message.from.id, mark.uid, message.id, message.ts]);
    id ??= `${outcome}-${createHash('sha256').update(identity).digest('base64url').slice(0, 32)}`;
    const what = outcome === 'parked' ? 'has parked this post' : 'is done with this post, and has no reply';
    const text = `${this.#principal} ${what}${exitCode ? ` (exit code ${exitCode})` : ''}`;
    try {
      if (outcome === 'no-reply' && (await this.#hasReplied(message, seq))) return;
      if (outcome === 'parked' && (await isPending?.()) === false) return;
      await this.reply(message, { id, text }, { outcome, ...(exitCode !== undefined && { exitCode }) });
    } catch (error) {
      // The ids of its post may leave a notice no room. Only a malformed one is the caller's fault.
      if (!(error instanceof Plane3Error) || (outcome === 'no-reply' && error.is('post.malformed'))) throw error;
      lastingAs(undefined)(error);
    }
  }

  async #hasReplied({ id, from }: Message, seq: number | null): Promise<boolean> {
    const { items } = await this.#setting.lookups.history(directChannel(from.id), { id, after: seq ?? 0 });
    const isOwn = ({ from, replyTo }: Message): boolean => from.id === this.#principal && replyTo === id;
    return items.some(({ msg }) => isOwn(msg) && isReply(msg) && !markOf(msg)?.outcome);
  }
}

const ASKER_GONE = 'the agent that asked no longer takes direct posts';

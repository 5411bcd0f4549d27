import { type DirectMark, directChannel, markOf } from '../../domain/client/direct.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import { isNamed, nameOf } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Member } from '../../domain/names.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Abortable } from '../abort.ts';
import type { Lookups } from '../lookups.ts';
import type { Address, Addresses } from './addresses.ts';
import type { Posted, PostRequest } from './posting.ts';

export interface DirectRequest extends Omit<PostRequest, 'channel'> {
  /** The name or principal of an agent that takes direct posts. */
  readonly to: string;
  /** For `post`: the sender is told if the job is parked, but gets no notice of a success, and no output of a worker. */
  readonly onlyFailures?: boolean;
}
export type ReplyRequest = Omit<PostRequest, 'channel' | 'replyTo'>;

interface SendOptions extends Abortable {
  /** The fields of the post's mark, apart from the sender's lifecycle. */
  readonly mark?: Omit<DirectMark, 'uid'>;
}

export interface DirectSetting {
  readonly member: Member;
  readonly addresses: Addresses;
  readonly lookups: Lookups;
  publish(request: PostRequest, mark: DirectMark | undefined, options: Abortable): Promise<Posted>;
}

const DIRECT_CHANNEL = /^to\.(?<name>[a-z\d_]{1,64})$/;
const ASKER_GONE = 'the agent that asked no longer takes direct posts';

/** @throws Plane3Error `post.malformed` unless the request is an object with a channel or `to`. */
export function mustBeAddressed(request: PostRequest | DirectRequest): void {
  const isObject = typeof request === 'object' && request !== null;
  const { to, channel }: Partial<PostRequest & DirectRequest> = isObject ? request : {};
  if (to !== undefined || channel !== undefined) return;
  throw new Plane3Error('post.malformed', {
    channel: typeof request === 'string' ? request : 'nobody',
    reason: `${isObject ? 'it has neither a channel nor "to"' : 'it must be one object'}, as in { channel: 'team.logs', text: 'hello' }`,
  });
}

/** @throws Plane3Error `post.malformed` if the request has both a channel and `to`. */
export function isDirectRequest(request: PostRequest | DirectRequest): request is DirectRequest {
  const { to, channel } = request as Partial<PostRequest & DirectRequest>;
  if (to === undefined || channel === undefined) return to !== undefined;
  throw new Plane3Error('post.malformed', { channel, reason: 'it has both a channel and "to"' });
}

/** A direct post is composed only after its address is known. By then, the caller may have used its request again. */
function asAtCall<T extends PostRequest | DirectRequest>(request: T): T {
  const isLookedUp = isDirectRequest(request) || DIRECT_CHANNEL.test(request.channel);
  if (!isLookedUp) return request;
  const { parts, mentions } = request;
  return {
    ...request,
    ...(Array.isArray(parts) && { parts: [...parts] }),
    ...(Array.isArray(mentions) && { mentions: [...mentions] }),
  };
}

export class Direct {
  readonly #setting: DirectSetting;
  /** The channel on which this agent gets direct posts. */
  readonly #ownChannel: string;

  constructor(setting: DirectSetting) {
    this.#setting = setting;
    this.#ownChannel = directChannel(setting.member.actor);
  }

  /** Publishes any post. A post on the channel of an agent that takes direct posts is a direct post too. */
  async post(given: PostRequest | DirectRequest, { signal }: Abortable = {}): Promise<Posted> {
    const { addresses, publish } = this.#setting;
    const request = asAtCall(given);
    if (isDirectRequest(request)) {
      const address = await addresses.find(request.to, { signal });
      const mark = request.onlyFailures === true ? { onlyFailures: request.onlyFailures } : {};
      return this.#postTo(address, request, { mark, signal });
    }
    const name = DIRECT_CHANNEL.exec(request.channel)?.groups?.name;
    if (name === undefined || !(await addresses.isDirectAgent())) return publish(request, undefined, { signal });
    if (request.channel === this.#ownChannel && request.replyTo) {
      return this.#replyById(request.replyTo, request, { signal });
    }
    const address = await addresses.find(name, { signal }).catch((error: unknown) => {
      const isPlainChannel = error instanceof Plane3Error && error.code.startsWith('direct.');
      if (!isPlainChannel) throw error;
    });
    if (address === undefined) return publish(request, undefined, { signal });
    return this.#postTo(address, request, { signal });
  }

  /** @throws Plane3Error `direct.unknown` if the sender of a direct post is gone; `rail.silent` while that is unknown. */
  async reply(message: Message, given: ReplyRequest, { mark, signal }: SendOptions): Promise<Posted> {
    const { publish, lookups } = this.#setting;
    const { id, channel, contextId, from } = message;
    const request = {
      hops: hopsOf(message) + 1,
      ...(contextId !== undefined && { contextId }),
      ...given,
      ...(id !== '' && { replyTo: id }),
      mentions: withMention(given.mentions, from.id),
    };
    const received = await this.markOfReceived(message);
    if (received === undefined) return publish({ ...request, channel }, undefined, { signal });

    const { agent } = await lookups.address(nameOf(from.id), signal);
    const isAsker = agent?.principal === from.id && agent.lifecycleUid === received.uid;
    if (!isAsker) throw new Plane3Error('direct.unknown', { name: from.id, reason: ASKER_GONE });
    const address = { channel: directChannel(from.id), name: from.id, ...agent };
    return this.send(address, request, { mark: { ...mark, reply: true }, signal });
  }

  async replyChannel(message: Message): Promise<string> {
    const mark = await this.markOfReceived(message);
    return mark === undefined ? message.channel : directChannel(message.from.id);
  }

  /** Undefined unless the message is a direct post for this agent. */
  async markOfReceived(message: Message): Promise<DirectMark | undefined> {
    const mark = message.channel === this.#ownChannel ? markOf(message) : undefined;
    if (mark === undefined) return undefined;
    return (await this.#setting.addresses.isDirectAgent()) ? mark : undefined;
  }

  /** @throws as `Addresses.find`; `direct.unknown` also if the question names a post of an earlier agent of that name. */
  async addressOfQuestion({ to, replyTo }: DirectRequest, options: Abortable): Promise<Address> {
    const { addresses } = this.#setting;
    if (!replyTo) return addresses.findCached(to);
    const address = await addresses.find(to, options);
    await this.#mustBeAsker(address, replyTo, options);
    return address;
  }

  /** Publishes a direct post to an address that was found before. */
  async send(address: Address, request: Omit<PostRequest, 'channel'>, { mark, signal }: SendOptions): Promise<Posted> {
    const { publish, member } = this.#setting;
    const { channel, name, principal = null } = address;
    const mentions = withMention(request.mentions, name);
    const posted = await publish({ ...request, channel, mentions }, { uid: member.uid, ...mark }, { signal });
    return { ...posted, direct: { channel, to: principal } };
  }

  /** Unlike a question, a post that names another post counts as a reply. */
  async #postTo(address: Address, request: Omit<PostRequest, 'channel'>, options: SendOptions): Promise<Posted> {
    if (!request.replyTo) return this.send(address, request, options);
    await this.#mustBeAsker(address, request.replyTo, options);
    return this.send(address, request, { ...options, mark: { reply: true, ...options.mark } });
  }

  /** @throws Plane3Error `direct.unknown` if the post with this id came from an earlier agent of the recipient's name. */
  async #mustBeAsker({ name, lifecycleUid }: Address, id: string, { signal }: Abortable): Promise<void> {
    if (lifecycleUid === undefined) return;
    const isOfRecipient = (question: Message): boolean => markOf(question)?.uid === lifecycleUid;
    const received = await this.#received(id, { isEnough: isOfRecipient, signal });
    const ofName = received.filter(({ from }) => nameOf(from.id) === nameOf(name));
    if (ofName.length === 0 || ofName.some(isOfRecipient)) return;
    throw new Plane3Error('direct.unknown', { name, reason: ASKER_GONE });
  }

  /** On the agent's own channel a reply would reach nobody, so the reply goes to the sender of the post that it names. */
  async #replyById(id: string, request: PostRequest, options: Abortable): Promise<Posted> {
    const received = await this.#received(id, options);
    const latestBySender = new Map(received.map((question) => [question.from.id, question]));
    const questions = [...latestBySender.values()];
    const isMentioned = ({ from }: Message) => request.mentions?.some((name) => isNamed(from.id, name));
    const [question, ...others] = questions.length > 1 ? questions.filter(isMentioned) : questions;
    if (question !== undefined && others.length === 0) return this.reply(question, request, options);
    const reason = `${questions.length} agents have sent it a direct post with the id ${JSON.stringify(id)}`;
    throw new Plane3Error('direct.whom', { channel: this.#ownChannel, reason });
  }

  /** The direct posts with this id that the agent has got, oldest first. If a pending post `isEnough`, the history is not read. */
  async #received(
    id: string,
    { isEnough, signal }: Abortable & { isEnough?(question: Message): boolean },
  ): Promise<Message[]> {
    const found: { seq: number; msg: Message }[] = [];
    for (const source of ['pending', 'history'] as const) {
      const { items } = await this.#setting.lookups[source](this.#ownChannel, { id, after: 0 }, signal);
      found.push(...items.filter(({ msg }) => msg.id === id && markOf(msg) !== undefined));
      if (found.some(({ msg }) => isEnough?.(msg))) break;
    }
    return found.sort((a, b) => a.seq - b.seq).map(({ msg }) => msg);
  }
}

/** Adds the recipient, because a live channel keeps a post only for the agents that the post mentions. */
function withMention(mentions: PostRequest['mentions'], recipient: string): readonly string[] {
  if (!mentions) return [nameOf(recipient)];
  // Anything but a list is left as it is, so that the check of the post names it.
  return Array.isArray(mentions) ? [...mentions, nameOf(recipient)] : mentions;
}

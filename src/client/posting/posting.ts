/**
 * Publishes posts. A post is stored before the call returns, and one that is sent again with the same id is recognized.
 */

import { createHmac, randomUUID } from 'node:crypto';
import { z } from 'zod';
import type { DirectMark } from '../../domain/client/direct.ts';
import { mentioned } from '../../domain/client/mentions.ts';
import { plainJson } from '../../domain/client/plain-json.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { parseChannel } from '../../domain/names.ts';
import { carriedSize } from '../../domain/wire/entry.ts';
import {
  duplicateKey,
  errorOfPart,
  firstIssue,
  type Message,
  messageSchema,
  type Part,
} from '../../domain/wire/message.ts';
import { chatSubject, streams } from '../../domain/wire/subjects.ts';
import { whyOf } from '../../services/nats/connection/driver-errors.ts';
import { patiently } from '../../services/nats/connection/elections.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { publishOne } from '../../services/nats/streams/batch.ts';
import type { RoomLines } from './no-room.ts';
import { postRequest } from './post-request.ts';
import type { DeliveryTier, Tiers } from './tiers.ts';

/** The broker keeps every message id in memory for two hours. */
export const MSG_ID_BYTES = 12;

/** Where a provider link puts the direct messages of all hosted agents of a node. */
const HOSTED_DIRECT = /^hosted\.[^.]+\.dm$/;

export interface PostRequest {
  /** The full name of a channel, without wildcards. */
  readonly channel: string;
  /** Shorthand for one text part. */
  readonly text?: string;
  /** Values are written as JSON, a Date as its ISO text. What JSON cannot hold, such as a Map or NaN, is refused. */
  readonly parts?: readonly (Part | { kind: string; [field: string]: unknown })[];
  /** Names of agents; case and a leading @ are ignored. */
  readonly mentions?: readonly string[];
  /**
   * Default: random. Posts with the same id, sender and channel count as one post. With "", duplicates are not
   * detected.
   */
  readonly id?: string;
  readonly replyTo?: string;
  readonly contextId?: string;
  /** How many replies of workers led to this post, including itself. */
  readonly hops?: number;
}

export interface Posted {
  readonly id: string;
  /**
   * The post's sequence in the stream CHAT; for a duplicate, that of the first post. Null in open mode, which stores
   * nothing.
   */
  readonly seq: number | null;
  /**
   * A post with this id was stored within the last two hours, so this one was not, whatever its text. `seq` is
   * that of the stored post, which may be an earlier attempt whose answer was lost, in a cluster even one of this call.
   */
  readonly duplicate: boolean;
  readonly delivery: DeliveryTier;
  /** Of a direct post. `to`: the recipient's principal; null if no daemon said whether there is one. */
  readonly direct?: { readonly channel: string; readonly to: string | null };
}

export interface PostingSetting {
  readonly broker: GatedBroker;
  readonly space: string;
  /** `owner.actor` */
  readonly principal: string;
  /** Name shown with the post. */
  readonly name: string;
  readonly secret: string;
  /** How long an unanswered post is sent again with its id. Default: 0. */
  readonly patienceMs?: number;
  readonly tiers: Tiers;
  readonly lines: RoomLines;
  /** Open mode: the broker stores nothing and does not acknowledge posts. */
  readonly open: boolean;
}

/**
 * @throws Plane3Error `name.channel…` or `post.malformed` before anything is sent; `post.denied` if the agent may not
 *   post to the channel; `post.refused` with the broker's reason; `post.unanswered` if it is unknown whether the post
 *   was stored.
 */
export async function post(setting: PostingSetting, request: PostRequest, direct?: DirectMark): Promise<Posted> {
  const { broker, open, patienceMs = 0 } = setting;
  const message = { ...messageOf(setting, request), ...(direct && { direct }) };
  if (patienceMs === 0 || open || message.id === '') return publish(setting, message);
  const isUnanswered = (error: unknown): boolean =>
    error instanceof Plane3Error && error.is('post.unanswered') && !broker.connection.isClosed();
  const posted = await patiently(patienceMs, () => publish(setting, message), isUnanswered);
  // Only an earlier attempt of this call can have had a random id.
  return request.id === undefined ? { ...posted, duplicate: false } : posted;
}

async function publish(setting: PostingSetting, message: Message): Promise<Posted> {
  const { broker, space, principal } = setting;
  const { id, channel } = message;
  const subject = chatSubject(space, principal, channel);
  const data = new TextEncoder().encode(JSON.stringify(message));
  // All senders share the broker's memory of message ids: whoever could guess this one could use it up beforehand.
  const key = duplicateKey(message);
  const msgId = key && createHmac('sha256', setting.secret).update(key).digest().toString('base64url', 0, MSG_ID_BYTES);
  const shut = broker.shut();
  if (shut !== undefined) throw new Plane3Error('post.unanswered', { id, channel, reason: shut.why });
  if (setting.open) {
    if (data.length > broker.maxPayload)
      throw new Plane3Error('post.refused', { channel, reason: `${data.length} bytes of ${broker.maxPayload}` });
    broker.connection.publish(subject, data);
    await broker.connection.flush().catch((error: unknown) => {
      throw new Plane3Error('post.unanswered', { id, channel, reason: whyOf(error) }, { cause: error });
    });
    return { id, seq: null, duplicate: false, delivery: 'live' };
  }
  const reading = setting.tiers.of(channel);
  const envelope = carriedSize(data, channel) - data.length;
  // Subscribers alone can get a post that leaves no room for the envelope of a copy.
  if (data.length + envelope > broker.maxPayload && (message.mentions || (await reading.tier) !== 'live')) {
    const reason = `it has ${data.length} bytes, and max_payload leaves ${broker.maxPayload - envelope} for a durable post`;
    throw new Plane3Error('post.refused', { channel, reason });
  }
  const [outcome, delivery] = await Promise.all([
    setting.lines.send({ channel, bytes: data.length + channel.length, mayRepeat: id !== '' }, () =>
      publishOne({
        connection: broker.connection,
        message: { subject, data, ...(msgId === undefined ? {} : { msgId }) },
        timeoutMs: broker.timeoutMs,
        request: postRequest(broker, streams(space).chat),
      }),
    ),
    reading.tier,
  ]);
  switch (outcome.kind) {
    case 'stored':
    case 'duplicate':
      setting.tiers.offer(reading);
      return { id, seq: outcome.seq, duplicate: outcome.kind === 'duplicate', delivery };
    case 'denied':
      throw new Plane3Error('post.denied', { member: principal, channel, subject: outcome.subject });
    case 'unanswered':
      throw new Plane3Error('post.unanswered', { id, channel, reason: outcome.why });
    case 'refused':
      throw new Plane3Error('post.refused', { channel, reason: outcome.message });
    case 'conflict':
      throw new Plane3Error('post.refused', { channel, reason: 'another write came first' });
  }
}

/** The fields that are used before the message is checked as a whole. */
const requestSchema = z.object({
  channel: z.string(),
  text: z.string().optional(),
  parts: z.array(z.unknown()).nullish(),
  mentions: z.array(z.string()).nullish(),
  hops: z.int().min(0).optional(),
});

function messageOf({ space, principal, name }: PostingSetting, request: PostRequest): Message {
  const refuse = (reason: string): never => {
    throw new Plane3Error('post.malformed', { channel: request.channel, reason });
  };
  const { error } = requestSchema.safeParse(request);
  if (error !== undefined) refuse(firstIssue(error));
  const channel = parseChannel(request.channel);
  const given = (request.parts ?? []).map((value, at) => {
    const part = plainJson(value, `parts.${at}`, refuse);
    const invalid = errorOfPart(part);
    return invalid === undefined ? part : refuse(`parts.${at}: ${firstIssue(invalid)}`);
  });
  const { text = '', id = randomUUID(), replyTo, contextId, hops } = request;
  if (replyTo && HOSTED_DIRECT.test(channel)) throw new Plane3Error('post.one-way', { channel });
  const parts = [...(text === '' ? [] : [{ kind: 'text' as const, text }]), ...given];
  const mentions = [...new Set((request.mentions ?? []).map(mentioned).filter((each) => each !== ''))];
  if (parts.length === 0) refuse('it is empty');
  const parsed = messageSchema.safeParse({
    id,
    ts: Date.now(),
    space,
    from: { id: principal, name },
    channel,
    ...(mentions.length === 0 ? {} : { mentions }),
    parts,
    ...(replyTo === undefined ? {} : { replyTo }),
    ...(contextId === undefined ? {} : { contextId }),
    ...(hops === undefined ? {} : { hops }),
  });
  return parsed.success ? parsed.data : refuse(firstIssue(parsed.error));
}

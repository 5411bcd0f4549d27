/**
 * Publishes posts. A post is stored before the call returns, and one that is sent again with the same id is recognized as a
 * duplicate. A post waits for its turn in the outbox, and its timeout starts only when it is sent.
 */
import { createHmac } from 'node:crypto';
import { namesFor } from '../../domain/client/addressed.ts';
import { markOf } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { carriedSize } from '../../domain/wire/entry.ts';
import { duplicateKey, type Message } from '../../domain/wire/message.ts';
import { chatSubject, streams } from '../../domain/wire/subjects.ts';
import { whyOf } from '../../services/nats/connection/driver-errors.ts';
import { ELECTIONS_MS } from '../../services/nats/connection/elections.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { repeated } from '../../services/nats/connection/retry.ts';
import { trafficOf } from '../../services/nats/connection/traffic.ts';
import { type EachOutcome, type NotStored, type Outgoing, publishOne } from '../../services/nats/streams/batch.ts';
import { type Abortable, orAborted } from '../abort.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Ignored } from '../ignored.ts';
import type { PostRequest, Sender } from './compose.ts';
import type { Ticket } from './entrance.ts';
import { type Fitted, withNamesThatFit } from './found-names.ts';
import { isTooLarge } from './limit.ts';
import type { Outbox } from './outbox.ts';
import { NOT_SENT, type Turn } from './post-queue.ts';
import { postRequest } from './post-request.ts';
import type { DeliveryTier, Reading, Tiers } from './tiers.ts';

export type { PostRequest };

/**
 * The length of the id by which the broker detects duplicates. It is short, because the broker keeps every such
 * id in memory for two hours.
 */
export const MSG_ID_BYTES = 12;
/** An upper bound for the bytes that headers and framing add to a stored post. */
const FRAME_BYTES = 128;

/** The result of `agent.post()` and `agent.reply()`. */
export interface Posted {
  /** The post's id: the one that you gave, or a random one. */
  readonly id: string;
  /**
   * The post's sequence. For a duplicate, it is that of the earlier post. Null on an open mesh, which stores nothing.
   */
  readonly seq: number | null;
  /**
   * True if a post with the same id was stored within the last two hours. The new post was then not stored, even if its text
   * differs, and `seq` is that of the earlier post. The earlier post may be an attempt whose acknowledgement was lost. In a
   * cluster, or after a reconnect, that attempt may even have been made by this same call.
   */
  readonly duplicate: boolean;
  /** How the post will be delivered. */
  readonly delivery: DeliveryTier;
  /** Set for a direct post. `to` is the recipient's principal, or null if no daemon confirmed that the recipient exists. */
  readonly direct?: { readonly channel: string; readonly to: string | null };
  /**
   * How many `@name`s of the text were left out of the post's list of addressees, because the post would have been too
   * large. The post is not addressed to those agents.
   */
  readonly omittedNames?: number;
}

export interface PostingPorts extends Sender {
  readonly link: Pick<AgentConnection, 'renewFor' | 'isTimeoutFixed'>;
  readonly broker: GatedBroker;
  readonly secret: string;
  /**
   * How long to retry a post, with the same id, if the broker does not answer. It is 0 with a single server, where a post is
   * retried only after a reconnect.
   */
  readonly patienceMs: number;
  readonly tiers: Tiers;
  readonly outbox: Outbox;
  readonly ignored: Ignored;
  /** Open mode: the broker stores nothing and does not acknowledge posts. */
  readonly open: boolean;
}

export interface PostOptions extends Abortable {
  readonly ticket: Ticket;
  /** Set if the caller does not need `Posted.delivery`. The reads that determine it are then skipped, and it is `unknown`. */
  readonly skipsTier?: boolean | undefined;
}

/**
 * @throws Plane3Error `post.denied` if the agent may not post to the channel; `post.refused` with the broker's reason;
 *   `post.unanswered` if it is unknown whether the post was stored; the signal's reason if the call was aborted and the post is
 *   certain never to be stored.
 */
export function post(setting: PostingPorts, message: Message, options: PostOptions): Promise<Posted> {
  return setting.open ? broadcast(setting, message, options) : store(setting, message, options);
}

interface Encoded extends Fitted {
  readonly outgoing: Outgoing;
}

/** Encodes the post, without those of its found names that would take it beyond `maxBytes`. */
function encodeWithin(setting: PostingPorts, message: Message, maxBytes: number): Encoded {
  const outgoing = encode(setting, message);
  if (outgoing.data.length <= maxBytes) return { message, outgoing, omitted: 0 };
  const fitted = withNamesThatFit(message, maxBytes);
  return fitted.omitted === 0
    ? { message, outgoing, omitted: 0 }
    : { ...fitted, outgoing: encode(setting, fitted.message) };
}

function warnOfOmitted({ ignored }: PostingPorts, { omitted }: Fitted): Pick<Posted, 'omittedNames'> {
  if (omitted === 0) return {};
  ignored.tell('a post', 'those of the @names in its text for which it has no room');
  return { omittedNames: omitted };
}

export function encode({ space, principal, secret }: PostingPorts, message: Message): Outgoing {
  const subject = chatSubject(space, principal, message.channel);
  const data = new TextEncoder().encode(JSON.stringify(message));
  const key = duplicateKey(message);
  if (key === undefined) return { subject, data };
  // The broker compares ids across all senders. If another agent could guess this id and use it first, the broker would drop this
  // post as a duplicate. So the id is derived from a secret.
  const msgId = createHmac('sha256', secret).update(key).digest().toString('base64url', 0, MSG_ID_BYTES);
  return { subject, data, msgId };
}

/** Posts in open mode, where only current subscribers get a post. */
async function broadcast(setting: PostingPorts, message: Message, { ticket, signal }: PostOptions): Promise<Posted> {
  const { broker } = setting;
  const { id, channel } = message;
  const encoded = encodeWithin(setting, message, broker.maxPayload);
  const { subject, data } = encoded.outgoing;
  await new Promise<void>((pass) => ticket.usePlace(channel).leave(pass));
  signal?.throwIfAborted();
  const shut = broker.shut();
  if (shut !== undefined) throw new Plane3Error('post.unanswered', { id, channel, reason: shut.why });
  if (data.length > broker.maxPayload)
    throw new Plane3Error('post.refused', { channel, reason: `${data.length} bytes of ${broker.maxPayload}` });
  broker.connection.publish(subject, data);
  const traffic = trafficOf(broker.connection);
  const upload = { bytes: data.length };
  traffic?.began(upload);
  try {
    await broker.connection.flush();
  } catch (error) {
    throw new Plane3Error('post.unanswered', { id, channel, reason: whyOf(error) }, { cause: error });
  } finally {
    traffic?.ended(upload, { isLate: false });
  }
  return { id, seq: null, duplicate: false, delivery: 'live', ...warnOfOmitted(setting, encoded) };
}

async function store(setting: PostingPorts, message: Message, options: PostOptions): Promise<Posted> {
  const { ticket, signal, skipsTier } = options;
  const { link, broker, tiers, outbox, patienceMs } = setting;
  const { deadline } = ticket;
  const { id, channel } = message;
  const encoded = encodeWithin(setting, message, broker.maxPayload - carriedSize(new Uint8Array(), channel));
  const { subject, data } = encoded.outgoing;
  const renewing = link.renewFor('pub', subject);
  if (renewing !== undefined) await orAborted(renewing, signal);
  if (carriedSize(data, channel) > broker.maxPayload) await mustNeedNoCopy(setting, encoded.message, data);
  mustNotBeOffline(setting, message, ticket);

  const calledAt = performance.now();
  const mayRepeat = id !== '';
  let reading: Reading | undefined;
  let sent = encoded;
  const attempt = async (turn: Turn): Promise<EachOutcome> => {
    // Check before every attempt, since an abort or a lost connection can happen in the pause between two attempts.
    if (signal?.aborted || turn.isCutOff() || broker.shut() !== undefined) return NOT_SENT;
    if (!skipsTier) reading = tiers.of(channel, calledAt);
    sent = encoded;
    const outcome = await sendOnce(setting, sent.outgoing);
    if (!isTooLarge(outcome) || !mayRepeat || turn.isCutOff()) return outcome;
    // A store that is nearly full may still take the post without its found names.
    sent = encodeWithin(setting, message, 0);
    return sent.omitted > encoded.omitted ? sendOnce(setting, sent.outgoing) : outcome;
  };
  const mayTryAgain = (turn: Turn, { kind }: EachOutcome): boolean => {
    if (kind !== 'unanswered' || !turn.isPatient() || turn.isCutOff() || signal?.aborted) return false;
    return patienceMs > 0 || turn.isRecovering();
  };
  // If a server of a cluster hangs, the first attempt looks like a slow upload and is given extra time. Only `timeoutMs` of that
  // attempt counts against the time for retries, or none would be left to try another server.
  const send = (turn: Turn): Promise<EachOutcome> =>
    repeated(
      patienceMs || ELECTIONS_MS,
      () => attempt(turn),
      (outcome) => mayTryAgain(turn, outcome),
      broker.timeoutMs,
    );
  const bytes = subject.length + data.length + FRAME_BYTES;
  // A cancellation is sent first, so that it does not wait behind the burst of jobs that it is meant to stop.
  const isUrgent = markOf(message)?.cancelled !== undefined;
  const place = ticket.usePlace(channel);
  const outcome = await outbox.send({ channel, bytes, mayRepeat, deadline, isUrgent, send }, { place, signal });
  if (outcome.kind !== 'stored' && outcome.kind !== 'duplicate') throw errorOf(setting, message, outcome);

  const stored = { id, seq: outcome.seq, duplicate: outcome.kind === 'duplicate', ...warnOfOmitted(setting, sent) };
  if (skipsTier) return { ...stored, delivery: 'unknown' };
  reading ??= tiers.of(channel);
  const delivery = await reading.tier;
  tiers.offer(reading);
  return { ...stored, delivery };
}

/**
 * With a single server, fails a post at once if the connection was down at the call and still is, since the outage may be long.
 * In a cluster the post waits instead, because the client may soon connect to another server.
 */
export function mustNotBeOffline(setting: PostingPorts, message: Message, { wasOffline }: Ticket): void {
  const { patienceMs, broker } = setting;
  if (patienceMs === 0 && wasOffline && broker.shut() !== undefined) throw errorOf(setting, message, NOT_SENT);
}

/**
 * Called for a post that is too large to be copied to members. Throws unless the post needs no such copy, which is the case if
 * its channel is live and it is for nobody.
 */
async function mustNeedNoCopy({ broker, tiers }: PostingPorts, message: Message, data: Uint8Array): Promise<void> {
  const { id, channel } = message;
  const shut = broker.shut();
  if (shut !== undefined) throw new Plane3Error('post.unanswered', { id, channel, reason: shut.why });
  if (namesFor(message).length === 0 && (await tiers.of(channel).tier) === 'live') return;
  const envelope = carriedSize(data, channel) - data.length;
  const reason = `it has ${data.length} bytes, and max_payload leaves ${broker.maxPayload - envelope} for a durable post`;
  throw new Plane3Error('post.refused', { channel, reason });
}

function sendOnce({ broker, link, space, outbox }: PostingPorts, message: Outgoing): Promise<EachOutcome> {
  const { connection, timeoutMs } = broker;
  return publishOne({
    connection,
    message,
    timeoutMs,
    request: postRequest(broker, streams(space).chat, link.isTimeoutFixed ? undefined : outbox.order),
  });
}

function errorOf({ broker, principal }: PostingPorts, { id, channel }: Message, outcome: NotStored): Error {
  switch (outcome.kind) {
    case 'denied':
      return new Plane3Error('post.denied', { member: principal, channel, subject: outcome.subject });
    case 'unanswered': {
      const whyNotSent = broker.shut()?.why ?? 'it has not answered what was sent before';
      const reason = outcome.why === 'not-sent' ? whyNotSent : outcome.why;
      return new Plane3Error('post.unanswered', { id, channel, reason });
    }
    case 'refused':
      return new Plane3Error('post.refused', { channel, reason: outcome.message });
    case 'conflict':
      return new Plane3Error('post.refused', { channel, reason: 'another write came first' });
  }
}

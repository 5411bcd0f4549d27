/**
 * Publishes to streams, either as one atomic batch or as single messages that are pipelined. Batches are built by hand
 * because the client's own implementation drops message ids and expectations, and hides the broker's errors.
 *
 * A batch is stored completely or not at all. One duplicate id is enough to refuse all of it. The broker answers only
 * the first message (refused if too many batches are open) and the last. Sizes are checked before sending, because a
 * batch that stops half way stays open until it times out.
 */
import { type Msg, type MsgHdrs, type NatsConnection, nuid } from '@nats-io/nats-core';
import { z } from 'zod';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { inBatches } from '../../../domain/wire/batches.ts';
import { readJson } from '../../../domain/wire/message.ts';
import { bandwidthOf, bytesAtOnce } from '../connection/bandwidth.ts';
import { watchOf } from '../connection/connection-watch.ts';
import {
  CONFLICT_CODES,
  DUPLICATE_IN_BATCH,
  hasError,
  ID_IN_PROCESS,
  parseDriverError,
} from '../connection/driver-errors.ts';
import { request } from '../connection/request.ts';
import type { WriteWindow } from '../connection/write-window.ts';
import { asHeaders } from '../internals/raw-headers.ts';

/** The broker's limit for messages in one batch. */
export const BATCH_MAX = 1000;
/** Up to so many messages are cheaper one by one, at a sync each: an atomic batch costs a single server 6 to 12. */
export const FEW_MESSAGES = 7;
/** Up to so many messages that must keep their order go one by one. They are fewer, because each waits for the one before. */
export const MAX_SERIAL_WRITES = 4;
/** Broker error: the batch is incomplete, because one of its messages was refused on its own. */
const INCOMPLETE = 10176;
/** Broker error: the message exceeds a size limit. */
const TOO_LARGE = 10054;
/** Messages in flight at a time when they are published singly. */
const PIPELINE = 256;
const NOT_SENT = { kind: 'unanswered', why: 'not-sent' } as const;

export interface Outgoing {
  readonly subject: string;
  readonly data: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** The broker drops a second message with the same id within the stream's duplicate window. */
  readonly msgId?: string;
  /** Compare-and-set: stored only if this is the last sequence on the subject (0: the subject has no message). */
  readonly expectLastSubjectSeq?: number;
  /** Stored only if this is the stream's last sequence. In a batch, only the first message may have it. */
  readonly expectLastSeq?: number;
}

/** Why a message was not stored. After `unanswered` it may have been stored all the same. */
export type NotStored =
  /** Another write came first (error 10071 or 10164). */
  | { kind: 'conflict' }
  | { kind: 'refused'; code: number; message: string }
  | { kind: 'unanswered'; why: 'timeout' | 'no-responders' | 'disconnected' | 'in-process' | 'not-sent' }
  | { kind: 'denied'; subject: string; operation: 'publish' | 'subscription' };
export type BatchOutcome =
  /** Every message was stored; the first one has sequence `lastSeq - count + 1`. */
  | { kind: 'stored'; lastSeq: number; count: number }
  /** At least one id was already known, so nothing was stored. */
  | { kind: 'duplicate' }
  | NotStored;
export type EachOutcome = { kind: 'stored'; seq: number } | { kind: 'duplicate'; seq: number } | NotStored;

/**
 * Publishes 1 to 1000 messages to one stream as an atomic batch.
 * @throws Plane3Error `batch.size` for any other number of messages; nothing was sent then.
 */
export async function publishBatch(asked: {
  connection: NatsConnection;
  messages: readonly Outgoing[];
  timeoutMs: number;
}): Promise<BatchOutcome> {
  const { connection, messages, timeoutMs } = asked;
  const last = messages.at(-1);
  if (last === undefined || messages.length > BATCH_MAX) {
    throw new Plane3Error('batch.size', { count: messages.length, most: BATCH_MAX });
  }
  // The broker sets up a store for every batch, which takes milliseconds. A single message is atomic without it.
  if (messages.length === 1) {
    const ask = request.bind(undefined, connection);
    return batchOfOne(await publishOne({ connection, message: last, timeoutMs, request: ask }));
  }
  const id = nuid.next();
  const ready = messages.map((message, i) => {
    const head = headersOf(message);
    head.set('Nats-Batch-Id', id);
    head.set('Nats-Batch-Sequence', String(i + 1));
    return { ...message, head };
  });
  ready.at(-1)?.head.set('Nats-Batch-Commit', '1');
  const tooLarge = ready.map((message) => sizeRefusal(connection, message)).find((refusal) => refusal !== undefined);
  if (tooLarge !== undefined) return tooLarge;

  watchOf(connection);
  const ask = (message: Outgoing & { head: EncodedHeaders }) =>
    request(connection, message.subject, message.data, { headers: asHeaders(message.head), timeout: timeoutMs });
  try {
    // The broker also answers the first message. If it refuses to open a batch, the reason is in that answer.
    const opened = ready[0] === undefined ? undefined : outcomeOf(ask(ready[0]));
    for (const message of ready.slice(1, -1)) {
      connection.publish(message.subject, message.data, { headers: asHeaders(message.head) });
      bandwidthOf(connection)?.sent(message.data.length);
    }
    const commit = ready.at(-1);
    const committing = commit === undefined ? undefined : outcomeOf(ask(commit));
    // If the connection closes, this request fails without ever being awaited.
    opened?.catch(() => {});
    const committed = await committing;
    if (committed === undefined) throw new Error('a batch has a last message');
    if (committed.kind === 'refused' && committed.code === INCOMPLETE) {
      const first = await opened;
      if (first !== undefined && first.kind !== 'opened') return first;
      await connection.flush();
      const denied = watchOf(connection).takeDenial(new Set(messages.map(({ subject }) => subject)));
      if (denied !== undefined) return { kind: 'denied', subject: denied, operation: 'publish' };
    }
    return committed.kind === 'opened' ? { kind: 'unanswered', why: 'timeout' } : committed;
  } catch (error) {
    return failureOf(error);
  }
}

const batchOfOne = (outcome: EachOutcome): BatchOutcome => {
  if (outcome.kind === 'duplicate') return { kind: 'duplicate' };
  return outcome.kind === 'stored' ? { kind: 'stored', lastSeq: outcome.seq, count: 1 } : outcome;
};

/**
 * Publishes messages one by one, pipelined. The outcomes are in the order of the messages. Once some were not answered,
 * or nothing may be sent any more (`isShut`), the rest is not sent.
 */
export async function publishEach(asked: {
  connection: NatsConnection;
  messages: readonly Outgoing[];
  timeoutMs: number;
  isShut?: () => boolean;
  window?: WriteWindow;
}): Promise<EachOutcome[]> {
  const { connection, messages, timeoutMs, window, isShut = () => false } = asked;
  const ask = request.bind(undefined, connection);
  const outcomes: EachOutcome[] = [];
  const mostBytes = bytesAtOnce(connection, 'out');
  for (const part of inBatches(messages, PIPELINE, ({ data }) => data.length, { mostBytes })) {
    const isOver = outcomes.some(({ kind }) => kind === 'unanswered');
    const ofPart = part.map((): EachOutcome => NOT_SENT);
    const send = async (message: Outgoing, index: number): Promise<boolean> => {
      if (isOver || isShut()) return false;
      const outcome = await publishOne({ connection, message, timeoutMs, request: ask });
      ofPart[index] = outcome;
      return outcome.kind !== 'unanswered';
    };
    await (window?.sendAll(part, send) ?? Promise.all(part.map(send)));
    outcomes.push(...ofPart);
  }
  return outcomes;
}

export type Request = (
  subject: string,
  data: Uint8Array,
  options: { headers: MsgHdrs; timeout: number },
) => Promise<Msg>;

/** Publishes one message and waits for the broker's acknowledgement. */
export async function publishOne(asked: {
  connection: NatsConnection;
  message: Outgoing;
  timeoutMs: number;
  /** In place of the connection's own. */
  request?: Request;
}): Promise<EachOutcome> {
  const { connection, message, timeoutMs, request: send = connection.request.bind(connection) } = asked;
  const head = headersOf(message);
  const tooLarge = sizeRefusal(connection, { ...message, head });
  if (tooLarge !== undefined) return tooLarge;
  try {
    const reply = await send(message.subject, message.data, {
      headers: asHeaders(head),
      timeout: timeoutMs,
    });
    const ack = readAck(reply.data);
    if (ack === undefined) return { kind: 'refused', code: 0, message: 'the reply is no acknowledgement of a stream' };
    if ('error' in ack) return refusalOf(ack.error);
    return { kind: ack.duplicate === true ? 'duplicate' : 'stored', seq: ack.seq };
  } catch (error) {
    return failureOf(error);
  }
}

const errorSchema = z.object({ err_code: z.number(), description: z.string() });
const storedSchema = z.object({
  stream: z.string().min(1),
  seq: z.number(),
  duplicate: z.boolean().optional(),
  count: z.number().optional(),
});
const ackSchema = z.union([z.object({ error: errorSchema }), storedSchema]);

function readAck(data: Uint8Array): z.infer<typeof ackSchema> | undefined {
  const reply = readJson(data);
  // A schema that does not match costs more than one that does.
  const ack = (hasError(reply) ? ackSchema : storedSchema).safeParse(reply);
  return ack.success ? ack.data : undefined;
}

/** Reads a reply to a message of a batch. An empty one only confirms that the batch was opened. */
async function outcomeOf(reply: Promise<{ data: Uint8Array }>): Promise<BatchOutcome | { kind: 'opened' }> {
  try {
    const { data } = await reply;
    if (data.length === 0) return { kind: 'opened' };
    const ack = readAck(data);
    if (ack === undefined) return { kind: 'refused', code: 0, message: 'the reply is no acknowledgement of a stream' };
    if ('error' in ack) return ack.error.err_code === DUPLICATE_IN_BATCH ? { kind: 'duplicate' } : refusalOf(ack.error);
    return { kind: 'stored', lastSeq: ack.seq, count: ack.count ?? 1 };
  } catch (error) {
    return failureOf(error);
  }
}

function refusalOf({ err_code: code, description: message }: z.infer<typeof errorSchema>): NotStored {
  if (CONFLICT_CODES.includes(code)) return { kind: 'conflict' };
  // An earlier message with this id is still being replicated. It is not known yet whether it will be stored.
  if (code === ID_IN_PROCESS) return { kind: 'unanswered', why: 'in-process' };
  return { kind: 'refused', code, message };
}

/** Translates an error of the client into the outcome of a publish. Unexpected errors are rethrown. */
function failureOf(error: unknown): NotStored {
  const failure = parseDriverError(error);
  switch (failure.kind) {
    case 'denied':
      return failure;
    case 'refused':
      return CONFLICT_CODES.includes(failure.code) ? { kind: 'conflict' } : failure;
    case 'timeout':
    case 'no-responders':
    case 'disconnected':
      return { kind: 'unanswered', why: failure.kind };
    case 'expired':
    case 'unauthorized':
      return { kind: 'unanswered', why: 'disconnected' };
    case 'unexpected':
      throw error;
  }
}

/**
 * The headers of one message, already encoded. The client's own class validates and lower-cases every header name,
 * which takes longer than sending the message; our names are known to be valid.
 */
class EncodedHeaders {
  #lines = 'NATS/1.0\r\n';

  set(name: string, value: string): void {
    this.#lines += `${name}: ${value}\r\n`;
  }

  encode(): Uint8Array {
    return Buffer.from(`${this.#lines}\r\n`);
  }

  get size(): number {
    return Buffer.byteLength(this.#lines) + 2;
  }
}

/** A line break in a value would start another header, so such a message is a bug in the caller. */
const LINE_BREAK = /[\r\n]/;

function headersOf(message: Outgoing): EncodedHeaders {
  const head = new EncodedHeaders();
  for (const [name, value] of Object.entries(message.headers ?? {})) {
    if (LINE_BREAK.test(value)) throw new Error(`header ${name} has a line break`);
    head.set(name, value);
  }
  if (message.msgId !== undefined) {
    if (LINE_BREAK.test(message.msgId)) throw new Error('a message id has a line break');
    head.set('Nats-Msg-Id', message.msgId);
  }
  if (message.expectLastSubjectSeq !== undefined) {
    head.set('Nats-Expected-Last-Subject-Sequence', String(message.expectLastSubjectSeq));
  }
  if (message.expectLastSeq !== undefined) {
    head.set('Nats-Expected-Last-Sequence', String(message.expectLastSeq));
  }
  return head;
}

/**
 * Refuses a message whose headers and body exceed the payload limit. Checked before anything is sent, so that no batch
 * is left open at the broker.
 */
function sizeRefusal(connection: NatsConnection, message: Outgoing & { head: EncodedHeaders }): NotStored | undefined {
  const limit = connection.info?.max_payload ?? Number.POSITIVE_INFINITY;
  const bytes = message.data.length + message.head.size;
  return bytes <= limit
    ? undefined
    : {
        kind: 'refused',
        code: TOO_LARGE,
        message: `message on ${message.subject} is ${bytes} bytes, more than the limit of ${limit}`,
      };
}

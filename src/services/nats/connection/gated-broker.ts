/**
 * Sends messages to the broker, but only while a *gate* is open. The gate is a check that runs immediately before each
 * send; the daemon's gate includes the fence (`fence.ts`). Every publish, request and reply of the daemon's work goes
 * through here. A closed gate, a timeout and a lost connection all give the outcome `silent`, which means that there is
 * no answer from the broker.
 */
import { setImmediate } from 'node:timers';
import type { Msg, NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import type { Gate } from '../../fence.ts';
import type { Conflict, Denied, Refused, Silent, Stored } from '../../ports.ts';
import {
  type BatchOutcome,
  type EachOutcome,
  type NotStored,
  type Outgoing,
  publishBatch,
  publishEach,
} from '../streams/batch.ts';
import { isLeaderless } from '../streams/leaderless.ts';
import { askOfConsumer } from '../streams/missing-consumer.ts';
import { bandwidthOf } from './bandwidth.ts';
import { CONSUMER_NOT_FOUND, describeFailure, hasError, parseDriverError } from './driver-errors.ts';
import { request } from './request.ts';
import { RoundTrip } from './round-trip.ts';
import { WriteWindow } from './write-window.ts';

const errorSchema = z.looseObject({ error: z.looseObject({ err_code: z.number(), description: z.string() }) });

/**
 * The most bytes of replies that may be awaited from the broker at a time. The limit exists because the broker closes a
 * connection once 64 MiB wait to be sent on it.
 *
 * The broker's count can reach twice this limit. It counts all bytes of a socket write until that write ends, even
 * replies that have already arrived here and made room for new requests. So twice this limit, plus one pulled batch of
 * posts, must fit into 64 MiB.
 */
const IN_FLIGHT_BYTES = 22 * 1024 * 1024;
/** The most requests that `inTurn` runs at a time. More would only wait in the broker until they time out. */
const CONCURRENCY = 32;

type ApiOutcome<T> = { kind: 'reply'; value: T } | Refused | Denied | Silent;

export const lacksConsumer = (outcome: ApiOutcome<unknown>): boolean =>
  outcome.kind === 'refused' && outcome.code === String(CONSUMER_NOT_FOUND);

export class GatedBroker {
  #freeBytes = IN_FLIGHT_BYTES;
  readonly #turns: { readonly bytes: number; start(): void }[] = [];
  readonly #afterTurn: (() => void)[] = [];

  readonly connection: NatsConnection;
  readonly timeoutMs: number;
  readonly roundTrip: RoundTrip;
  readonly #bulk: WriteWindow;
  readonly #gate: Gate;

  readonly inboxPrefix: string;

  constructor(of: { connection: NatsConnection; gate: Gate; timeoutMs: number; inboxPrefix: string }) {
    const { connection, gate, timeoutMs, inboxPrefix } = of;
    this.connection = connection;
    this.inboxPrefix = inboxPrefix;
    this.roundTrip = new RoundTrip(connection);
    this.#bulk = new WriteWindow(this.roundTrip);
    this.#gate = gate;
    this.timeoutMs = timeoutMs;
  }

  /**
   * Returns the reason why nothing may be sent to the broker now, or undefined if sending is allowed. It asks the
   * *gate*, the check that was passed to the constructor, such as whether the daemon still holds its lease.
   */
  shut(): Silent | undefined {
    const why = this.#gate();
    return why === undefined ? undefined : { kind: 'silent', why };
  }

  get maxPayload(): number {
    return this.connection.info?.max_payload ?? 1_048_576;
  }

  /** Publishes without waiting for an answer. Returns whether the message was sent. */
  publish(subject: string, data?: Uint8Array | string): boolean {
    if (this.shut() !== undefined || this.connection.isClosed()) return false;
    this.connection.publish(subject, data);
    bandwidthOf(this.connection)?.sent(data?.length ?? 0);
    return true;
  }

  async batch(messages: readonly Outgoing[]): Promise<BatchOutcome | Silent> {
    return this.shut() ?? publishBatch({ connection: this.connection, messages, timeoutMs: this.timeoutMs });
  }

  /**
   * Publishes the messages one by one, not as an atomic batch, and returns an outcome for each.
   * @param isBulk Set it if there may be many messages. They are then sent only as fast as the broker stores them.
   */
  async each(messages: readonly Outgoing[], { isBulk = false } = {}): Promise<EachOutcome[] | Silent> {
    const { connection, timeoutMs } = this;
    const isShut = () => this.shut() !== undefined;
    return (
      this.shut() ?? publishEach({ connection, messages, timeoutMs, isShut, ...(isBulk && { window: this.#bulk }) })
    );
  }

  /**
   * Writes a row by compare-and-set, and returns `conflict` if another write came first, or `denied` for lack of
   * permission. If the broker refuses the write for any other reason, the row's state is unknown. The outcome is then
   * `silent`, as if the broker had not answered.
   */
  async guarded(
    message: Outgoing & { readonly expectLastSubjectSeq: number },
  ): Promise<Stored | Conflict | Denied | Silent> {
    const outcomes = await this.each([message]);
    if (!Array.isArray(outcomes)) return outcomes;
    const [outcome] = outcomes;
    if (outcome === undefined) return { kind: 'silent', why: 'no outcome' };
    if (outcome.kind === 'stored' || outcome.kind === 'duplicate') return { kind: 'stored', revision: outcome.seq };
    if (outcome.kind === 'conflict') return outcome;
    const why = notStored(outcome);
    return why.kind === 'refused' ? { kind: 'silent', why: why.code } : why;
  }

  /**
   * Runs the request `work`, but first waits until its reply and all other awaited replies together fit into
   * `IN_FLIGHT_BYTES`. Calls start in the order in which they were made, and waiting here does not count toward a
   * request's time limit.
   * @param answerBytes The largest size that the reply can have.
   */
  async inTurn<T>(work: () => Promise<T>, answerBytes = this.maxPayload): Promise<T> {
    const bytes = Math.min(IN_FLIGHT_BYTES, Math.max(answerBytes, IN_FLIGHT_BYTES / CONCURRENCY));
    if (this.#turns.length === 0 && bytes <= this.#freeBytes) this.#freeBytes -= bytes;
    else await new Promise<void>((start) => this.#turns.push({ bytes, start }));
    try {
      return await work();
    } finally {
      this.#freeBytes += bytes;
      for (let next = this.#turns[0]; next !== undefined && next.bytes <= this.#freeBytes; next = this.#turns[0]) {
        this.#turns.shift();
        this.#freeBytes -= next.bytes;
        next.start();
      }
    }
  }

  /**
   * Calls `send` later, like `setImmediate`. All callbacks from one turn of the event loop run together, so that their
   * requests go out in one socket write.
   */
  afterTurn(send: () => void): void {
    this.#afterTurn.push(send);
    if (this.#afterTurn.length > 1) return;
    setImmediate(() => {
      for (const each of this.#afterTurn.splice(0)) each();
    });
  }

  /** Sends a request and waits for the reply. */
  async request(subject: string, body?: object): Promise<{ kind: 'reply'; message: Msg } | Refused | Denied | Silent> {
    const shut = this.shut();
    if (shut !== undefined) return shut;
    try {
      const data = body === undefined ? undefined : JSON.stringify(body);
      const sentAt = performance.now();
      const message = await request(this.connection, subject, data, { timeout: this.timeoutMs });
      this.roundTrip.answered(performance.now() - sentAt);
      return { kind: 'reply', message };
    } catch (error) {
      return failureOf(error);
    }
  }

  /**
   * Sends a request to the JetStream API, and parses the reply with `schema`. A cluster node that knows no leader may
   * report outdated information about a stream or consumer. Such a reply counts as no answer, and gives the outcome
   * `silent`.
   */
  api<T>(subject: string, body: object, schema: z.ZodType<T>): Promise<ApiOutcome<T>> {
    const ask = (): Promise<ApiOutcome<T>> => this.#api(subject, body, schema);
    return subject.startsWith('CONSUMER.INFO.') ? askOfConsumer(this.connection, ask, lacksConsumer) : ask();
  }

  async #api<T>(subject: string, body: object, schema: z.ZodType<T>): Promise<ApiOutcome<T>> {
    const reply = await this.inTurn(() => this.request(`$JS.API.${subject}`, body));
    if (reply.kind !== 'reply') return reply;
    const json = readJson(reply.message.data);
    const refused = hasError(json) ? shaped(errorSchema, json) : undefined;
    if (refused !== undefined) {
      return { kind: 'refused', code: String(refused.error.err_code), message: refused.error.description };
    }
    if (subject.includes('.INFO.') && isLeaderless(json)) return { kind: 'silent', why: 'no leader' };
    const value = shaped(schema, json);
    return value === undefined
      ? { kind: 'refused', code: 'unreadable', message: `the reply to ${subject} has another shape` }
      : { kind: 'reply', value };
  }
}

/**
 * Translates an error of the NATS client into an outcome: `refused` by JetStream, `denied` for lack of permission, or
 * `silent` if there is no answer. Unexpected errors are rethrown.
 */
export function failureOf(error: unknown): Refused | Denied | Silent {
  const failure = parseDriverError(error);
  switch (failure.kind) {
    case 'denied':
      return failure;
    case 'refused':
      return { kind: 'refused', code: String(failure.code), message: failure.message };
    case 'unexpected':
      throw error;
    default:
      return { kind: 'silent', why: failure.kind };
  }
}

/**
 * Translates the result of a publish that was not stored into an outcome: `refused` by JetStream, `denied` for lack of
 * permission, or `silent` if there is no answer.
 */
export function notStored(outcome: NotStored): Refused | Denied | Silent {
  switch (outcome.kind) {
    case 'denied':
      return outcome;
    case 'unanswered':
      return { kind: 'silent', why: outcome.why };
    case 'refused':
      return { kind: 'refused', code: String(outcome.code), message: outcome.message };
    case 'conflict':
      return { kind: 'refused', code: 'conflict', message: 'another write came first' };
  }
}

/** Returns the reason, in words for a person, why a request was refused or not answered. */
export const describeOutcome = (outcome: Refused | Silent): string =>
  outcome.kind === 'silent' ? outcome.why : outcome.message;

/**
 * Turns a refusal or a denial by the broker into the outcome `silent` (no answer), for callers that treat all three
 * alike.
 */
export const silence = (outcome: Refused | Denied | Silent): Silent =>
  outcome.kind === 'silent' ? outcome : { kind: 'silent', why: describeFailure(outcome) };

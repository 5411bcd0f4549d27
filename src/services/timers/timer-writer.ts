/**
 * Arms timers. It pulls timer requests, stores each one by compare-and-set as a schedule of the broker, and
 * acknowledges it. The broker fires the timers. This runs on a connection of its own and ends with it; the
 * timer writer's machine then starts it again.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Msg, NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import {
  judgeTimer,
  planTimer,
  readTimer,
  scheduleOf,
  type Timer,
  type TimerName,
  timerBody,
  timerSubject,
} from '../../domain/timers/timers.ts';
import { streams, timerConsumer } from '../../domain/wire/subjects.ts';
import type { Gate } from '../fence.ts';
import { connectOnce, type Dial } from '../nats/connection/connect.ts';
import { whyOf } from '../nats/connection/driver-errors.ts';
import { describeOutcome, GatedBroker } from '../nats/connection/gated-broker.ts';
import { ackDenial } from '../nats/streams/acks.ts';
import type { EachOutcome, Outgoing } from '../nats/streams/batch.ts';
import { type PullEnd, startPull } from '../nats/streams/pull.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import type { Journal, Stoppable } from '../ports.ts';
import type { Tally } from '../tally.ts';
import { Beat } from './beat.ts';

export interface TimerWriterOptions {
  readonly space: string;
  /** Called at every start. @throws if there is no credential to connect with. */
  dial(): Dial;
  readonly gate: Gate;
  readonly timeoutMs: number;
  readonly journal: Journal;
  readonly tally: Tally;
}
export type TimerEvent = { type: 'writer.running' } | { type: 'writer.lost'; why: string };

/** Requests in one batch. */
const BATCH = 256;
/** How long a pull waits for a request. */
const WAIT_MS = 5_000;
/** How often a closed gate is checked again. */
const GATE_POLL_MS = 250;
/** Attempts to arm a timer if other writes keep coming first. */
const ATTEMPTS = 5;
/** How long a connection may take to send its last messages before it is closed. */
const FLUSH_TIMEOUT_MS = 500;
/** Error codes for a schedule or target that the broker cannot use. The request itself is at fault. */
const UNUSABLE: readonly number[] = [10189, 10190];

/** Ends this run. The machine starts the next one. */
class Lost extends Error {}

export function writeTimers(asked: TimerWriterOptions, tell: (news: TimerEvent) => void): Stoppable {
  const stopping = new AbortController();
  const work = new TimerWork(asked, stopping.signal);
  work
    .run(() => tell({ type: 'writer.running' }))
    .catch((error: unknown) => {
      if (!stopping.signal.aborted) tell({ type: 'writer.lost', why: whyOf(error) });
    });
  return {
    stop: async () => {
      stopping.abort();
      await work.close();
    },
  };
}

interface Request {
  readonly message: Msg;
  readonly name: TimerName;
  readonly timer: Timer;
}
type Settlement = '+ACK' | '+TERM' | '-NAK';

class TimerWork {
  readonly #asked: TimerWriterOptions;
  readonly #stopped: AbortSignal;
  readonly #inFlight = new Set<Msg>();
  #connection: NatsConnection | undefined;

  constructor(asked: TimerWriterOptions, stopped: AbortSignal) {
    this.#asked = asked;
    this.#stopped = stopped;
  }

  async run(running: () => void): Promise<void> {
    const dial = this.#asked.dial();
    const connection = await connectOnce({ ...dial, name: `${dial.name}-timers` });
    this.#connection = connection;
    try {
      const broker = new GatedBroker({
        connection,
        gate: this.#asked.gate,
        timeoutMs: this.#asked.timeoutMs,
        inboxPrefix: dial.credential === undefined ? '_INBOX' : inboxPrefix(dial.credential.publicKey),
      });
      const over = connection.closed().then((error) => {
        throw new Lost(error === undefined ? 'the connection was closed' : whyOf(error));
      });
      await Promise.race([over, this.#pump(broker, running)]);
    } finally {
      await this.close();
    }
  }

  async #pump(broker: GatedBroker, running: () => void): Promise<never> {
    const { space } = this.#asked;
    const beat = new Beat(broker, space);
    let told = false;
    for (;;) {
      this.#stopped.throwIfAborted();
      if (broker.shut() !== undefined) {
        await pause(GATE_POLL_MS, undefined, { signal: this.#stopped });
        continue;
      }
      const denied = told ? undefined : await ackDenial(broker, streams(space).timerRequests, timerConsumer(space));
      if (denied !== undefined) throw new Lost(`publish on ${denied.subject} was denied`);
      const taken = await this.#take(broker, told ? { batch: 1, waitMs: WAIT_MS } : { batch: BATCH, waitMs: 0 });
      if (!told) running();
      told = true;
      const more = taken.length === 0 ? [] : await this.#take(broker, { batch: BATCH - 1, waitMs: 0 });
      await beat.keep({ isAsked: taken.length > 0 });
      await this.#settleAll(broker, [...taken, ...more]);
    }
  }

  async #take(broker: GatedBroker, of: { batch: number; waitMs: number }): Promise<Msg[]> {
    const { space } = this.#asked;
    const messages: Msg[] = [];
    const end = await new Promise<PullEnd>((resolve) => {
      startPull({
        broker,
        stream: streams(space).timerRequests,
        durable: timerConsumer(space),
        ...of,
        message: (message) => {
          this.#inFlight.add(message);
          messages.push(message);
        },
        end: resolve,
      });
    });
    if (end === 'gone') throw new Lost(`the consumer ${timerConsumer(space)} is gone`);
    if (end === 'lost') throw new Lost('the pull was lost');
    return messages;
  }

  async #settleAll(broker: GatedBroker, messages: readonly Msg[]): Promise<void> {
    const { space } = this.#asked;
    let open: Request[] = [];
    for (const message of messages) {
      const headers = message.headers?.keys() ?? [];
      const judged = judgeTimer({ space, subject: message.subject, headers, data: message.data });
      if (judged.kind === 'refused') this.#refuse(broker, message, judged.reason);
      else open.push({ message, name: judged.name, timer: judged.timer });
    }
    for (let attempt = 1; open.length > 0 && attempt <= ATTEMPTS; attempt++) open = await this.#arm(broker, open);
    for (const { message } of open) this.#settle(broker, message, '-NAK');
  }

  /**
   * Arms the timers of these requests. Returns the requests to try again: those where another write came first, and
   * further requests for the same timer, in their order.
   */
  async #arm(broker: GatedBroker, requests: readonly Request[]): Promise<Request[]> {
    const { space } = this.#asked;
    const later: Request[] = [];
    const now = new Map<string, Request>();
    for (const request of requests) {
      const subject = timerSubject(space, request.name, 'armed');
      if (now.has(subject)) later.push(request);
      else now.set(subject, request);
    }
    const store = new StreamStore(broker, streams(space).timers);
    const planned = await Promise.all([...now.values()].map((request) => this.#plan(store, request)));
    const outgoing: { request: Request; message: Outgoing }[] = [];
    for (const { request, plan } of planned) {
      if (plan.kind === 'refused') this.#refuse(broker, request.message, plan.reason);
      else if (plan.kind === 'arm') outgoing.push({ request, message: this.#armed(request, plan.expect) });
      else {
        this.#asked.tally.add('timers.settled', plan.why);
        this.#settle(broker, request.message, '+ACK');
      }
    }
    const outcomes = await this.#store(
      broker,
      outgoing.map(({ message }) => message),
    );
    const beaten = outgoing.filter(({ request }, n) => !this.#isOver(broker, request, outcomes[n]));
    return [...beaten.map(({ request }) => request), ...later];
  }

  /** Stores them in one batch, which costs little more than a single message. If it is refused, stores them singly. */
  async #store(broker: GatedBroker, messages: readonly Outgoing[]): Promise<EachOutcome[]> {
    if (messages.length > 1) {
      const whole = await broker.batch(messages);
      if (whole.kind === 'stored') return messages.map(() => ({ kind: 'stored', seq: whole.lastSeq }));
      if (whole.kind === 'silent') throw new Lost(whole.why);
    }
    const each = await broker.each(messages, { isBulk: true });
    if ('kind' in each) throw new Lost(each.why);
    return each;
  }

  #armed({ name, timer }: Request, expect: number): Outgoing {
    const { space } = this.#asked;
    return {
      subject: timerSubject(space, name, 'armed'),
      data: timerBody(timer),
      headers: { 'Nats-Schedule': scheduleOf(timer), 'Nats-Schedule-Target': timerSubject(space, name, 'fire') },
      expectLastSubjectSeq: expect,
    };
  }

  /** Settles the request. False if another write came first and it must be tried again. */
  #isOver(broker: GatedBroker, { message }: Request, outcome: EachOutcome | undefined): boolean {
    switch (outcome?.kind) {
      case 'stored':
        this.#asked.tally.add('timers.armed');
        this.#settle(broker, message, '+ACK');
        return true;
      case 'conflict':
        return false;
      case 'refused':
        if (!UNUSABLE.includes(outcome.code)) throw new Lost(`the broker does not arm: ${outcome.message}`);
        this.#refuse(broker, message, outcome.message);
        return true;
      case 'denied':
        throw new Lost(`${outcome.operation} on ${outcome.subject} was denied`);
      default:
        throw new Lost(outcome?.kind === 'unanswered' ? outcome.why : 'an arming was not answered');
    }
  }

  async #plan(store: StreamStore, request: Request) {
    const { space } = this.#asked;
    const last = async (verb: 'armed' | 'fire') => {
      const read = await store.last(timerSubject(space, request.name, verb));
      if (read.kind === 'found') return { seq: read.message.seq, timer: readTimer(read.message.data) };
      if (read.kind === 'absent') return undefined;
      throw new Lost(
        read.kind === 'denied' ? `${read.operation} on ${read.subject} was denied` : describeOutcome(read),
      );
    };
    // In this order, a timer that fires after the first read is seen by the second. Each read is one request per batch.
    const armed = await last('armed');
    const fired = (await last('fire'))?.timer;
    return { request, plan: planTimer(request.timer, { armed, fired }) };
  }

  #refuse(broker: GatedBroker, message: Msg, reason: string): void {
    this.#asked.tally.add('timers.refused');
    this.#asked.journal.tell('timer.refused', { subject: message.subject, reason });
    this.#settle(broker, message, '+TERM');
  }

  #settle(broker: GatedBroker, message: Msg, how: Settlement): void {
    if (message.reply !== undefined && broker.publish(message.reply, how)) this.#inFlight.delete(message);
  }

  /** Returns unfinished requests to the broker, so that the next writer gets them at once. */
  async close(): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined || connection.isClosed()) return;
    for (const { reply } of this.#inFlight) if (reply !== undefined) connection.publish(reply, '-NAK');
    this.#inFlight.clear();
    await Promise.race([connection.flush().catch(() => {}), pause(FLUSH_TIMEOUT_MS, undefined, { ref: false })]);
    await connection.close();
  }
}

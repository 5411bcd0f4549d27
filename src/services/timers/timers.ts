/** Lets a client request timers, check one, and list them all. */
import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import {
  beatSubject,
  readTimer,
  readTimerSubject,
  type Timer,
  type TimerName,
  type TimerStanding,
  timerBody,
  timerSubject,
  timerSubjects,
} from '../../domain/timers/timers.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { describeFailure } from '../nats/connection/driver-errors.ts';
import { GatedBroker, notStored } from '../nats/connection/gated-broker.ts';
import { publishOne } from '../nats/streams/batch.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import type { Denied, Refused, Silent } from '../ports.ts';

export interface TimerConnection {
  readonly connection: NatsConnection;
  readonly inboxPrefix: string;
  readonly space: string;
  readonly timeoutMs?: number;
}
const PAGE = 500;

export class Timers {
  readonly #broker: GatedBroker;
  readonly #space: string;

  constructor({ connection, inboxPrefix, space, timeoutMs = 5_000 }: TimerConnection) {
    this.#broker = new GatedBroker({ connection, inboxPrefix, gate: () => undefined, timeoutMs });
    this.#space = space;
  }

  /** The time by which the broker fires timers; ours if it does not tell. */
  async now(): Promise<number> {
    const info = await new StreamStore(this.#broker, streams(this.#space).timers).info();
    return info.kind === 'reply' ? info.value.ts : Date.now();
  }

  /** Milliseconds since the broker fired its recurring schedule; undefined if it has none, or does not tell. */
  async sinceLastBeat(): Promise<number | undefined> {
    const store = new StreamStore(this.#broker, streams(this.#space).timers);
    const [info, beat] = await Promise.all([store.info(), store.last(beatSubject(this.#space, 'last'))]);
    return info.kind === 'reply' && beat.kind === 'found' ? info.value.ts - beat.message.storedAt : undefined;
  }

  /** Requests a timer. `asked`: the request is stored, but the timer is not armed yet. */
  async ask(name: TimerName, timer: Timer): Promise<{ kind: 'asked'; seq: number } | Refused | Denied | Silent> {
    const message = { subject: timerSubject(this.#space, name, 'schedule'), data: timerBody(timer) };
    const { connection, timeoutMs } = this.#broker;
    const outcome = await publishOne({ connection, message, timeoutMs });
    return outcome.kind === 'stored' || outcome.kind === 'duplicate'
      ? { kind: 'asked', seq: outcome.seq }
      : notStored(outcome);
  }

  /**
   * The last request for this timer that waits for a daemon.
   * @throws Plane3Error `timer.ask` if that cannot be read.
   */
  async waitingRequest(name: TimerName): Promise<Timer | undefined> {
    const store = new StreamStore(this.#broker, streams(this.#space).timerRequests);
    const read = await store.last(timerSubject(this.#space, name, 'schedule'));
    if (read.kind === 'found') return readTimer(read.message.data);
    if (read.kind === 'absent') return undefined;
    throw new Plane3Error('timer.ask', { timerId: name.timerId, reason: describeFailure(read) });
  }

  /** Reads in the order in which a timer passes through the streams, so that it is not missed between them. */
  async standingOf(name: TimerName): Promise<({ kind: 'read' } & TimerStanding) | Refused | Denied | Silent> {
    const { timers, timerRequests } = streams(this.#space);
    const asked = timerSubject(this.#space, name, 'schedule');
    const requests = await new StreamStore(this.#broker, timerRequests).subjects(asked);
    if (requests.kind !== 'read') return requests;
    const store = new StreamStore(this.#broker, timers);
    const found: (Timer | undefined)[] = [];
    for (const verb of ['armed', 'fire'] as const) {
      const read = await store.last(timerSubject(this.#space, name, verb));
      if (read.kind !== 'found' && read.kind !== 'absent') return read;
      found.push(read.kind === 'found' ? readTimer(read.message.data) : undefined);
    }
    return { kind: 'read', isRequested: requests.subjects.size > 0, armed: found[0], fired: found[1] };
  }

  /** All timers that are armed or have fired. `waiting`: the number of requests that nobody has processed yet. */
  async list(): Promise<
    | {
        kind: 'read';
        timers: { name: TimerName; state: 'armed' | 'fired'; timer: Timer | undefined }[];
        waiting: number;
      }
    | Refused
    | Denied
    | Silent
  > {
    const store = new StreamStore(this.#broker, streams(this.#space).timers);
    const timers: { name: TimerName; state: 'armed' | 'fired'; timer: Timer | undefined }[] = [];
    for (let after = 0; ;) {
      const page = await store.page({ filter: timerSubjects(this.#space, '*'), after, limit: PAGE });
      if (page.kind !== 'read') return page;
      for (const { subject, data } of page.messages) {
        const read = readTimerSubject(this.#space, subject);
        if (read === undefined || read.verb === 'schedule') continue;
        timers.push({ name: read.name, state: read.verb === 'armed' ? 'armed' : 'fired', timer: readTimer(data) });
      }
      after = page.messages.at(-1)?.seq ?? after;
      if (page.pending === 0 || page.messages.length === 0) break;
    }
    const requests = await new StreamStore(this.#broker, streams(this.#space).timerRequests).info();
    if (requests.kind !== 'reply') return requests;
    return { kind: 'read', timers, waiting: requests.value.state.messages };
  }
}

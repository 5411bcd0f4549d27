/**
 * The time limit for an answer. Where the connection's traffic is watched, as an agent's is, the time that request and answer
 * spend on a slow line does not count. A ping at half time finds out when the request has arrived, and the second half
 * begins then. A ping at its end arrives behind the answer, if there is one. An answer in the first half costs no ping.
 *
 * On the daemon's connection, the limit is extended only if the line was seen to be congested meanwhile.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import type { PlaceInOrder } from './answer-order.ts';
import { bandwidthOf } from './bandwidth.ts';
import { type Traffic, trafficOf, type Upload } from './traffic.ts';

export class TimeLimit {
  readonly #connection: NatsConnection;
  readonly #traffic: Traffic | undefined;
  readonly #upload: Upload;
  readonly #ms: number;
  readonly #place: PlaceInOrder | undefined;
  readonly #late: () => void;
  /** Undefined once the wait is over. */
  #timer: NodeJS.Timeout | undefined;
  /** Whether the timer of the first half is running. Refreshing it is cheaper than making a new one. */
  #isEarly = false;

  /** @param limit `bytes`: the size of the request. */
  constructor(
    connection: NatsConnection,
    limit: { ms: number; bytes?: number | undefined; place?: PlaceInOrder | undefined },
    late: () => void,
  ) {
    this.#connection = connection;
    this.#traffic = trafficOf(connection);
    this.#upload = { bytes: limit.bytes ?? 0 };
    this.#ms = limit.ms;
    this.#place = limit.place;
    this.#late = late;
    this.#traffic?.began(this.#upload);
    this.restart();
  }

  restart(): void {
    if (this.#isEarly) {
      this.#timer?.refresh();
      return;
    }
    clearTimeout(this.#timer);
    this.#isEarly = true;
    if (this.#traffic === undefined) this.#timer = setTimeout(() => this.#outwaitCongestion(), this.#ms);
    else this.#waitHalf(this.#traffic, 'first');
  }

  /** The answer has come, or is no longer awaited. */
  clear(): void {
    if (this.#timer !== undefined) this.#end({ isLate: false });
  }

  /** The first ping arrives behind the request. The broker then gets its time, and the second arrives behind the answer. */
  #outwaitCongestion(ping: 'first' | 'second' = 'first'): void {
    const congestedAt = bandwidthOf(this.#connection)?.congestedAt ?? Number.NEGATIVE_INFINITY;
    if (performance.now() - congestedAt > this.#ms) {
      this.#late();
      return;
    }
    const timer = this.#timer;
    this.#isEarly = false;
    void Promise.allSettled([this.#connection.flush()]).then(([{ status }]) => {
      if (this.#timer !== timer) return;
      if (status === 'rejected' || ping === 'second') this.#late();
      else this.#timer = setTimeout(() => this.#outwaitCongestion('second'), this.#ms);
    });
  }

  #waitHalf(traffic: Traffic, half: 'first' | 'second', waitMs = this.#ms / 2): void {
    const timer = setTimeout(async () => {
      this.#isEarly = false;
      const outcome = await traffic.ping(this.#ms / 2, this.#ms);
      if (this.#timer !== timer) return;
      if (outcome === 'stalled') traffic.doubt();
      const leftMs = this.#place === undefined ? 0 : this.#place.advancedAt() + this.#ms - performance.now();
      if (half === 'first' && outcome !== 'stalled') {
        this.#waitHalf(traffic, 'second');
      } else if (leftMs > 0 && outcome === 'answered') {
        this.#waitHalf(traffic, 'second', leftMs);
      } else {
        this.#end({ isLate: true });
        this.#late();
      }
    }, waitMs);
    this.#timer = timer;
  }

  #end(how: { isLate: boolean }): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#isEarly = false;
    this.#traffic?.ended(this.#upload, how);
  }
}

/**
 * Decides when a request has timed out. Time that the request and its answer spend on a slow network should not count,
 * so pings are used: a pong shows that everything sent before it, in both directions, has arrived.
 *
 * - On a connection that `traffic.ts` watches, such as an agent's, the time limit has two halves. After the first half,
 *   a ping is sent. Its pong shows that the request has reached the broker, and only then does the second half begin.
 *   After that half, another ping is sent, and the request times out if the pong arrives before the answer. It waits
 *   longer if the broker is still answering earlier requests (`answer-order.ts`). It also times out if either ping gets
 *   no pong in time. A request that is answered in the first half needs no ping.
 * - On the daemon's connection, the limit is extended only if `bandwidth.ts` has seen congestion during the wait.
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
  /** The current timer. It is undefined once the wait is over. */
  #timer: NodeJS.Timeout | undefined;
  /**
   * Whether the timer that `restart` has set is still running. If so, the next `restart` only refreshes that timer,
   * which is cheaper than making a new one.
   */
  #isEarly = false;

  /**
   * Starts the time limit. `late` is called if it expires.
   * @param limit `ms` is the length of the limit, and `bytes` the size of the request.
   */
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

  /** Cancels the time limit, because the answer has come or is no longer awaited. */
  clear(): void {
    if (this.#timer !== undefined) this.#end({ isLate: false });
  }

  /**
   * Times the request out, unless the connection was congested during the wait. In that case the request may not have
   * reached the broker yet, so a ping is sent behind it, and the full time limit starts again at the pong. If the
   * connection was congested during that time too, the answer may still be on its way. A second ping is then sent, and
   * the request times out at its pong.
   */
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

/**
 * Estimates the bandwidth of the daemon's connection, in bytes per second in each direction. The estimate limits the
 * size of the daemon's pulls, page reads and write batches, because all other traffic waits behind them, even the
 * renewal of the lease.
 *
 * Incoming bytes are counted at the socket. Outgoing bytes disappear into buffers, so pings are sent between them: a
 * pong shows that the bytes before its ping have arrived. Bytes that arrive in either direction show that the
 * connection is alive. After `PONG_GRACE_MS` without a pong, only replies to the daemon's requests do.
 *
 * A large request gets no extra time merely for its size, because the daemon would then be slow to notice a frozen
 * broker. (An agent's connection does allow such extra time: see `traffic.ts`.)
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { KIB, MIB } from '../../../domain/sizes.ts';
import { BATCH_BYTES } from '../../../domain/wire/batches.ts';
import { hearAllMessages } from '../internals/all-messages.ts';
import { forgetOpenPings } from '../internals/open-pings.ts';
import { socketOf } from '../internals/socket.ts';
import { watchOf } from './connection-watch.ts';

const SECOND_MS = 1_000;
/**
 * The initial and lowest estimate of the bandwidth, in bytes per second. The estimate limits the size of a batch, and
 * even this value allows a full batch of short posts.
 */
const LEAST_BYTES = MIB;
/**
 * The unit in which traffic is measured, in bytes. Each time that this much has been received within one second, or has
 * been sent and confirmed by a pong, the bandwidth estimate is updated. That also counts as a sign that the connection
 * is alive. Smaller amounts are ignored, because they cross too quickly to hold up the broker's reply to a request.
 */
const STRIDE_BYTES = 128 * KIB;
/**
 * How long a ping may go unanswered while incoming bytes still count as a sign that the connection is alive. The time
 * is limited, because incoming bytes do not prove that outgoing ones still reach the broker.
 */
const PONG_GRACE_MS = 20_000;
/** Matches the subjects of messages that the daemon has asked for: replies, and the posts that it pulls from CHAT. */
const ANSWER_SUBJECT = /^(_INBOX|cotal\.[^.]+\.chat\.)/;

/**
 * Returns the new bandwidth estimate, in bytes per second: the old estimate `bound`, or the speed of `bytes` in
 * `tookMs` if that is higher. Buffers make a short burst look too fast, so the speed is capped at eight times `bytes`
 * per second. The result is at most `BATCH_BYTES`.
 */
function raised(bound: number, bytes: number, tookMs: number): number {
  const perSecond = Math.floor(bytes * Math.min(SECOND_MS / tookMs, LEAST_BYTES / STRIDE_BYTES));
  return Math.min(BATCH_BYTES, Math.max(bound, perSecond));
}

const measured = new WeakMap<NatsConnection, Bandwidth>();

export const measureBandwidth = (connection: NatsConnection): void =>
  void measured.set(connection, new Bandwidth(connection));

export const bandwidthOf = (connection: NatsConnection): Bandwidth | undefined => measured.get(connection);

/**
 * Returns how many bytes of posts to receive or send at once: as many as the connection is estimated to carry in one
 * second, or `BATCH_BYTES` if its bandwidth is not measured.
 */
export const bytesAtOnce = (connection: NatsConnection, direction: 'in' | 'out'): number =>
  bandwidthOf(connection)?.bounds[direction] ?? BATCH_BYTES;

class Bandwidth {
  bounds = { in: LEAST_BYTES, out: LEAST_BYTES };
  /**
   * When the connection was last seen congested: data was moving, but a ping had been waiting behind it for more than a
   * second.
   */
  congestedAt: number = Number.NEGATIVE_INFINITY;
  readonly #connection: NatsConnection;
  /** The unanswered pings, oldest first, each with the bytes that were sent since the one before it. */
  readonly #pings = new Set<{ sentAt: number; bytes: number }>();
  #sentSincePing = 0;
  #pongAt: number = Number.NEGATIVE_INFINITY;
  /** The bytes that were received in the current one-second interval. */
  #received = { since: 0, bytes: 0, nextStride: STRIDE_BYTES };

  constructor(connection: NatsConnection) {
    this.#connection = connection;
    this.#listen();
    watchOf(connection).hear({ reconnected: () => this.#listen() });
    // While a ping has gone unanswered for longer than `PONG_GRACE_MS`, replies to the daemon's requests still count as
    // a sign that the connection is alive. After a sudden slowdown, the pong may simply be queued behind them. A reply
    // proves that its request has reached the broker. A heartbeat does not, because the broker sends heartbeats
    // unasked. Heartbeats have no payload, so messages without one are ignored here.
    hearAllMessages(connection, ({ subject, size, hdr }) => {
      if (!this.#isPongOverdue() || size <= Math.max(hdr, 0)) return;
      if (ANSWER_SUBJECT.test(Buffer.from(subject).toString())) forgetOpenPings(connection);
    });
  }

  /**
   * Counts outgoing bytes, and sends a ping after every `STRIDE_BYTES`. Call it after each publish that may carry a
   * post.
   */
  sent(bytes: number): void {
    this.#sentSincePing += bytes;
    if (this.#sentSincePing >= STRIDE_BYTES) void this.#ping();
  }

  #listen(): void {
    this.bounds = { in: LEAST_BYTES, out: LEAST_BYTES };
    socketOf(this.#connection)?.off('data', this.#hear).on('data', this.#hear);
  }

  readonly #hear = (chunk: Buffer): void => {
    const now = performance.now();
    if (now - this.#received.since > SECOND_MS) this.#received = { since: now, bytes: 0, nextStride: STRIDE_BYTES };
    const received = this.#received;
    received.bytes += chunk.length;
    if (received.bytes < received.nextStride) return;
    received.nextStride += STRIDE_BYTES;
    this.#progressed();
    this.bounds.in = raised(this.bounds.in, received.bytes, now - received.since);
    if (this.#pings.size === 0) void this.#ping();
  };

  async #ping(): Promise<void> {
    const ping = { sentAt: performance.now(), bytes: this.#sentSincePing };
    this.#sentSincePing = 0;
    this.#pings.add(ping);
    const ahead = [...this.#pings].reduce((sum, { bytes }) => sum + bytes, 0);
    try {
      await this.#connection.flush();
      this.#pongAt = performance.now();
      this.#progressed();
      this.bounds.out = raised(this.bounds.out, ahead, performance.now() - ping.sentAt);
    } catch {
      // The connection was lost. The bandwidth is measured anew after the reconnect.
    } finally {
      this.#pings.delete(ping);
    }
  }

  #isPongOverdue(): boolean {
    const [oldest] = this.#pings;
    return oldest !== undefined && performance.now() - Math.max(oldest.sentAt, this.#pongAt) > PONG_GRACE_MS;
  }

  /**
   * Records that data has crossed the connection, which shows that it is alive. The NATS client drops a connection
   * after too many unanswered pings, so its count of them is reset, unless a ping has gone unanswered for longer than
   * `PONG_GRACE_MS`.
   *
   * If a ping has been waiting for more than a second, the connection is congested. The estimates of the incoming and
   * the outgoing bandwidth then both fall back to their minimum, `LEAST_BYTES`.
   */
  #progressed(): void {
    if (!this.#isPongOverdue()) forgetOpenPings(this.#connection);
    const [oldest] = this.#pings;
    if (oldest === undefined || performance.now() - oldest.sentAt <= SECOND_MS) return;
    this.congestedAt = performance.now();
    this.bounds = { in: LEAST_BYTES, out: LEAST_BYTES };
  }
}

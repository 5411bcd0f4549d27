/**
 * Measures how many bytes the daemon's connection carries in a second, in each direction. That bounds its pulls, pages and
 * batches, because everything else waits behind them, even the renewal of the lease.
 *
 * Incoming bytes are seen at the socket. Outgoing bytes vanish into buffers, so pings are sent between them. Either kind of
 * progress is a sign of life. Unlike in `traffic.ts`, an upload gets no time on trust, which would hide a frozen broker.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { KIB, MIB } from '../../../domain/sizes.ts';
import { BATCH_BYTES } from '../../../domain/wire/batches.ts';
import { hearAllMessages } from '../internals/all-messages.ts';
import { forgetOpenPings } from '../internals/open-pings.ts';
import { socketOf } from '../internals/socket.ts';
import { watchOf } from './connection-watch.ts';

const SECOND_MS = 1_000;
/** The first and lowest bound. It holds a full batch of short posts. */
const LEAST_BYTES = MIB;
/** So many bytes count as progress. A trickle shows nothing that an answer could be waiting behind. */
const STRIDE_BYTES = 128 * KIB;
/** How long incoming bytes excuse a missing pong. They do not prove that anything still reaches the broker. */
const PONG_GRACE_MS = 20_000;
/** The subjects of what the daemon has asked for: replies, and the posts of its pulls. */
const ANSWER_SUBJECT = /^(_INBOX|cotal\.[^.]+\.chat\.)/;

/** A short burst may outrun the line, so each stride of it vouches only for the lowest bound. */
function raised(bound: number, bytes: number, tookMs: number): number {
  const perSecond = Math.floor(bytes * Math.min(SECOND_MS / tookMs, LEAST_BYTES / STRIDE_BYTES));
  return Math.min(BATCH_BYTES, Math.max(bound, perSecond));
}

const measured = new WeakMap<NatsConnection, Bandwidth>();

export const measureBandwidth = (connection: NatsConnection): void =>
  void measured.set(connection, new Bandwidth(connection));

export const bandwidthOf = (connection: NatsConnection): Bandwidth | undefined => measured.get(connection);

/** How many bytes of posts to receive or to send at once. */
export const bytesAtOnce = (connection: NatsConnection, direction: 'in' | 'out'): number =>
  bandwidthOf(connection)?.bounds[direction] ?? BATCH_BYTES;

class Bandwidth {
  bounds = { in: LEAST_BYTES, out: LEAST_BYTES };
  /** When bytes last moved while a ping had been waiting behind them for more than a second. */
  congestedAt: number = Number.NEGATIVE_INFINITY;
  readonly #connection: NatsConnection;
  /** The unanswered pings, oldest first, each with the bytes that were sent since the one before it. */
  readonly #pings = new Set<{ sentAt: number; bytes: number }>();
  #sentSincePing = 0;
  #pongAt: number = Number.NEGATIVE_INFINITY;
  /** What has come in the current second. */
  #received = { since: 0, bytes: 0, nextStride: STRIDE_BYTES };

  constructor(connection: NatsConnection) {
    this.#connection = connection;
    this.#listen();
    watchOf(connection).hear({ reconnected: () => this.#listen() });
    // After a sudden slowdown, a pong can wait longer behind answers. They cannot hide a dead connection, because they
    // stop when requests no longer reach the broker. Heartbeats do not stop, but have no payload.
    hearAllMessages(connection, ({ subject, size, hdr }) => {
      if (!this.#isPongOverdue() || size <= Math.max(hdr, 0)) return;
      if (ANSWER_SUBJECT.test(Buffer.from(subject).toString())) forgetOpenPings(connection);
    });
  }

  /** To be called after a publish that may carry a post. */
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
      // The connection is lost, and the next one is measured anew.
    } finally {
      this.#pings.delete(ping);
    }
  }

  #isPongOverdue(): boolean {
    const [oldest] = this.#pings;
    return oldest !== undefined && performance.now() - Math.max(oldest.sentAt, this.#pongAt) > PONG_GRACE_MS;
  }

  /** Congestion voids the earlier measurements. */
  #progressed(): void {
    if (!this.#isPongOverdue()) forgetOpenPings(this.#connection);
    const [oldest] = this.#pings;
    if (oldest === undefined || performance.now() - oldest.sentAt <= SECOND_MS) return;
    this.congestedAt = performance.now();
    this.bounds = { in: LEAST_BYTES, out: LEAST_BYTES };
  }
}

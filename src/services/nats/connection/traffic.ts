/**
 * Watches a connection's traffic, so that the machine `connection` can tell a slow connection from a dead one. The NATS
 * client's own pings cannot do that: they queue behind a large message, and the client reports nothing of a message
 * until all of it has arrived.
 *
 * Incoming bytes are seen at the socket. Outgoing bytes disappear into buffers, so a large request (an *upload*) is
 * allowed extra time according to its size.
 */
import { setImmediate } from 'node:timers';
import type { NatsConnection } from '@nats-io/nats-core';
import { socketOf } from '../internals/socket.ts';
import { watchOf } from './connection-watch.ts';

/**
 * Connection options that turn off the NATS client's own pings. The client has no switch for that, so their interval is
 * made as long as possible. Pass them when you open a connection for `watchTraffic`.
 */
export const NO_DRIVER_PINGS = { pingInterval: 2 ** 31 - 1, maxPingOut: Number.POSITIVE_INFINITY } as const;

/** When no byte has arrived for this long, the listeners of `onDoubt` are told that the connection may be dead. */
const QUIET_MS = 5_000;
/** The lowest upload speed that the time limits allow for: 128 kbit/s. */
const LEAST_BYTES_PER_MS = 16;
/**
 * The smallest chunk of incoming data that extends the wait for an answer from the broker. Chunks of this size suggest
 * that data is queued on the network, and the answer may be behind it. A smaller chunk, such as a heartbeat, is no
 * reason for an answer to be late.
 */
const PACKET_BYTES = 512;

/** A request that has no answer yet. */
export interface Upload {
  readonly bytes: number;
}

type PingOutcome = 'answered' | 'disconnected' | 'stalled';

const watched = new WeakMap<NatsConnection, Traffic>();

/** Watches the traffic of a connection that was opened with `NO_DRIVER_PINGS`, until it is closed. */
export function watchTraffic(connection: NatsConnection): Traffic {
  const traffic = new Traffic(connection);
  watched.set(connection, traffic);
  return traffic;
}

export const trafficOf = (connection: NatsConnection): Traffic | undefined => watched.get(connection);

export class Traffic {
  readonly #connection: NatsConnection;
  readonly #uploads = new Set<Upload>();
  readonly #quiet: NodeJS.Timeout;
  /** When the last byte came. */
  #heardAt = performance.now();
  /** When the connection last made progress: an answer arrived, or a chunk of at least `PACKET_BYTES`. */
  #movedAt = this.#heardAt;
  readonly #doubters = new Set<() => void>();

  constructor(connection: NatsConnection) {
    this.#connection = connection;
    this.#quiet = setInterval(() => this.doubt(), QUIET_MS).unref();
    this.#listen();
    watchOf(connection).hear({ reconnected: () => this.#listen(), closed: () => clearInterval(this.#quiet) });
  }

  /**
   * Listens for incoming data on the current socket. It first removes the listener, so that it is not added twice. That
   * could happen because the NATS client may report one reconnect several times: once more for each refused attempt
   * before it.
   */
  #listen(): void {
    socketOf(this.#connection)?.off('data', this.#hear).on('data', this.#hear);
  }

  readonly #hear = (chunk: Buffer): void => {
    this.#heardAt = performance.now();
    if (chunk.length >= PACKET_BYTES) this.#movedAt = this.#heardAt;
    this.#quiet.refresh();
  };

  began(upload: Upload): void {
    if (upload.bytes >= PACKET_BYTES) this.#uploads.add(upload);
  }

  /**
   * Records that a request has ended. Unless it timed out, the last bytes that arrived are taken to be its answer. An
   * answer shows that data is moving, however small it is, so other requests may go on waiting.
   */
  ended(upload: Upload, { isLate }: { isLate: boolean }): void {
    this.#uploads.delete(upload);
    if (!isLate) this.#movedAt = this.#heardAt;
  }

  /**
   * Pings the broker. When it answers, everything that either side had sent before the ping has arrived. The outcome is
   * `stalled` if there is still no pong when both `leastMs` and `stillMs` have run out. While a large request is
   * unanswered, both are extended by the time that it may take to send.
   * @param leastMs How long to wait in any case.
   * @param stillMs How long to wait after the last answer or large chunk of data has arrived.
   */
  async ping(leastMs: number, stillMs: number): Promise<PingOutcome> {
    if (!watchOf(this.#connection).isUp()) return 'disconnected';
    const sentAt = performance.now();
    return new Promise((resolve) => {
      let isOver = false;
      let timer: NodeJS.Timeout | undefined;
      const end = (outcome: PingOutcome): void => {
        isOver = true;
        clearTimeout(timer);
        resolve(outcome);
      };
      const check = (): void => {
        if (isOver) return;
        const deadline = Math.max(sentAt + leastMs, this.#movedAt + stillMs) + this.#uploadMs();
        const leftMs = deadline - performance.now();
        if (leftMs <= 0) end('stalled');
        // After a pause of this process, timers run before the socket is read. `setImmediate` puts the check off until
        // the data that arrived meanwhile has been read.
        else timer = setTimeout(() => setImmediate(check), Math.min(leftMs, leastMs)).unref();
      };
      check();
      this.#connection.flush().then(
        () => end('answered'),
        () => end('disconnected'),
      );
    });
  }

  /**
   * Returns the extra time to allow for sending the unanswered requests: the time that the largest one takes at the
   * lowest upload speed. Their times need not be added up. The broker answers each request before the next has fully
   * arrived, and each answer restarts the wait.
   */
  #uploadMs(): number {
    let largest = 0;
    for (const { bytes } of this.#uploads) largest = Math.max(largest, bytes);
    return largest / LEAST_BYTES_PER_MS;
  }

  /** Calls the listener whenever the connection may be dead. Returns a function that removes the listener. */
  onDoubt(listener: () => void): () => void {
    this.#doubters.add(listener);
    return () => void this.#doubters.delete(listener);
  }

  /** Tells the listeners of `onDoubt` that the connection may be dead. */
  doubt(): void {
    for (const listener of this.#doubters) listener();
  }
}

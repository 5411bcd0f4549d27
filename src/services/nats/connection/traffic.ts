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
 * Connection options that in effect turn off the NATS client's own pings, for which it has no switch. A connection
 * whose traffic is watched needs them.
 */
export const NO_DRIVER_PINGS = { pingInterval: 2 ** 31 - 1, maxPingOut: Number.POSITIVE_INFINITY } as const;

/** When no byte has arrived for this long, the listeners of `onDoubt` are told that the connection may be dead. */
const QUIET_MS = 5_000;
/** The lowest upload speed that the time limits allow for: 128 kbit/s. */
const LEAST_BYTES_PER_MS = 16;
/**
 * Incoming data counts as progress only in chunks of at least this size. Queued data arrives in full packets, and an
 * answer may be waiting behind it. A heartbeat is smaller, and does not explain a late answer.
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
   * Listens to the current socket. It first removes the listener, so that it is not added twice: the NATS client
   * reports a reconnect once more for each attempt that was refused before it.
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
   * Records that a request has ended. Unless it timed out, the last bytes that arrived are taken to be its answer, and
   * count as progress.
   */
  ended(upload: Upload, { isLate }: { isLate: boolean }): void {
    this.#uploads.delete(upload);
    if (!isLate) this.#movedAt = this.#heardAt;
  }

  /**
   * Pings the broker. When it answers, everything that either side had sent before the ping has arrived. The outcome is
   * `stalled` if there is still no pong when both limits have passed. Open uploads extend the limits.
   * @param leastMs How long to wait in any case.
   * @param stillMs How long the connection may go without progress.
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
   * Returns the extra time for the open uploads, which is that of the largest one. Their times are not added up,
   * because the broker answers each request before the next has fully arrived, and each answer is progress.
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

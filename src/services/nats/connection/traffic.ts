/**
 * Tells a slow connection from a dead one for the machine `connection`. The driver's own pings cannot: they queue behind a
 * large message, and the driver reports no byte of a message before it is whole.
 *
 * Incoming bytes are seen at the socket. Outgoing bytes vanish into buffers, so an upload is given time by its size.
 */
import { setImmediate } from 'node:timers';
import type { NatsConnection } from '@nats-io/nats-core';
import { socketOf } from '../internals/socket.ts';
import { watchOf } from './connection-watch.ts';

/** Options for a connection whose traffic is watched. The driver has no switch for its pings. */
export const NO_DRIVER_PINGS = { pingInterval: 2 ** 31 - 1, maxPingOut: Number.POSITIVE_INFINITY } as const;

/** The line is in doubt when no byte has come for this long. */
const QUIET_MS = 5_000;
/** The slowest upload that is waited for: 128 kbit/s. */
const LEAST_BYTES_PER_MS = 16;
/** A backlog arrives in full packets. A heartbeat is smaller, and shows nothing that an answer could be waiting behind. */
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
  /** When the last answer or full packet came. */
  #movedAt = this.#heardAt;
  readonly #doubters = new Set<() => void>();

  constructor(connection: NatsConnection) {
    this.#connection = connection;
    this.#quiet = setInterval(() => this.doubt(), QUIET_MS).unref();
    this.#listen();
    watchOf(connection).hear({ reconnected: () => this.#listen(), closed: () => clearInterval(this.#quiet) });
  }

  /** The driver reports a reconnect once more for each dial that was refused before it. */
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

  /** If the request was answered, then by the last bytes that came. */
  ended(upload: Upload, { isLate }: { isLate: boolean }): void {
    this.#uploads.delete(upload);
    if (!isLate) this.#movedAt = this.#heardAt;
  }

  /**
   * Pings the broker. When it answers, everything that either side had sent before the ping has arrived.
   * @param leastMs How long to wait in any case.
   * @param stillMs For how long the connection may stand still, beside the time of an upload.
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
        // After a pause of this process, timers run before the socket is read, and immediates after that.
        else timer = setTimeout(() => setImmediate(check), Math.min(leftMs, leastMs)).unref();
      };
      check();
      this.#connection.flush().then(
        () => end('answered'),
        () => end('disconnected'),
      );
    });
  }

  /** Each request is answered before the next one has arrived, so the largest one causes the longest silence. */
  #uploadMs(): number {
    let largest = 0;
    for (const { bytes } of this.#uploads) largest = Math.max(largest, bytes);
    return largest / LEAST_BYTES_PER_MS;
  }

  /** @returns A function that removes the listener. */
  onDoubt(listener: () => void): () => void {
    this.#doubters.add(listener);
    return () => void this.#doubters.delete(listener);
  }

  /** Says that the line may be dead. */
  doubt(): void {
    for (const listener of this.#doubters) listener();
  }
}

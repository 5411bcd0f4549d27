/**
 * Estimates a connection's round-trip time, without the time that the broker needs to write to its disk. No answer
 * arrives sooner than the network allows, so any answer can lower the estimate. Only pings can raise it, because a ping
 * needs no write. A ping can still wait for the broker's disk, behind a direct get on the same connection.
 */
import { performance as loop } from 'node:perf_hooks';
import type { NatsConnection } from '@nats-io/nats-core';

const PINGS = 3;

export class RoundTrip {
  readonly #connection: NatsConnection;
  #ms: number | undefined;
  /** For how long this process was idle during each of the latest pings. */
  #idleMs: number[] = [];
  #isMeasuring = false;

  constructor(connection: NatsConnection) {
    this.#connection = connection;
  }

  /** The estimated round-trip time. It is 0 until the first answer. */
  get ms(): number {
    return this.#ms ?? 0;
  }

  /**
   * The part of the round-trip time that is network latency. It counts only the time for which this process was idle
   * during a ping, because to a busy process every broker would seem far away.
   */
  get distanceMs(): number {
    const median = this.#idleMs.toSorted((a, b) => a - b)[this.#idleMs.length >> 1];
    return Math.min(this.ms, median ?? 0);
  }

  answered(tookMs: number): void {
    this.#ms = Math.min(this.#ms ?? tookMs, tookMs);
  }

  /**
   * Measures the round-trip time again. It takes the quickest of a few pings, since a pause of this process or of the
   * broker may delay any one of them.
   */
  async measure(): Promise<void> {
    if (this.#isMeasuring) return;
    this.#isMeasuring = true;
    try {
      const times: number[] = [];
      while (times.length < PINGS) times.push(await this.#ping());
      this.#ms = Math.min(...times);
    } catch {
      // The connection was lost. A later slow answer can start another measurement (`write-window.ts`).
    } finally {
      this.#isMeasuring = false;
    }
  }

  async #ping(): Promise<number> {
    const [sentAt, idleBefore] = [performance.now(), loop.nodeTiming.idleTime];
    await this.#connection.flush();
    const tookMs = performance.now() - sentAt;
    this.#idleMs = [...this.#idleMs, loop.nodeTiming.idleTime - idleBefore].slice(-PINGS);
    this.answered(tookMs);
    return tookMs;
  }
}

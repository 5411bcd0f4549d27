/**
 * Estimates a connection's round-trip time, leaving out as far as possible the time that the broker spends on its disk.
 * Any answer from the broker can lower the estimate, since none arrives sooner than the network allows. Only pings can
 * raise it, since the broker answers them without writing to its disk.
 *
 * The estimate can still be too high. If a read of stored messages (a JetStream "direct get") is ahead of a ping on the
 * same connection, the ping waits while that read waits for the disk.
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
   * while it waited for a ping's answer. A busy process reads answers late, and would otherwise mistake its own delay
   * for latency.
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
      // The connection was lost. `write-window.ts` may start another measurement later, when the broker answers a write
      // slowly.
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

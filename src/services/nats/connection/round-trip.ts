/**
 * A connection's round trip, without the time that the broker takes for a write. No answer is quicker than the line, so each
 * one can lower the figure. Only pings raise it, since the broker answers them without its disk.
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

  /** 0 until the first answer. */
  get ms(): number {
    return this.#ms ?? 0;
  }

  /** The part of the round trip that is due to distance. To a busy process, every broker would seem far. */
  get distanceMs(): number {
    const median = this.#idleMs.toSorted((a, b) => a - b)[this.#idleMs.length >> 1];
    return Math.min(this.ms, median ?? 0);
  }

  answered(tookMs: number): void {
    this.#ms = Math.min(this.#ms ?? tookMs, tookMs);
  }

  /** Takes the quickest of a few pings, since each may meet a pause of either process. */
  async measure(): Promise<void> {
    if (this.#isMeasuring) return;
    this.#isMeasuring = true;
    try {
      const times: number[] = [];
      while (times.length < PINGS) times.push(await this.#ping());
      this.#ms = Math.min(...times);
    } catch {
      // The connection is lost. The next late answer has it measured again.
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

/** A clock that only moves when a test advances it. */
import type { Instant } from '../../../src/domain/daemon/lease.ts';
import type { Clock } from '../../../src/services/ports.ts';

export class ManualClock implements Clock {
  #monotonicMs = 1_000;
  #wallMs = Date.UTC(2026, 0, 1);
  #sleepers: { at: number; wake: () => void }[] = [];
  readonly #listeners = new Set<() => void>();

  now(): Instant {
    return { monotonicMs: this.#monotonicMs, wallMs: this.#wallMs };
  }

  /** Advances both clocks, and wakes sleepers in the order of their deadlines. */
  advance(ms: number): void {
    this.#monotonicMs += ms;
    this.#wallMs += ms;
    const due = this.#sleepers.filter(({ at }) => at <= this.#monotonicMs).sort((a, b) => a.at - b.at);
    this.#sleepers = this.#sleepers.filter(({ at }) => at > this.#monotonicMs);
    for (const { wake } of due) wake();
    for (const listener of [...this.#listeners]) listener();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((wake) => this.#sleepers.push({ at: this.#monotonicMs + ms, wake }));
  }

  /** Calls `listener` after every advance, for example to expire messages. Returns how to stop that. */
  onAdvance(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

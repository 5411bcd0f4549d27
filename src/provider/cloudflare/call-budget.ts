/**
 * Keeps a Durable Object within the 50 calls to D1 that an invocation has on the free plan. The runtime renews an
 * object's limits with every event, but its queue may hold more work than one event allows. So a call beyond the budget
 * waits for the next event.
 */
import type { Storage } from '../storage/port.ts';

/** Leaves room for calls between an event's arrival and its handler. */
const CALLS = 40;

export class CallBudget {
  readonly #ranOut: () => void;
  readonly #waiting: (() => void)[] = [];
  #left = CALLS;

  /** @param ranOut has to bring about another event */
  constructor(ranOut: () => void) {
    this.#ranOut = ranOut;
  }

  get isAwaited(): boolean {
    return this.#waiting.length > 0;
  }

  /** Called at the start of every event. */
  renew(): void {
    this.#left = CALLS;
    for (const resume of this.#waiting.splice(0)) resume();
  }

  limit(storage: Storage): Storage {
    return {
      query: (statement) => this.#spend(() => storage.query(statement)),
      batch: (statements) => this.#spend(() => storage.batch(statements)),
    };
  }

  async #spend<T>(call: () => Promise<T>): Promise<T> {
    while (this.#left === 0)
      await new Promise<void>((resume) => {
        this.#waiting.push(resume);
        this.#ranOut();
      });
    this.#left -= 1;
    return call();
  }
}

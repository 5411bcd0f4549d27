/**
 * Matches answers to waiting requests. Each request gets a ticket, a unique id that its answer must name. A second answer, or
 * one with an unknown ticket, is dropped.
 */
export class PendingRequests<Answer> {
  readonly #waiting = new Map<string, { key: string; settle(answer: Answer): void; refuse(error: Error): void }>();
  #next = 0;

  /** Registers a waiting request. All requests with the same `key` can be rejected together with `refuse`. */
  open(key = ''): { ticket: string; answer: Promise<Answer> } {
    const ticket = String(++this.#next);
    const answer = new Promise<Answer>((settle, refuse) => this.#waiting.set(ticket, { key, settle, refuse }));
    return { ticket, answer };
  }

  settle(ticket: string, answer: Answer): void {
    this.#waiting.get(ticket)?.settle(answer);
    this.#waiting.delete(ticket);
  }

  /** Rejects all waiting requests with this key. */
  refuse(key: string, error: Error): void {
    for (const [ticket, waiting] of this.#waiting) {
      if (waiting.key !== key) continue;
      this.#waiting.delete(ticket);
      waiting.refuse(error);
    }
  }

  /** Drops all waiting requests without an answer. */
  clear(): void {
    this.#waiting.clear();
  }
}

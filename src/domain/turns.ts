/** Lets a limited number of calls run at a time, and the others in the order of their arrival. */
export class Turns {
  readonly #waiting = new Set<() => void>();
  #free: number;

  constructor(atOnce: number) {
    this.#free = atOnce;
  }

  /** Rejects with the signal's reason if that is aborted before the turn has come. */
  async run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    if (this.#free > 0) this.#free--;
    else await this.#nextTurn(signal);
    try {
      return await work();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free++;
      else next();
    }
  }

  #nextTurn(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const leaveQueue = (): void => {
        this.#waiting.delete(leaveQueue);
        signal?.removeEventListener('abort', leaveQueue);
        if (signal?.aborted) reject(signal.reason);
        else resolve();
      };
      this.#waiting.add(leaveQueue);
      signal?.addEventListener('abort', leaveQueue);
    });
  }
}

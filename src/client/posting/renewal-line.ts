/** Keeps posts in the order of their calls while some of them wait for the connection to be renewed with a wider grant. */
import { orAborted } from '../abort.ts';

export class RenewalLine {
  /** Resolves when the last post in the line has left it. Undefined while the line is empty. */
  #last: Promise<unknown> | undefined;

  /**
   * Calls `send` when the renewal has ended and all earlier posts have left the line: at once, if there is neither.
   * @throws the reason of the signal, if it aborts before that.
   */
  async pass<T>(
    renewal: Promise<void> | undefined,
    signal: AbortSignal | undefined,
    send: () => Promise<T>,
  ): Promise<T> {
    if (renewal === undefined && this.#last === undefined) return send();
    let sending: Promise<T> | undefined;
    const left = Promise.allSettled([this.#last, renewal]).then((): void => {
      if (this.#last === left) this.#last = undefined;
      if (!signal?.aborted) sending = send();
    });
    this.#last = left;
    // A post that has left the line gets its own outcome, whatever the signal does.
    await orAborted(left, signal).catch(() => {});
    return sending ?? Promise.reject(signal?.reason);
  }

  /** While posts are in the line: resolves when these have left it. */
  get emptied(): Promise<unknown> | undefined {
    return this.#last;
  }
}

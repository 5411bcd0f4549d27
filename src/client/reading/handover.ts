/**
 * Lets a new `work`, `read` or `take` wait for an aborted one to end. A client has one reader at a time, but a caller such as
 * XState aborts the old call and starts the new one in the same tick.
 */
import { onAbort } from '../abort.ts';

export class Handover {
  /** The current reader. Undefined if there is none, and also while the program holds posts of that reader. */
  #reader: { readonly signal: AbortSignal | undefined } | undefined;
  #isClosed = false;
  readonly #waiting = new Set<() => void>();

  /** Whether a new reader has to wait, because the current one was aborted and is ending. */
  get mustWait(): boolean {
    return !this.#isClosed && this.#reader?.signal?.aborted === true;
  }

  /**
   * Registers the current reader.
   * @returns A function that unregisters it. Call that function when the reader ends. Also call it when the reader hands posts to
   *   the program: the code that holds those posts could start the new reader, and would then wait for itself.
   */
  enter(signal: AbortSignal | undefined): () => void {
    const reader = { signal };
    this.#reader = reader;
    return () => {
      if (this.#reader === reader) this.#reader = undefined;
      this.#wake();
    };
  }

  /** Waits while `mustWait` is true. Returns false if the new reader's own signal or a close has ended the wait. */
  async wait(signal: AbortSignal | undefined): Promise<boolean> {
    const stopListening = onAbort(signal, () => this.#wake());
    while (this.mustWait && !signal?.aborted) await new Promise<void>((wake) => this.#waiting.add(wake));
    stopListening();
    return !this.#isClosed && !signal?.aborted;
  }

  /** Ends all waits, because the client closes. */
  close(): void {
    this.#isClosed = true;
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }
}

/**
 * Lets a new `work`, `read` or `take` wait for an aborted one to end. A client has one reader at a time, but a caller such as
 * XState aborts the old call and starts the new one in the same tick.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { onAbort } from '../abort.ts';

/** Identifies the call of a handler that the running code belongs to. */
const handlerCall = new AsyncLocalStorage<symbol>();

export class Handover {
  /** The current reader. Undefined if there is none, and also while the program holds posts of that reader. */
  #reader: { readonly signal: AbortSignal | undefined } | undefined;
  #isClosed = false;
  readonly #waiting = new Set<() => void>();
  /** The calls of this client's handlers that have not ended. */
  readonly #handlerCalls = new Set<symbol | undefined>();

  /** Whether a new reader has to wait, because the current one was aborted and is ending. */
  get mustWait(): boolean {
    return !this.#isClosed && this.#reader?.signal?.aborted === true;
  }

  /**
   * Like `mustWait`, for a new `read` or `take`. One that a running handler makes does not wait, and so fails: the handler would
   * wait for its own worker, and lose its job at the end of the drain. A `work` does wait there, because a handler may restart its
   * worker, for example by sending an event to an XState machine.
   */
  get mustWaitToRead(): boolean {
    return this.mustWait && !this.#handlerCalls.has(handlerCall.getStore());
  }

  /** Runs one call of a handler, so that `mustWaitToRead` recognizes its code. */
  async runHandler<Result>(handler: () => Result): Promise<Awaited<Result>> {
    const call = Symbol();
    this.#handlerCalls.add(call);
    try {
      return await handlerCall.run(call, handler);
    } finally {
      this.#handlerCalls.delete(call);
    }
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

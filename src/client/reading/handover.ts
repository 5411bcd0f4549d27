/**
 * Lets a new `work`, `read` or `take` wait for an aborted one to end. A client has one reader at a time, but a caller such as
 * XState aborts the old call and starts the new one in the same tick, in either order.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { onAbort } from '../abort.ts';

/** One call of a worker's handler. */
interface HandlerCall {
  readonly handover: Handover;
  isRunning: boolean;
}

/** The calls of handlers that have started the current code, directly or not. Some of them may have ended. */
const handlerCalls = new AsyncLocalStorage<readonly HandlerCall[]>();
const runningCalls = (): HandlerCall[] => handlerCalls.getStore()?.filter(({ isRunning }) => isRunning) ?? [];

export class Handover {
  /**
   * The current reader. Undefined if there is none, while the body of a `read` loop runs, and once a `take` has returned. A loop
   * that waits for its next post is the current reader, even if it has called `hold()` on earlier posts.
   */
  #reader: { readonly signal: AbortSignal | undefined } | undefined;
  #isClosed = false;
  readonly #waiting = new Set<() => void>();

  /** Whether a new reader has to call `wait` first. That is so if the current one has a signal, which may abort later in this tick. */
  get mayWait(): boolean {
    return !this.#isClosed && this.#reader?.signal !== undefined;
  }

  /**
   * Like `mayWait`, for a new `read` or `take`. It is false inside a running handler of this client, so the call fails at once.
   * If it waited, the handler would wait for its own worker, and its job would run again after the drain. A new `work` always waits,
   * because a handler may restart its worker, for example by sending an event to an XState machine.
   */
  get mayWaitToRead(): boolean {
    return this.mayWait && !runningCalls().some(({ handover }) => handover === this);
  }

  /** Calls a handler, so that `mayWaitToRead` recognizes its code. */
  async runHandler<Result>(handler: () => Result): Promise<Awaited<Result>> {
    const call: HandlerCall = { handover: this, isRunning: true };
    try {
      return await handlerCalls.run([...runningCalls(), call], handler);
    } finally {
      call.isRunning = false;
    }
  }

  /**
   * Registers the current reader.
   * @returns A function that unregisters it. Call that function when the reader ends. Also call it when a `read` yields a
   *   post or a `take` returns: the code that gets those posts could start the new reader, and would then wait for itself.
   */
  enter(signal: AbortSignal | undefined): () => void {
    const reader = { signal };
    this.#reader = reader;
    return () => {
      if (this.#reader === reader) this.#reader = undefined;
      this.#wake();
    };
  }

  /**
   * Waits until an aborted reader has ended. Returns false if the new reader's own signal or a close has ended the wait.
   * If the old reader stays live, this returns true without waiting, and the caller goes on to throw `client.reading`.
   */
  async wait(signal: AbortSignal | undefined): Promise<boolean> {
    const old = this.#reader?.signal;
    // If a child machine asks its parent for a restart, XState starts the new child before it stops the old one.
    if (!old?.aborted) await Promise.resolve();
    if (!old?.aborted) return true;
    const stopListening = onAbort(signal, () => this.#wake());
    while (this.#isEnding && !signal?.aborted) await new Promise<void>((wake) => this.#waiting.add(wake));
    stopListening();
    return !this.#isClosed && !signal?.aborted;
  }

  /** Ends all waits, because the client closes. */
  close(): void {
    this.#isClosed = true;
    this.#wake();
  }

  get #isEnding(): boolean {
    return !this.#isClosed && this.#reader?.signal?.aborted === true;
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }
}

/** Ends waits when their signal aborts. */
import { Plane3Error } from '../domain/errors/catalogue.ts';

/** The option that every waiting call accepts, so that its caller can abort it. */
export interface Abortable {
  /**
   * Aborts the call, which then rejects with the signal's reason. Anything that it has not sent by then is never sent.
   */
  readonly signal?: AbortSignal | undefined;
}

interface Watch {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

/**
 * All calls that use the same signal share one listener. A signal searches all its listeners whenever one is added, which
 * is slow with thousands of calls.
 */
const watches = new WeakMap<AbortSignal, Watch>();

function watchOf(signal: AbortSignal): Watch {
  const known = watches.get(signal);
  if (known !== undefined) return known;
  const callbacks = new Set<() => void>();
  const listener = (): void => {
    for (const callback of callbacks) callback();
    callbacks.clear();
  };
  const watch = { callbacks, listener };
  watches.set(signal, watch);
  return watch;
}

/**
 * Calls back when the signal aborts, or at once if it has aborted already.
 * @returns A function that stops listening.
 */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (!signal || signal.aborted) return () => {};
  const { callbacks, listener } = watchOf(signal);
  if (callbacks.size === 0) signal.addEventListener('abort', listener);
  callbacks.add(callback);
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener('abort', listener);
  };
}

/** Returns the result of `work`, or rejects if the signal aborts first. An abort does not stop the work itself. */
export function orAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return work;
  return new Promise((resolve, reject) => {
    const stopListening = onAbort(signal, () => reject(signal.reason));
    work.finally(stopListening).then(resolve, reject);
  });
}

/** @throws the signal's reason if it has aborted; Plane3Error `client.option` if the value is not an AbortSignal. */
export function mustNotBeAborted(signal: AbortSignal | undefined): void {
  if (!signal) return;
  if (typeof signal.throwIfAborted !== 'function') {
    throw new Plane3Error('client.option', { option: 'signal', expected: 'an AbortSignal', input: String(signal) });
  }
  signal.throwIfAborted();
}

/** Begins the work unless the signal has aborted, and waits for its result until the signal aborts. */
export async function abortably<T>(signal: AbortSignal | undefined, begin: () => Promise<T>): Promise<T> {
  mustNotBeAborted(signal);
  return orAborted(begin(), signal);
}

/**
 * Waits for `ms`, or rejects with the signal's reason if it aborts first. This avoids `node:timers/promises`, which creates a
 * new error for each abort, because most of these pauses end with an abort.
 */
export function pauseUnlessAborted(ms: number, signal: AbortSignal): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const elapsed = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  return orAborted(elapsed, signal).finally(() => clearTimeout(timer));
}

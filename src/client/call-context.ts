/**
 * The calls of a client share subscriptions, requests and timers, which have the asynchronous context of whichever call made
 * them. A callback has to see the `AsyncLocalStorage` of its own call.
 */
import { AsyncResource } from 'node:async_hooks';

/** The function runs in the present context, wherever it is called. */
export function inThisContext<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Result {
  const context = new AsyncResource('plane3.callback');
  return (...args) => context.runInAsyncScope(call, undefined, ...args);
}

/** Binds every callback of these options to the present context. @param options A copy, which is changed. */
export function bindCallbacks<Options extends object>(options: Options): Options {
  for (const [name, value] of Object.entries(options)) {
    if (typeof value === 'function') Object.assign(options, { [name]: inThisContext(value) });
  }
  return options;
}

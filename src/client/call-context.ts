/**
 * Makes a callback see the `AsyncLocalStorage` of the call that it was passed to. This is needed because calls share
 * subscriptions, requests and timers, which keep the asynchronous context of whichever call created them.
 */
import { AsyncResource } from 'node:async_hooks';

/** Wraps a function so that it always runs in the current asynchronous context, wherever it is called from later. */
export function inThisContext<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
): (...args: Args) => Result {
  const context = new AsyncResource('plane3.callback');
  return (...args) => context.runInAsyncScope(call, undefined, ...args);
}

/** Binds every callback in the options to the current asynchronous context. The object is modified, so pass a copy. */
export function bindCallbacks<Options extends object>(options: Options): Options {
  for (const [name, value] of Object.entries(options)) {
    if (typeof value === 'function') Object.assign(options, { [name]: inThisContext(value) });
  }
  return options;
}

/**
 * Tells the clients of `manager.agent` when their manager has begun to serve. It has revoked its predecessor's credentials
 * by then, and after that update of the account the broker no longer answers the pulls that were waiting.
 */
import type { HostRef } from './agents.ts';

const listenersByHost = new WeakMap<HostRef, Set<() => void>>();

/** @returns A function that removes the listener. */
export function onAccountUpdate(host: HostRef, listener: () => void): () => void {
  const listeners = listenersByHost.get(host) ?? follow(host);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** One subscription serves all clients, because the host has a new snapshot for every call. */
function follow(host: HostRef): Set<() => void> {
  const listeners = new Set<() => void>();
  listenersByHost.set(host, listeners);
  const isServing = (): boolean => host.getSnapshot().context.serving.includes('manager');
  let wasServing = isServing();
  const next = (): void => {
    const hasBegun = isServing() && !wasServing;
    wasServing = isServing();
    if (hasBegun) for (const listener of listeners) listener();
  };
  host.subscribe({ next, error: () => {} });
  return listeners;
}

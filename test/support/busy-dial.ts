/** A program that is busy just as it connects, as when it loads large modules. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect } from 'vitest';

/** Longer than nats-server waits by default: 2 s for a TLS handshake or a login. */
const BUSY_MS = 3_000;

/** Blocks the event loop once the first socket of `dial` is connected. */
export async function whileBusy<T>(dial: () => Promise<T>): Promise<T> {
  let wasBusy = false;
  const block = () => {
    if (!wasBusy) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BUSY_MS);
    wasBusy = true;
  };
  const watch = ({ socket }) => socket.once('connect', block);
  subscribe('net.client.socket', watch);
  const result = await dial().finally(() => unsubscribe('net.client.socket', watch));
  expect(wasBusy).toBe(true);
  return result;
}

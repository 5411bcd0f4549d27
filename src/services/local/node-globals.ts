/** Refuses to run where the globals of Node.js are replaced by a browser's, as in the test environments jsdom and happy-dom. */
import { setMaxListeners } from 'node:events';
import { Plane3Error } from '../../domain/errors/catalogue.ts';

/**
 * Tests what the mesh needs rather than for a `window`, which a program that works may also have.
 * @throws Plane3Error `start.globals`.
 */
export function checkNodeGlobals(): void {
  // The library for NATS keys accepts only instances of the global class.
  if (!(Buffer.alloc(0) instanceof Uint8Array)) throw new Plane3Error('start.globals', { name: 'Uint8Array' });
  try {
    setMaxListeners(0, new AbortController().signal);
  } catch (cause) {
    throw new Plane3Error('start.globals', { name: 'AbortController' }, { cause });
  }
}

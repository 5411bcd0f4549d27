/** Refuses to run where the globals of Node.js are replaced by a browser's, as in the test environments jsdom and happy-dom. */
import { setMaxListeners } from 'node:events';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { checkByteArrays } from '../credential.ts';

/**
 * Checks the globals that a mesh needs. A global `window` is no reason to refuse: a program that works may have one.
 * @throws Plane3Error `start.globals`.
 */
export function checkNodeGlobals(): void {
  checkByteArrays();
  try {
    setMaxListeners(0, new AbortController().signal);
  } catch (cause) {
    throw new Plane3Error('start.globals', { name: 'AbortController' }, { cause });
  }
}

/** One server for each database. A second one would mark the providers and agents of the first offline. */
import { rmSync } from 'node:fs';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { lockState, takeLock } from '../../services/local/processes/kernel-lock.ts';
import { targetOf } from '../../services/local/workspace/files.ts';

/**
 * Locks a file beside the database until this process ends. Where no file can be locked, it does nothing.
 * @throws Plane3Error `hosted.served`, `storage.open`
 */
export function lockDatabase(file: string): void {
  if (file === ':memory:') return;
  try {
    // The name is not `<file>.lock`, which the caller may hold with flock(1).
    const path = `${targetOf(file)}-serve.lock`;
    let lock = takeLock(path);
    // A killed server of another user leaves a file that this one cannot write.
    if (lock.kind === 'unavailable' && lockState(path).kind === 'free' && remove(path)) lock = takeLock(path);
    if (lock.kind === 'held') throw new Plane3Error('hosted.served', { file, host: lock.host });
    if (lock.kind === 'taken') process.once('exit', () => remove(path));
  } catch (error) {
    throw error instanceof Plane3Error ? error : new Plane3Error('storage.open', { file, reason: messageOf(error) });
  }
}

function remove(path: string): boolean {
  try {
    rmSync(path);
    return true;
  } catch {
    return false;
  }
}

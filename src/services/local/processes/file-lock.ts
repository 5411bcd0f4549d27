/** A lock between processes: a reservation that callers wait for. */
import { dirname } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { SECRET_FOLDER } from '../workspace/files.ts';
import { makeFolder } from '../workspace/workspace-fs.ts';
import { reserve } from './reservation.ts';

const RETRY_MS = 20;

/**
 * Runs `work` while this process holds `<path>.lock`.
 * @throws Plane3Error `file.locked` naming the holder if it does not release the lock within `waitMs`.
 */
export async function withFileLock<T>(asked: { path: string; work: () => Promise<T>; waitMs?: number }): Promise<T> {
  const { path, work, waitMs = 10_000 } = asked;
  const lock = `${path}.lock`;
  makeFolder(dirname(lock), SECRET_FOLDER);
  const deadline = performance.now() + waitMs;
  let reservation = reserve(lock);
  while (reservation.kind === 'held') {
    if (performance.now() > deadline) {
      const { pid, host } = reservation;
      throw new Plane3Error('file.locked', { path, pid, where: host === undefined ? '' : ` on host ${host}` });
    }
    await pause(RETRY_MS);
    reservation = reserve(lock);
  }
  try {
    return await work();
  } finally {
    reservation.release();
  }
}

/** An agent has one session at a time: <COTAL_HOME>/sessions/<key of its account>.<principal>.lock is a kernel lock. */
import { join, resolve } from 'node:path';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { cotalHome } from '../../services/local/broker/nats-binary.ts';
import { type KernelLock, takeLock } from '../../services/local/processes/kernel-lock.ts';
import { SECRET_FOLDER } from '../../services/local/workspace/files.ts';
import { makeFolder } from '../../services/local/workspace/workspace-fs.ts';

export function makeSessionsFolder(): string {
  const folder = resolve(cotalHome(), 'sessions');
  makeFolder(folder, SECRET_FOLDER);
  return folder;
}

/** An agent is the same by its name and by its exported file. */
export function lockAgent({ account, principal }: { account: string; principal: string }): KernelLock {
  let folder: string;
  try {
    folder = makeSessionsFolder();
  } catch (error) {
    return { kind: 'unavailable', reason: messageOf(error) };
  }
  return takeLock(join(folder, `${account}.${principal}.lock`));
}

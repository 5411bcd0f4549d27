/** The worker's folder, which its commands inherit. A deploy may delete it and create it again. */
import { realpathSync, statSync } from 'node:fs';

/**
 * Returns a function that moves this process to the path that its folder has now, if that folder has been deleted and
 * a new one of the same owner is there. In a shared place such as /tmp, anybody could create the new one.
 */
export function folderFollower(): () => void {
  const path = unlessFailed(() => process.cwd());
  return () => {
    // Unlike `process.cwd()`, this asks the system each time. A renamed folder has a path, and a deleted one has none.
    if (path === undefined || unlessFailed(() => realpathSync.native('.')) !== undefined) return;
    unlessFailed(() => {
      const [old, fresh] = [statSync('.'), statSync(path)];
      // A folder on an unmounted disk has no path either. Some file systems count links even to a deleted one.
      const isDeleted = old.nlink === 0 || old.dev === fresh.dev;
      if (isDeleted && old.uid === fresh.uid && realpathSync.native(path) === path) process.chdir(path);
    });
  };
}

function unlessFailed<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

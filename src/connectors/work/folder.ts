/** The worker's folder, which its commands inherit. A deploy may delete it and create it again. */
import { realpathSync, statSync } from 'node:fs';

/**
 * Remembers the path of this process's folder. The returned function changes into that path again if the folder was deleted
 * and created anew. The owner must be the same, because in a shared place such as /tmp anybody could create the new one.
 */
export function folderFollower(): () => void {
  const path = unlessFailed(() => process.cwd());
  return () => {
    // Unlike `process.cwd()`, this asks the system each time. A renamed folder has a path, and a deleted one has none.
    if (path === undefined || unlessFailed(() => realpathSync.native('.')) !== undefined) return;
    unlessFailed(() => {
      const [old, fresh] = [statSync('.'), statSync(path)];
      // A folder on an unmounted disk also has no path, but was not deleted. A deleted one has no links left. Some file
      // systems never set that count to 0; there, a new folder on the same device shows that nothing was unmounted.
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

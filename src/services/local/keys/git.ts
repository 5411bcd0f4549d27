/** Tells whether a file with secrets lies where git would pick it up. */
import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';

const NOT_IGNORED = 1;

/**
 * A warning if the file is in a work tree and not ignored, or is tracked already. Undefined otherwise, also without git.
 * @param path Of a file that exists.
 */
export function gitWarning(path: string): string | undefined {
  const file = realpathSync(path);
  // In a hook, these name the repository of the caller instead of the one around the file.
  const { GIT_DIR: _dir, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...env } = process.env;
  const { status } = spawnSync('git', ['check-ignore', '--quiet', '--', `./${basename(file)}`], {
    cwd: dirname(file),
    env,
    stdio: 'ignore',
    timeout: 5_000,
  });
  if (status !== NOT_IGNORED) return undefined;
  return `! git would add ${path}, which holds secret keys. Move it out of the repository, or name it in .gitignore.`;
}

/** For tests that install this project as a user does. */
import { execFileSync } from 'node:child_process';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const home = fileURLToPath(new URL('../..', import.meta.url));
const folders = (): string[] => (process.env.PATH ?? '').split(delimiter);

/** The PATH of a user, who has none of this checkout's programs. */
export const pathOfUser = (): string =>
  [dirname(process.execPath), ...folders().filter((each) => !each.startsWith(home))].join(delimiter);

/** Variables that save processor time in Node.js, tsc, esbuild and the broker. */
export const CHEAP_RUNTIMES = {
  // No core is free for V8's four threads.
  NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --v8-pool-size=1`,
  // At Go's default, tsc spends a third of its time collecting garbage.
  GOGC: '400',
};

/** For processes that stay on loopback, so that no start has to read the machine's extra certificates. */
export const ON_LOOPBACK = { NODE_EXTRA_CA_CERTS: '' };

/** Makes a repository in the folder with a working tree as it is now, and returns its path. */
export function commitWorkingTree(folder: string, tree = home): string {
  const repository = join(folder, 'plane3.git');
  const git = (...words: string[]) =>
    execFileSync('git', ['--git-dir', repository, ...words], { cwd: tree, stdio: 'pipe' });
  git('init', '--bare');
  // Neither compression nor deltas, which git would compute for every clone.
  git('config', 'core.compression', '0');
  git('config', 'pack.window', '0');
  git('--work-tree', tree, 'add', '--all');
  git('--work-tree', tree, '-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '-nm', 'test');
  return repository;
}

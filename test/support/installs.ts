/** For tests that install this project as a user does. */
import { execFileSync, spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const home = fileURLToPath(new URL('../..', import.meta.url));
const folders = (): string[] => (process.env.PATH ?? '').split(delimiter);

/** The node of that version on PATH, or else one that npm keeps in its cache. */
export function findNode(release: string): string {
  const isIt = (file: string) =>
    spawnSync(file, ['--version'], { encoding: 'utf8' }).stdout?.startsWith(`v${release}.`);
  const onPath = folders().map((path) => join(path, 'node'));
  const wanted = `node-${process.platform}-${process.arch}@${release}`;
  return (
    onPath.find(isIt) ??
    execFileSync('npm', ['exec', '--yes', `--package=${wanted}`, '--', 'node', '-p', 'process.execPath'], {
      cwd: tmpdir(),
      encoding: 'utf8',
    }).trim()
  );
}

/** The PATH of a user who has that node, and none of this checkout's programs. */
export const pathOfUser = (node: string): string =>
  [dirname(node), ...folders().filter((each) => !each.startsWith(home))].join(delimiter);

/** Makes a repository in the folder with a working tree as it is now, and returns its path. */
export function commitWorkingTree(folder: string, tree = home): string {
  const repository = join(folder, 'plane3.git');
  const git = (...words: string[]) =>
    execFileSync('git', ['--git-dir', repository, ...words], { cwd: tree, stdio: 'pipe' });
  git('init', '--bare');
  git('config', 'core.compression', '0');
  git('--work-tree', tree, 'add', '--all');
  git('--work-tree', tree, '-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '-nm', 'test');
  return repository;
}

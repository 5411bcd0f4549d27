/**
 * The folders of a workspace, and its root: the named folder, or the nearest one with a `.cotal`, from the current
 * directory upwards.
 */
import { constants, existsSync, readdirSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spaceKey } from '../../../domain/names.ts';
import { cotalHome } from '../broker/nats-binary.ts';
import { mayUse } from './ownership.ts';
import { openSync, withOpen } from './workspace-fs.ts';

export const cotalFolder = (root: string): string => join(root, '.cotal');
export const authFolder = (root: string): string => join(cotalFolder(root), 'auth');
export const brokerFolder = (root: string): string => join(cotalFolder(root), 'broker');
export const spaceFile = ({ root, space }: { root: string; space: string }, name: string): string =>
  join(cotalFolder(root), `space.${spaceKey(space)}`, name);
export const configPath = (root: string): string => join(brokerFolder(root), 'nats-server.conf');
/** The configuration of a broker that only loads a backup. */
export const loadingConfigPath = (root: string): string => join(brokerFolder(root), 'loading.conf');
/** Has a folder for each account with streams, named by its public key. */
export const accountStores = (root: string): string => join(brokerFolder(root), 'store', 'jetstream');

/** Whether this process may only read the workspace, as when a standby's folder is mounted as a secret. */
export const isReadOnly = (root: string): boolean => !mayUse(cotalFolder(root));

/** Gives `.cotal` a `.gitignore` unless it has one, so that `git add -A` stages no keys. */
export function hideFromGit(root: string): void {
  const path = join(cotalFolder(root), '.gitignore');
  try {
    if (statSync(path, { throwIfNoEntry: false })?.size) return;
    withOpen(openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o644), (file) => writeFileSync(file, '*\n'));
  } catch {
    // A workspace that is read-only or on a full disk can still be used and stopped.
  }
}

/** By these names, the user's folder is also recognized under another HOME, as after `sudo`. */
const OF_THE_USER = /^(bin|exported|mcp|meshes|sessions|hosted-tokens\.json)/;

/** Keys, a broker's settings, or a standby's credential. A command that has found no mesh leaves none of these. */
const isOfMesh = (folder: string, name: string): boolean =>
  name === 'auth' || name === 'broker' || existsSync(join(folder, name, 'delivery.creds'));

/** What belongs to the user is in a `.cotal`, too: that of the home directory, unless COTAL_HOME names another. */
function isUsersFolder(folder: string): boolean {
  const identityOf = (path: string): string => (existsSync(path) ? realpathSync(path) : path);
  return [cotalHome(), cotalHome({})].map(identityOf).includes(identityOf(folder));
}

/** Whether the folder has a `.cotal`. The user's own counts only if it has a mesh, or is named and still unused. */
function isRoot(root: string, { isNamed = false } = {}): boolean {
  const folder = cotalFolder(root);
  try {
    const names = readdirSync(folder);
    if (names.some((name) => isOfMesh(folder, name))) return true;
    return !names.some((name) => OF_THE_USER.test(name)) && (isNamed || !isUsersFolder(folder));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

/** The nearest folder with the `.cotal` of a workspace, at or above `from`. */
export function nearestRoot(from: string): string | undefined {
  for (let folder = resolve(from); ; folder = dirname(folder)) {
    if (isRoot(folder)) return folder;
    if (dirname(folder) === folder) return undefined;
  }
}

/**
 * Absolute path of the workspace root.
 * @throws Plane3Error `place.root` if the named folder is no workspace, `start.root` naming the current directory if
 *   none was found from there.
 */
export function workspaceRoot(root: string | undefined): string {
  if (root !== undefined) {
    const directory = resolve(root);
    if (!isRoot(directory, { isNamed: true })) throw new Plane3Error('place.root', { directory });
    return directory;
  }
  const found = nearestRoot(process.cwd());
  if (found === undefined) throw new Plane3Error('start.root', { directory: process.cwd() });
  return found;
}

/** Where the broker's damaged files are kept. It is beside the store, so that a rename can move a stream there. */
export const damagedFolder = (root: string): string => join(dirname(accountStores(root)), 'damaged');

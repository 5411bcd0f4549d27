/** A broker writes its store by itself, and takes files that it cannot open for damaged. So only their owner starts one. */
import { closeSync, constants, type Dirent, existsSync, fstatSync, openSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { SECRET_FILE } from '../workspace/files.ts';
import { chmodCommand, chownCommand, mayUse, ownerAdvice, ownerOf, userName } from '../workspace/ownership.ts';
import { accountStores, brokerFolder, cotalFolder } from '../workspace/workspace.ts';
import { atEntry, rmSync } from '../workspace/workspace-fs.ts';

const { R_OK, W_OK, X_OK } = constants;

/**
 * @throws Plane3Error `place.other-user` if the workspace is another user's, `file.unwritable` for a file of the broker
 *   that another user has left, or a folder in which this user cannot begin a workspace.
 */
export function refuseOtherOwner(root: string): void {
  const folder = cotalFolder(root);
  const owner = ownerOf(folder);
  if (owner === undefined) return refuseIfOthers(existsSync(folder) ? brokerFolder(root) : folder);
  if (owner.uid !== process.geteuid?.() && ownerOfNewFiles(folder) !== owner.uid) {
    throw new Plane3Error('place.other-user', {
      root,
      owner: userName(owner.uid),
      chown: chownCommand(folder),
      uid: String(process.geteuid?.()),
    });
  }
  for (const path of unusableIn(brokerFolder(root), R_OK)) refuseIfOthers(path);
}

/**
 * nats-server 2.15.1 deletes a whole stream if it cannot open one of its files at a start.
 * @throws Plane3Error `up.store-denied` for the first file or folder of the store that this user may not read and write.
 */
export function refuseDeniedStore(root: string): void {
  const streams = accountStores(root);
  const store = dirname(streams);
  // The advice names the store's top folder only if that is the obstacle, because it may hold root's `lost+found`.
  const folder = mayUse(store, X_OK) ? streams : store;
  const [path] = unusableIn(folder, R_OK | W_OK);
  if (path !== undefined) throw new Plane3Error('up.store-denied', { path, chmod: chmodCommand(folder) });
}

function refuseIfOthers(path: string): void {
  const advice = ownerAdvice(path);
  if (advice !== undefined) throw new Plane3Error('file.unwritable', { path, reason: `EACCES; ${advice}` });
}

/** Some file systems, such as a network share, give all files to one user. Undefined if no file can be created. */
function ownerOfNewFiles(folder: string): number | undefined {
  const path = join(folder, `owner.${process.pid}.new`);
  let descriptor: number;
  try {
    descriptor = atEntry(path, (entry) => openSync(entry, 'wx', SECRET_FILE));
  } catch {
    return undefined;
  }
  try {
    return fstatSync(descriptor).uid;
  } finally {
    closeSync(descriptor);
    rmSync(path, { force: true });
  }
}

/** Our own files are replaced by a rename. The broker writes those in its folders in place. */
function* unusableIn(folder: string, fileMode: number): Generator<string> {
  if (!mayUse(folder, R_OK | W_OK | X_OK)) return yield folder;
  for (const entry of entriesOf(folder)) {
    // Root has this folder at the top of a mounted disk.
    if (entry.name === 'lost+found') continue;
    const path = join(folder, entry.name);
    const isLinkToFolder = entry.isSymbolicLink() && existsSync(`${path}/.`);
    if (entry.isDirectory() || isLinkToFolder) yield* unusableIn(path, entry.name === 'tls' ? R_OK : R_OK | W_OK);
    else if (!mayUse(path, entry.name === 'store.lock' ? R_OK | W_OK : fileMode)) yield path;
  }
}

/** None if a running broker has just removed the folder. */
function entriesOf(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    return [];
  }
}

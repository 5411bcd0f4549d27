/**
 * The calls of `node:fs` for paths that may lie in another user's `.cotal`. For any other path they are the usual ones.
 *
 *   W1  What they create there belongs to the owner, who could not use it otherwise.
 *   W2  Root follows a link there only to a file or folder of the owner, or to a folder that is shared with the owner.
 *       In a shared folder, it opens only the owner's files. Without an owner, as in a Kubernetes Secret, root follows
 *       its own links inside the folder.
 *   W3  A link that changes during a call gains nothing: the folder is opened, checked, and then used through its
 *       descriptor. That takes `/proc`; without it, the folder's real path stands in.
 */
import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type Bounds, boundsOf, ForeignLinkError, isSharedWith, MAX_LINKS, otherOwnerOf } from './ownership.ts';

const { O_APPEND, O_CREAT, O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_RDONLY, O_WRONLY } = fs.constants;
/** None of them truncates, which would come before the check of the open file. */
const FLAGS = { r: O_RDONLY, a: O_WRONLY | O_CREAT | O_APPEND, wx: O_WRONLY | O_CREAT | O_EXCL } as const;

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

/** Closes the descriptor after `use`. */
export function withOpen<T>(descriptor: number, use: (descriptor: number) => T): T {
  try {
    return use(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

/** A path to what `path` was when it was opened. */
const pinned = (descriptor: number, path: string): string =>
  fs.existsSync('/proc/self/fd') ? `/proc/self/fd/${descriptor}` : fs.realpathSync(path);

/** Gives `use` a path to the folder that no link can change. Errors name `folder` in its place. */
function withPinned<T>(folder: string, use: (fixed: string) => T): T {
  return withOpen(fs.openSync(folder, O_RDONLY | O_DIRECTORY), (descriptor) => {
    const fixed = pinned(descriptor, folder);
    try {
      return use(fixed);
    } catch (error) {
      const texts = error as Record<string, string | undefined>;
      for (const key of ['message', 'path', 'dest']) texts[key] &&= texts[key].replace(`${fixed}/`, () => `${folder}/`);
      throw error;
    }
  });
}

/** @param use A shared folder lets the owner change its `entries`, but gives no right to the `content` of others' files. */
function mustBeWithin({ folder, uid }: Bounds, fixed: string, path: string, use: 'entries' | 'content'): void {
  const stats = fs.statSync(fixed);
  if (stats.uid === uid) return;
  const real = fs.realpathSync.native(fixed);
  if (`${real}/`.startsWith(`${folder}/`) || (use === 'entries' && isSharedWith(uid, stats))) return;
  throw new ForeignLinkError(path, real, uid);
}

/** For a call that does not follow a link in the last part of its path. */
export function atEntry<T>(path: string, use: (entry: string) => T): T {
  const bounds = boundsOf(dirname(path));
  if (bounds === undefined) return use(path);
  return withPinned(dirname(path), (fixed) => {
    mustBeWithin(bounds, fixed, path, 'entries');
    return use(join(fixed, basename(path)));
  });
}

/** @throws EPERM, and leaves no file, if a user who is neither the owner nor root would create it. */
function openEntry(path: string, entry: string, flags: number, mode?: number): number {
  const owner = flags & O_CREAT ? otherOwnerOf(path) : undefined;
  if (owner === undefined) return fs.openSync(entry, flags, mode);
  let descriptor: number;
  try {
    descriptor = fs.openSync(entry, flags | O_EXCL, mode);
  } catch (error) {
    if (codeOf(error) !== 'EEXIST' || flags & O_EXCL) throw error;
    return fs.openSync(entry, flags, mode);
  }
  try {
    handOver(path, descriptor);
    return descriptor;
  } catch (error) {
    fs.closeSync(descriptor);
    fs.unlinkSync(entry);
    throw error;
  }
}

/** It goes by the file, because some file systems give all files to one user. */
function handOver(path: string, descriptor: number): void {
  const owner = otherOwnerOf(path);
  if (owner && fs.fstatSync(descriptor).uid !== owner.uid) fs.fchownSync(descriptor, owner.uid, owner.gid);
}

/** @throws ForeignLinkError, as all calls here do, or the system's error. */
export function openSync(path: string, how: keyof typeof FLAGS | number, mode?: number): number {
  const flags = typeof how === 'number' ? how : FLAGS[how];
  const bounds = boundsOf(dirname(path));
  if (bounds === undefined) return openEntry(path, path, flags, mode);
  const follow = (target: string, links: number, isForeign: boolean): number =>
    withPinned(dirname(target), (fixed) => {
      const entry = join(fixed, basename(target));
      const found = fs.lstatSync(entry, { throwIfNoEntry: false });
      if (found?.isSymbolicLink() && !(flags & (O_NOFOLLOW | O_EXCL)) && links < MAX_LINKS) {
        const isOwn = found.uid === 0 && bounds.uid === undefined;
        return follow(resolve(fs.realpathSync.native(fixed), fs.readlinkSync(entry)), links + 1, isForeign || !isOwn);
      }
      const check = (stats: fs.Stats | undefined): void => {
        if (stats !== undefined && (stats.uid === bounds.uid || isSharedWith(bounds.uid, stats))) return;
        const isLinked = stats !== undefined && (isForeign || (stats.isFile() && stats.nlink > 1));
        if (isLinked) throw new ForeignLinkError(path, target, bounds.uid);
        mustBeWithin(bounds, fixed, path, stats === undefined ? 'entries' : 'content');
      };
      check(found);
      const descriptor = openEntry(path, entry, flags | O_NOFOLLOW, mode);
      try {
        check(fs.fstatSync(descriptor));
        return descriptor;
      } catch (error) {
        fs.closeSync(descriptor);
        throw error;
      }
    });
  return follow(path, 0, false);
}

export const readFileSync = (path: string): Buffer => withOpen(openSync(path, 'r'), (file) => fs.readFileSync(file));

export const appendFileSync = (path: string, text: string): void =>
  withOpen(openSync(path, 'a'), (file) => fs.writeFileSync(file, text));

export const truncateSync = (path: string): void => withOpen(openSync(path, O_WRONLY), fs.ftruncateSync);

/** Replaces `to`. The owner gets no copy of what another user has in the workspace. @param mode Default: that of `from`. */
export function copyFile(from: string, to: string, mode?: number): void {
  withOpen(openSync(from, 'r'), (source) => {
    const stats = fs.fstatSync(source);
    rmSync(to, { force: true });
    const created = atEntry(to, (entry) => fs.openSync(entry, 'wx', 0o600));
    withOpen(created, (copy) => {
      fs.copyFileSync(pinned(source, from), pinned(copy, to), fs.constants.COPYFILE_FICLONE);
      const owner = otherOwnerOf(from);
      if (owner === undefined || owner.uid === stats.uid) handOver(to, copy);
      fs.fchmodSync(copy, mode ?? stats.mode & 0o777);
    });
  });
}

export const readdirSync = (folder: string): string[] =>
  atEntry(join(folder, 'any'), (entry) => fs.readdirSync(dirname(entry)));

export const renameSync = (from: string, to: string): void =>
  atEntry(from, (source) => atEntry(to, (target) => fs.renameSync(source, target)));

export const symlinkSync = (text: string, path: string): void => atEntry(path, (entry) => fs.symlinkSync(text, entry));

export const unlinkSync = (path: string): void => atEntry(path, fs.unlinkSync);

/** Removes no folder. */
export function rmSync(path: string, { force = false }: { force?: boolean } = {}): void {
  try {
    atEntry(path, (entry) => fs.rmSync(entry, { force }));
  } catch (error) {
    if (!force || codeOf(error) !== 'ENOENT') throw error;
  }
}

/** Creates a folder and its missing parents. Returns the first one that it has created. */
export function makeFolder(path: string, mode?: number): string | undefined {
  const folder = resolve(path);
  if ((otherOwnerOf(folder) ?? boundsOf(folder)) === undefined) return fs.mkdirSync(folder, { recursive: true, mode });
  if (fs.existsSync(folder)) return atEntry(join(folder, 'any'), () => undefined);
  const first = makeFolder(dirname(folder), mode);
  atEntry(folder, (entry) => {
    // Another process may have been faster.
    if (fs.mkdirSync(entry, { recursive: true, mode }) === undefined) return;
    try {
      withOpen(fs.openSync(entry, O_RDONLY | O_DIRECTORY | O_NOFOLLOW), (made) => handOver(folder, made));
    } catch (error) {
      fs.rmdirSync(entry);
      throw error;
    }
  });
  return first ?? folder;
}

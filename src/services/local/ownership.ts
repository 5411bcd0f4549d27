/**
 * Everything in a `.cotal` belongs to the owner of that folder. What root writes there for a service user is handed over, or
 * the service could not read it at its next start.
 */
import { spawnSync } from 'node:child_process';
import {
  accessSync,
  closeSync,
  constants,
  fchownSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readlinkSync,
  realpathSync,
  rmdirSync,
  rmSync,
  type Stats,
  statSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { Plane3Error } from '../../domain/errors/catalogue.ts';

interface Owner {
  /** The `.cotal` that the path is in. */
  readonly folder: string;
  readonly uid: number;
  readonly gid: number;
}

const WRITABLE_BY_OTHERS = 0o022;

const ownUid = (): number => process.geteuid?.() ?? 0;

/** Undefined for a path outside of a `.cotal`, and before that folder exists. */
export function ownerOf(path: string): Owner | undefined {
  for (let folder = resolve(path); dirname(folder) !== folder; folder = dirname(folder)) {
    if (basename(folder) !== '.cotal') continue;
    const stats = ownerStats(folder);
    return stats && { folder, uid: stats.uid, gid: stats.gid };
  }
  return undefined;
}

/** A `.cotal` that root has opened to others, such as a mounted volume, belongs to the user who has started its mesh. */
function ownerStats(folder: string): Stats | undefined {
  const stats = statsOf(folder);
  if (stats?.uid !== 0 || (stats.mode & WRITABLE_BY_OTHERS) === 0) return stats;
  return statsOf(join(folder, 'auth')) ?? statsOf(join(folder, 'broker'));
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

/**
 * Gives a new file to the owner. It goes by the file, because some file systems give all files to one user.
 * @throws EPERM for a user who is neither the owner nor root.
 * @throws Plane3Error `file.unwritable` if a link has led out of the owner's folders. With such a link, the owner could
 *   otherwise get a file anywhere in the system.
 */
export function handOver(path: string, descriptor: number): void {
  const owner = ownerOf(path);
  if (owner === undefined || fstatSync(descriptor).uid === owner.uid) return;
  const folder = dirname(realPathOf(path, descriptor));
  if (ownerOf(folder)?.uid !== owner.uid && !isWithinFolderOf(owner.uid, folder)) {
    const reason = `a link leads to ${folder}, which does not belong to ${userName(owner.uid)}`;
    throw new Plane3Error('file.unwritable', { path, reason });
  }
  fchownSync(descriptor, owner.uid, owner.gid);
}

/** Where the system can tell, this goes by the descriptor: a link may have changed since the file was opened. */
function realPathOf(path: string, descriptor: number): string {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`);
  } catch {
    return realpathSync(path);
  }
}

const isWithinFolderOf = (uid: number, folder: string): boolean =>
  statsOf(folder)?.uid === uid || (dirname(folder) !== folder && isWithinFolderOf(uid, dirname(folder)));

/** The same for a path that is no link. */
export function handOverPath(path: string): void {
  const owner = ownerOf(path);
  if (owner === undefined || lstatSync(path).uid === owner.uid) return;
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    handOver(path, descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Creates a folder and its missing parents for the owner, or else none. Returns the first one that it has created. */
export function makeFolder(path: string, mode: number): string | undefined {
  const folder = resolve(path);
  const first = mkdirSync(folder, { recursive: true, mode });
  if (first === undefined) return first;
  const made: string[] = [];
  for (let each = folder; each !== dirname(first); each = dirname(each)) made.push(each);
  try {
    for (const each of made.toReversed()) handOverPath(each);
  } catch (error) {
    for (const each of made) rmdirSync(each);
    throw error;
  }
  return first;
}

/** Before another user writes a file in place, creates it for the owner unless it exists. */
export function makeFile(path: string, mode: number): void {
  const isOwner = (ownerOf(path)?.uid ?? ownUid()) === ownUid();
  if (isOwner || lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
  const descriptor = openSync(path, 'wx', mode);
  try {
    handOver(path, descriptor);
  } catch (error) {
    rmSync(path);
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

export function mayUse(path: string, mode: number = constants.W_OK): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT';
  }
}

export function userName(uid: number): string {
  const { status, stdout } = spawnSync('id', ['-nu', String(uid)], { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : String(uid);
}

const quoted = (path: string): string => (/^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", `'\\''`)}'`);

/** The command with which root gives a whole `.cotal` to the user of this process. */
export const chownCommand = (folder: string): string => `chown -R ${userName(ownUid())} ${quoted(folder)}`;

/** Whose a path is that this process may not use, and what to do. Undefined if its owner is not the obstacle. */
export function ownerAdvice(path: string): string | undefined {
  const owner = ownerOf(path);
  if (owner === undefined) return undefined;
  const chown = chownCommand(owner.folder);
  if (owner.uid !== ownUid()) {
    return `the workspace belongs to ${userName(owner.uid)}: run the command as that user, or have root run "${chown}"`;
  }
  for (let part = resolve(path); part !== owner.folder; part = dirname(part)) {
    const uid = statsOf(part)?.uid ?? owner.uid;
    if (uid !== owner.uid) return `${basename(part)} belongs to ${userName(uid)}: have root run "${chown}"`;
  }
  return undefined;
}

/** The reason of a failed call on a path: `text`, and after a denial the advice. */
export function withOwnerAdvice(text: string, error: unknown, path: string): string {
  const { code = '' } = error as NodeJS.ErrnoException;
  const advice = ['EACCES', 'EPERM'].includes(code) ? ownerAdvice(path) : undefined;
  return advice === undefined ? text : `${text}; ${advice}`;
}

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
  lchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  rmSync,
  type Stats,
  statSync,
} from 'node:fs';
import { basename, dirname, resolve } from 'node:path';

interface Owner {
  /** The `.cotal` that the path is in. */
  readonly folder: string;
  readonly uid: number;
  readonly gid: number;
}

const ownUid = (): number => process.geteuid?.() ?? 0;

/** Undefined for a path outside of a `.cotal`, and before that folder exists. */
export function ownerOf(path: string): Owner | undefined {
  for (let folder = resolve(path); dirname(folder) !== folder; folder = dirname(folder)) {
    if (basename(folder) !== '.cotal') continue;
    const stats = statsOf(folder);
    return stats && { folder, uid: stats.uid, gid: stats.gid };
  }
  return undefined;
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
 */
export function handOver(path: string, descriptor: number): void {
  const owner = ownerOf(path);
  if (owner !== undefined && fstatSync(descriptor).uid !== owner.uid) fchownSync(descriptor, owner.uid, owner.gid);
}

/** The same for a path. It follows no link. */
export function handOverPath(path: string): void {
  const owner = ownerOf(path);
  if (owner !== undefined && lstatSync(path).uid !== owner.uid) lchownSync(path, owner.uid, owner.gid);
}

/** Creates a folder and its missing parents for the owner. Returns the first one that it has created. */
export function makeFolder(path: string, mode: number): string | undefined {
  const folder = resolve(path);
  const first = mkdirSync(folder, { recursive: true, mode });
  if (first === undefined) return first;
  for (let made = folder; made !== dirname(first); made = dirname(made)) handOverPath(made);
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

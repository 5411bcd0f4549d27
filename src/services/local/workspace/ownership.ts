/** Everything in a `.cotal` belongs to the owner of that folder. This finds that user, and words what to do about a denial. */
import { spawnSync } from 'node:child_process';
import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  type Stats,
  statSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { terminalText } from '../../../domain/terminal-text.ts';

interface Owner {
  /** The `.cotal` that the path is in. */
  readonly folder: string;
  readonly uid: number;
  readonly gid: number;
}

const WRITABLE_BY_OTHERS = 0o022;
/** As in Linux. */
export const MAX_LINKS = 40;

const ownUid = (): number => process.geteuid?.() ?? 0;

function cotalFolderOf(path: string): string | undefined {
  for (let folder = resolve(path); dirname(folder) !== folder; folder = dirname(folder)) {
    if (basename(folder) === '.cotal') return folder;
  }
  return undefined;
}

/** Undefined for a path outside of a `.cotal`, and before that folder exists. */
export function ownerOf(path: string): Owner | undefined {
  const folder = cotalFolderOf(path);
  if (folder === undefined) return undefined;
  const stats = ownerStats(folder);
  return stats && { folder, uid: stats.uid, gid: stats.gid };
}

/** Undefined also if the owner is the user of this process. */
export function otherOwnerOf(path: string): Owner | undefined {
  const owner = ownerOf(path);
  return owner?.uid === ownUid() ? undefined : owner;
}

/** A `.cotal` that root has opened to others, such as a mounted volume, belongs to the user who has started its mesh. */
function ownerStats(folder: string): Stats | undefined {
  const stats = statsOf(folder);
  if (stats?.uid !== 0 || (stats.mode & WRITABLE_BY_OTHERS) === 0) return stats;
  return statsOf(join(folder, 'auth')) ?? statsOf(join(folder, 'broker'));
}

function statsOf(path: string): Stats | undefined {
  try {
    return ownUid() === 0 ? lstatSync(behindRootsLinks(path)) : statSync(path);
  } catch {
    return undefined;
  }
}

/** Follows only the links that root has made. With any other, a user could pass for whoever has its target. */
function behindRootsLinks(path: string, links = 0): string {
  const stats = lstatSync(path);
  if (!stats.isSymbolicLink() || stats.uid !== 0 || links === MAX_LINKS) return path;
  return behindRootsLinks(resolve(realpathSync(dirname(path)), readlinkSync(path)), links + 1);
}

/** Where a path in a `.cotal` may lead root: into that folder, given by its real path, and to what its owner has. */
export interface Bounds {
  readonly folder: string;
  /** Undefined while the folder has no owner. */
  readonly uid: number | undefined;
}

/** Undefined if the path needs none: this process is not root's, or the path is in no `.cotal`, or in root's own. */
export function boundsOf(path: string): Bounds | undefined {
  const folder = ownUid() === 0 ? cotalFolderOf(path) : undefined;
  if (folder === undefined) return undefined;
  const uid = ownerStats(folder)?.uid;
  if (uid === 0) return undefined;
  if (!existsSync(folder)) return { folder, uid };
  const target = behindRootsLinks(folder);
  return { folder: join(realpathSync(dirname(target)), basename(target)), uid };
}

const ALL_FOR_GROUP = 0o070;
const STICKY = 0o1000;
const groupsByUid = new Map<number, readonly number[]>();

/** Whether a user may create, replace and remove every entry of a folder through its group, as on a shared volume. */
export function isSharedWith(uid: number | undefined, folder: Stats): boolean {
  if (uid === undefined || !folder.isDirectory()) return false;
  return (folder.mode & (ALL_FOR_GROUP | STICKY)) === ALL_FOR_GROUP && groupsOf(uid).includes(folder.gid);
}

/** None for a user whom the system does not know. The group of a user's file proves nothing, as it may be inherited. */
function groupsOf(uid: number): readonly number[] {
  let groups = groupsByUid.get(uid);
  if (groups === undefined) {
    const { status, stdout } = spawnSync('id', ['-G', String(uid)], { encoding: 'utf8' });
    if (status !== 0) return [];
    groups = stdout.trim().split(' ').map(Number);
    groupsByUid.set(uid, groups);
  }
  return groups;
}

/** A link leads out of the bounds. It has the fields of the system's own denial, so that no caller takes the file for missing. */
export class ForeignLinkError extends Error {
  readonly code = 'EACCES';
  readonly syscall = 'open';
  readonly path: string;

  constructor(path: string, target: string, uid: number | undefined) {
    const owner = uid === undefined ? 'the workspace' : userName(uid);
    super(
      `a link leads to ${terminalText(target)}, which does not belong to ${owner}; remove the link, or do not run this as root`,
    );
    this.path = path;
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

/** The command with which the owner of a folder lets itself read and write everything in it. */
export const chmodCommand = (folder: string): string => `chmod -R u+rwX ${quoted(folder)}`;

/** Whose a path is that this process may not use, and what to do. Undefined if its owner is not the obstacle. */
export function ownerAdvice(path: string): string | undefined {
  const owner = ownerOf(path);
  if (owner === undefined) return folderAdvice(path);
  const chown = chownCommand(owner.folder);
  if (owner.uid !== ownUid()) {
    return `the workspace belongs to ${userName(owner.uid)}: run the command as that user, or have root run "${chown}" (uid ${ownUid()})`;
  }
  for (let part = resolve(path); part !== owner.folder; part = dirname(part)) {
    const uid = statsOf(part)?.uid ?? owner.uid;
    if (uid !== owner.uid) return `${basename(part)} belongs to ${userName(uid)}: have root run "${chown}"`;
  }
  return undefined;
}

/** For a new file in another user's folder. It has the uid, because the host of a container does not know the user's name. */
function folderAdvice(path: string): string | undefined {
  if (path === '' || existsSync(path)) return undefined;
  let folder = dirname(resolve(path));
  while (!existsSync(folder)) folder = dirname(folder);
  const { uid } = statSync(folder);
  if (ownUid() === 0 || uid === ownUid() || mayUse(folder)) return undefined;
  // A folder with content may be one of the system.
  const isEmpty = mayUse(folder, constants.R_OK) && readdirSync(folder).every((name) => name === 'lost+found');
  const remedy = isEmpty ? `run "chown ${ownUid()} ${quoted(folder)}"` : 'give this uid access';
  return `${folder} belongs to ${userName(uid)}, and this is uid ${ownUid()}: use another folder, or have root ${remedy} (for a bind mount, on the host's folder)`;
}

/** The reason of a failed call on a path: `text`, and after a denial the advice. */
export function withOwnerAdvice(text: string, error: unknown, path: string): string {
  if (error instanceof ForeignLinkError) return error.message;
  const { code = '' } = error as NodeJS.ErrnoException;
  const advice = ['EACCES', 'EPERM'].includes(code) ? ownerAdvice(path) : undefined;
  return advice === undefined ? text : `${text}; ${advice}`;
}

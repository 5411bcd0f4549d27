/** Tells what a path that a user has named leads to. */
import { fstatSync, lstatSync, realpathSync, statSync } from 'node:fs';

export type FileKind = 'file' | 'folder' | 'pipe' | 'socket' | 'device';

/** Follows links. Undefined if the path leads nowhere or cannot be examined; opening it then reports the cause. */
export function kindOf(path: string): FileKind | undefined {
  try {
    const stats = statSync(path);
    if (stats.isFile()) return 'file';
    if (stats.isDirectory()) return 'folder';
    if (stats.isFIFO()) return 'pipe';
    return stats.isSocket() ? 'socket' : 'device';
  } catch {
    return undefined;
  }
}

/**
 * Says why a new file must not replace this path, or returns undefined if nothing speaks against that. A rename would
 * destroy a pipe, a device, or a link such as /dev/stdout.
 * @param followsLinks Whether the caller replaces the target of a link, and not the link itself.
 */
export function whyNotReplaceable(path: string, { followsLinks = false } = {}): string | undefined {
  const kind = kindOf(path);
  if (kind === undefined || kind === 'folder') return undefined;
  if (kind !== 'file') return `it is a ${kind}`;
  if (followsLinks || !lstatSync(path).isSymbolicLink()) return undefined;
  if (isOpenAs(1, path)) return 'it is a link to stdout';
  return isOpenAs(2, path) ? 'it is a link to stderr' : undefined;
}

/** Whether the descriptor leads to the same file as a path, or as another descriptor. */
export function isOpenAs(descriptor: number, other: string | number): boolean {
  const open = fstatSync(descriptor, { bigint: true });
  const named = typeof other === 'number' ? fstatSync(other, { bigint: true }) : statSync(other, { bigint: true });
  return open.dev === named.dev && open.ino === named.ino;
}

/** Whether it is a pipe without a name, such as `<(…)`. On Linux that has no real path; on macOS its real path is in /dev/fd. */
export function isAnonymousPipe(path: string): boolean {
  if (kindOf(path) !== 'pipe') return false;
  try {
    return realpathSync.native(path).startsWith('/dev/fd/');
  } catch {
    return true;
  }
}

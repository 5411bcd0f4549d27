/** Writes files atomically, and reads JSON files through a schema. */
import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, lstatSync, readlinkSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { z } from 'zod';
import { messageOf, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { encodingOf, readUpTo } from './bounded-reads.ts';
import { boundsOf, withOwnerAdvice } from './ownership.ts';
import { makeFolder, openSync, readdirSync, renameSync, rmSync } from './workspace-fs.ts';

export const SECRET_FILE = 0o600;
export const SECRET_FOLDER = 0o700;

/**
 * Writes a file atomically, by a rename. Creates its folder if necessary. When this returns, everything is on disk.
 * @param may Called just before the rename. If it returns false, the old file stays.
 * @throws Plane3Error `file.unwritable` naming the path; the old file is unchanged.
 */
export function writeAtomic(
  path: string,
  data: string | Uint8Array,
  mode = 0o644,
  folderMode = 0o755,
  may: () => boolean = () => true,
): void {
  const fresh = `${path}.${process.pid}.${randomBytes(4).toString('hex')}.new`;
  try {
    const folder = dirname(resolve(path));
    const made = makeFolder(folder, folderMode);
    const file = openSync(fresh, 'wx', mode);
    try {
      writeFileSync(file, data);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    if (may()) renameSync(fresh, path);
    else rmSync(fresh);
    syncFolders(folder, made === undefined ? folder : dirname(made));
  } catch (error) {
    discard(fresh);
    throw error instanceof Plane3Error ? error : unwritable(path, error);
  }
}

function unwritable(path: string, error: unknown): Plane3Error {
  const reason = withOwnerAdvice((error as NodeJS.ErrnoException).code ?? String(error), error, path);
  return new Plane3Error('file.unwritable', { path, reason }, { cause: error });
}

/** Opens the log of a child process. @throws Plane3Error `file.unwritable` naming the path. */
export function openLog(path: string): number {
  try {
    return openSync(path, 'a', SECRET_FILE);
  } catch (error) {
    throw unwritable(path, error);
  }
}

/** The file that a path leads to. It need not exist yet. In another user's `.cotal`, root gets the path itself. */
export function targetOf(path: string): string {
  if (boundsOf(path) !== undefined) return path;
  // Unlike `existsSync`, this throws for links that form a loop.
  if (statSync(path, { throwIfNoEntry: false })) return realpathSync(path);
  const isLink = lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  return isLink ? targetOf(resolve(realpathSync(dirname(path)), readlinkSync(path))) : path;
}

/** A new file name is on disk only once its folder is synced. Syncs `folder` and its parents up to `top`. */
export function syncFolders(folder: string, top: string): void {
  const open = openSync(folder, 'r');
  try {
    fsyncSync(open);
  } finally {
    closeSync(open);
  }
  if (folder !== top) syncFolders(dirname(folder), top);
}

/**
 * Removes an unfinished file. Whatever prevented writing may prevent this too; the caller then reports the first error.
 */
function discard(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {}
}

/**
 * Text as editors and PowerShell save it: UTF-8, or UTF-16 with a byte order mark. The mark is dropped.
 * @throws TypeError with `fatal`, if it is neither.
 */
export function decodeText(bytes: Buffer, { fatal = false }: { fatal?: boolean } = {}): string {
  return new TextDecoder(encodingOf(bytes), { fatal }).decode(bytes);
}

/**
 * The text of a file, or undefined if there is no such file.
 * @throws Plane3Error `file.unreadable` naming the path.
 */
export function readIfThere(path: string, limitMiB = 64): string | undefined {
  try {
    return decodeText(readUpTo(path, limitMiB));
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw unreadable(path, error);
  }
}

function unreadable(path: string, error: unknown): Plane3Error {
  const reason = withOwnerAdvice((error as NodeJS.ErrnoException).code ?? messageOf(error), error, path);
  return new Plane3Error('file.unreadable', { path, reason }, { cause: error });
}

/** The names in a folder; none if there is no such folder. */
export function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw isDenied(error) ? unreadable(folder, error) : error;
  }
}

/**
 * Reads a JSON file through a schema. Undefined if there is no such file.
 * @throws Plane3Error `file.unreadable` naming the path and the invalid field, but not its value, which may be secret.
 */
export function readJsonFile<T>(path: string, schema: z.ZodType<T>): T | undefined {
  const text = readIfThere(path);
  if (text === undefined) return undefined;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    const where = / \(line \d+ column \d+\)$/.exec(String(error))?.[0] ?? '';
    throw new Plane3Error('file.unreadable', { path, reason: `it is not JSON${where}` });
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const where = issue === undefined || issue.path.length === 0 ? 'it' : issue.path.join('.');
  throw new Plane3Error('file.unreadable', { path, reason: `${where} is not what it should be (${issue?.message})` });
}

/** Whether an error, or its cause, says that this user may not use a path, or that its file system is read-only. */
export function isDenied(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return ['EACCES', 'EPERM', 'EROFS'].includes((error as NodeJS.ErrnoException).code ?? '') || isDenied(error.cause);
}

/** Whether a process with this pid exists, whoever owns it. A zombie counts, because it still has its pid. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

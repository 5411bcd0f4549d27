/**
 * A name that only one process can hold. It is a symbolic link that leads nowhere; its text is the holder's pid and start
 * time, so a reused pid holds nothing. Such a link is created in one step, never overwrites, and needs no free space: a
 * mesh on a full disk can still be stopped. To remove the link of a dead holder, a process first reserves `<path>.heir`.
 * So only one at a time checks the holder again and removes its link.
 *
 * In another container, that pid means nothing. So for as long as its link exists, a holder keeps a kernel lock on a file
 * of its own, its *guard*: `<path>.<pid>-<start ticks>`. Without such locks, and up to 0.7.0, only the pid counts.
 */
import { closeSync, lstatSync, readlinkSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isSame, type RecordedIdentity } from '../../../domain/launcher/process-record.ts';
import { makeFolder, rmSync, symlinkSync, unlinkSync } from '../workspace/workspace-fs.ts';
import { lockState, takeLock } from './kernel-lock.ts';
import { inspectProcess, startOf } from './processes.ts';

export interface Holder {
  readonly pid: number;
  /** Set if the holder runs in another container, or on another machine. */
  readonly host?: string;
}

export type Reservation = { kind: 'taken'; release: () => void } | ({ kind: 'held' } & Holder);

/** The names that this process holds. Containers that start together can give their processes the same pid and start time. */
const own = new Set<string>();

/** Reserves the name for this process, or returns the current holder. */
export function reserve(path: string): Reservation {
  makeFolder(dirname(path));
  for (;;) {
    const holder = holderOf(path);
    if (holder !== undefined) return { kind: 'held', ...holder };
    if (textOf(path) !== undefined) removeDead(path);
    const reservation = textOf(path) === undefined ? create(path) : undefined;
    if (reservation !== undefined) return reservation;
  }
}

/** The current holder, or undefined if there is no living one. */
export function holderOf(path: string): Holder | undefined {
  const named = namedBy(path);
  if (named === undefined) return undefined;
  const { pid } = named;
  const isVisible = isSame(named, inspectProcess(pid));
  if (isVisible && (pid !== process.pid || own.has(resolve(path)))) return { pid };
  const guard = lockState(guardOf(path, named));
  if (isVisible && guard.kind === 'unavailable') return { pid };
  return guard.kind === 'held' ? { pid, host: guard.host } : undefined;
}

/** The pid of the current holder, or undefined if there is no living one. */
export const holderNow = (path: string): number | undefined => holderOf(path)?.pid;

/** Undefined if another process has created the link first. */
function create(path: string): Reservation | undefined {
  const { pid } = process;
  const start = startOf(pid);
  // Short enough for ext4 to keep it without a block: less than 60 bytes.
  const text = `${pid} ${start}`;
  const guardPath = guardOf(path, { pid, start });
  const guard = takeLock(guardPath);
  // Another container's process has this pid and start time.
  if (guard.kind === 'held') return { kind: 'held', pid, host: guard.host };
  const name = resolve(path);
  let isReleased = false;
  const release = (): void => {
    if (isReleased) return;
    isReleased = true;
    own.delete(name);
    try {
      if (textOf(path) === text) unlinkSync(path);
      rmSync(guardPath, { force: true });
    } finally {
      if (guard.kind === 'taken') closeSync(guard.descriptor);
    }
  };
  let isLinked = false;
  try {
    isLinked = link(text, path);
    if (isLinked) own.add(name);
  } finally {
    if (!isLinked) release();
  }
  return isLinked ? { kind: 'taken', release } : undefined;
}

/** Does nothing if another process is doing the same. */
function removeDead(path: string): void {
  const heir = reserve(`${path}.heir`);
  if (heir.kind === 'held') return;
  try {
    // A holder that releases the name and reserves it again has no guard in between, but its link is a new one then.
    const [stamp, dead] = [stampOf(path), namedBy(path)];
    if (stamp === undefined || holderOf(path) !== undefined || stampOf(path) !== stamp) return;
    if (dead !== undefined) rmSync(guardOf(path, dead), { force: true });
    unlinkSync(path);
  } finally {
    heir.release();
  }
}

function stampOf(path: string): string | undefined {
  const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false });
  return stats && `${stats.ino} ${stats.ctimeNs}`;
}

const guardOf = (path: string, { pid, start }: RecordedIdentity): string =>
  `${path}.${pid}-${/\d+$/.exec(start)?.[0] ?? 0}`;

function link(text: string, path: string): boolean {
  try {
    symlinkSync(text, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

/** Empty for a file that is no link: nobody holds that. Undefined if there is none. */
function textOf(path: string): string | undefined {
  try {
    return readlinkSync(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EINVAL') return '';
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw error;
  }
}

function namedBy(path: string): RecordedIdentity | undefined {
  const [, pid, start = ''] = /^([1-9]\d{0,9}) (.+)$/.exec(textOf(path) ?? '') ?? [];
  return pid === undefined ? undefined : { pid: Number(pid), start };
}

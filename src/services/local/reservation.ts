/**
 * A name that only one process of this machine can hold. It is a symbolic link that leads nowhere; its text is the
 * holder's pid and start time, so a reused pid holds nothing. Such a link is created in one step, never overwrites, and
 * needs no free space: a mesh on a full disk can still be stopped. To remove the link of a dead holder, a process first
 * reserves `<path>.heir`. So only one at a time checks the holder again and removes its link.
 */
import { mkdirSync, readlinkSync, symlinkSync, unlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { isSame } from '../../domain/launcher/process-record.ts';
import { inspectProcess, startOf } from './processes.ts';

export type Reservation = { kind: 'taken'; release: () => void } | { kind: 'held'; pid: number };

/** Reserves the name for this process, or returns the current holder. */
export function reserve(path: string): Reservation {
  mkdirSync(dirname(path), { recursive: true });
  // Short enough for ext4 to keep it without a block: less than 60 bytes.
  const mine = `${process.pid} ${startOf(process.pid)}`;
  while (!link(mine, path)) {
    const text = textOf(path);
    if (text === undefined) continue;
    const pid = livingPid(text);
    if (pid !== undefined) return { kind: 'held', pid };
    removeDead(path, text);
  }
  return { kind: 'taken', release: () => removeIf(path, mine) };
}

/** The pid of the current holder, or undefined if there is no living one. */
export const holderNow = (path: string): number | undefined => livingPid(textOf(path) ?? '');

/** Does nothing if another process is doing the same. */
function removeDead(path: string, text: string): void {
  const heir = reserve(`${path}.heir`);
  if (heir.kind === 'held') return;
  try {
    removeIf(path, text);
  } finally {
    heir.release();
  }
}

function removeIf(path: string, text: string): void {
  if (textOf(path) === text) unlinkSync(path);
}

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

function livingPid(text: string): number | undefined {
  const [, pid, start = ''] = /^([1-9]\d{0,9}) (.+)$/.exec(text) ?? [];
  return pid !== undefined && isSame({ pid: Number(pid), start }, inspectProcess(Number(pid)))
    ? Number(pid)
    : undefined;
}

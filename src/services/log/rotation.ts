/**
 * Bounds log files. Several processes append to one, some through descriptors that they cannot reopen. So a full log is
 * copied to `NAME.1` and then emptied in place; a line that is written between the two steps is lost.
 */
import { statSync } from 'node:fs';
import { copyFile, renameSync, rmSync, truncateSync } from '../local/workspace/workspace-fs.ts';

export const LOG_BYTES: number = 8 * 1024 * 1024;
const CHECK_EVERY_MS = 10_000;

/** Checks the logs now and for as long as the process runs. */
export function keepBounded(logs: () => readonly string[]): void {
  const check = (): void => {
    try {
      for (const log of logs()) rotateIfFull(log);
    } catch {
      // The work goes on without its log; a line that cannot be written is reported.
    }
  };
  check();
  setInterval(check, CHECK_EVERY_MS).unref();
}

const isFull = (path: string): boolean => (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > LOG_BYTES;

function rotateIfFull(log: string): void {
  if (!isFull(log)) return;
  const copy = `${log}.${process.pid}.new`;
  try {
    copyFile(log, copy);
    // Another process may have emptied the log just now.
    if (isFull(copy)) renameSync(copy, `${log}.1`);
  } finally {
    rmSync(copy, { force: true });
    // Also without room for the copy: that is when the room is needed.
    if (isFull(log)) truncateSync(log);
  }
}

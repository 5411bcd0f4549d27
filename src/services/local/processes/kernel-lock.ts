/**
 * A lock that the kernel holds: flock(2) on an open file. Unlike a pid, it means the same in every container that has the
 * file. It lasts until the last descriptor of that open file is closed, also one that a child process has inherited.
 * Node.js has no call for it, so the program `flock` locks a descriptor of ours. The file names its holder's host.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, constants, fstatSync, ftruncateSync, lstatSync, readSync, writeSync } from 'node:fs';
import { hostname } from 'node:os';
import { messageOf } from '../../../domain/errors/catalogue.ts';
import { openSync } from '../workspace/workspace-fs.ts';

type Held = { readonly kind: 'held'; readonly host: string };
/** The system lacks `flock`, or the file system has no locks. */
type Unavailable = { readonly kind: 'unavailable'; readonly reason: string };
export type KernelLock = { readonly kind: 'taken'; readonly descriptor: number } | Held | Unavailable;
export type LockState = { readonly kind: 'free' } | Held | Unavailable;

/** How often a lock is tried that only `lockState` of other processes has, each for a moment. */
const ATTEMPTS = 100;
/** A service may run with a PATH that lacks the system's programs. */
const SYSTEM_PATH = '/usr/bin:/bin';

/** Locks the file without waiting, and creates it if necessary. Closing the descriptor releases the lock. */
export function takeLock(path: string): KernelLock {
  let descriptor: number;
  try {
    // The file is overwritten, also by root in another user's folder.
    descriptor = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o644);
  } catch (error) {
    // Another user's file can still be read, and that user may hold it.
    const state = lockState(path);
    return state.kind === 'held' ? state : { kind: 'unavailable', reason: messageOf(error) };
  }
  let state: LockState | undefined;
  try {
    state = lockExclusively(path, descriptor);
  } finally {
    if (state?.kind !== 'free') closeSync(descriptor);
  }
  if (state.kind !== 'free') return state;
  // The last holder may have removed the file since it was opened, and nobody would see a lock on that one.
  if (!isOpenAs(path, descriptor)) {
    closeSync(descriptor);
    return takeLock(path);
  }
  writeHost(descriptor);
  return { kind: 'taken', descriptor };
}

function isOpenAs(path: string, descriptor: number): boolean {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })?.ino === fstatSync(descriptor, { bigint: true }).ino;
}

function lockExclusively(path: string, descriptor: number): LockState {
  let state = flock(descriptor, '-x');
  for (let n = 1; n < ATTEMPTS && state.kind === 'held' && lockState(path).kind === 'free'; n++) {
    state = flock(descriptor, '-x');
  }
  return state;
}

/** Whether a process holds the lock. Changes nothing; a missing file is free. */
export function lockState(path: string): LockState {
  let descriptor: number;
  try {
    descriptor = openSync(path, 'r');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'ENOENT' ? { kind: 'free' } : { kind: 'unavailable', reason: messageOf(error) };
  }
  try {
    return flock(descriptor, '-s');
  } finally {
    closeSync(descriptor);
  }
}

/** Returns the state before the call: after `free`, the descriptor has the lock. */
function flock(descriptor: number, mode: '-x' | '-s'): LockState {
  const { status, signal, stderr, error } = spawnSync('flock', [mode, '-n', '3'], {
    env: { PATH: [process.env.PATH, SYSTEM_PATH].filter(Boolean).join(':') },
    stdio: ['ignore', 'ignore', 'pipe', descriptor],
    encoding: 'utf8',
  });
  if (error !== undefined) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return { kind: 'unavailable', reason: 'the program "flock" is not installed' };
    // Also if it is missing, and PATH has a folder of another user.
    if (code === 'EACCES') return { kind: 'unavailable', reason: 'this user can run no program "flock"' };
    // Any other failure to start it says nothing about the lock.
    throw error;
  }
  // Ctrl-C reaches the whole process group.
  if (signal === 'SIGINT' || signal === 'SIGTERM' || signal === 'SIGHUP') return flock(descriptor, mode);
  if (status === 0) return { kind: 'free' };
  if (status === 1 && stderr === '') return { kind: 'held', host: hostIn(descriptor) };
  return { kind: 'unavailable', reason: stderr.trim() || `"flock" ended with ${signal ?? status}` };
}

/** In place, because a new file would be another lock. */
function writeHost(descriptor: number): void {
  try {
    ftruncateSync(descriptor);
    writeSync(descriptor, `${hostname()}\n`, 0);
  } catch {
    // On a full disk, the lock holds without a name.
  }
}

function hostIn(descriptor: number): string {
  const bytes = Buffer.alloc(256);
  try {
    const text = bytes.toString('utf8', 0, readSync(descriptor, bytes, 0, bytes.length, 0));
    return /^([\w.-]+)\n/.exec(text)?.[1] ?? 'unknown';
  } catch {
    // On SMB, only its holder can read a locked file.
    return 'unknown';
  }
}

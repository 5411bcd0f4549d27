/**
 * Records of running processes, under `<root>/.cotal/`. A process writes its own record once it serves the space, and
 * removes it only while it names that process. Readers check a record before they trust it.
 *
 *   <what>.<key>.pid             the process that serves the space: its pid and start time
 *   <what>.<key>.starting.<pid>  a process that does not serve yet, or has stopped serving but still runs; this file
 *                                ensures that it can be found and stopped
 *   <what>.<key>.pid.stopping    the reservation of whoever is stopping the process
 *   <what>.<key>.stopped         the process is meant to stay stopped; checked before it is started again
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import {
  judgeRecord,
  type RecordedIdentity,
  type RecordedProcess,
  type RecordVerdict,
  readCommand,
  readRecord,
  recordText,
  type StoredRecord,
} from '../../../domain/launcher/process-record.ts';
import { spaceKey } from '../../../domain/names.ts';
import type { ProcessRecord } from '../../ports.ts';
import { defaultSpace } from '../workspace/default-space.ts';
import { readIfThere, writeAtomic } from '../workspace/files.ts';
import { cotalFolder } from '../workspace/workspace.ts';
import { readdirSync, renameSync, rmSync } from '../workspace/workspace-fs.ts';
import { otherHost } from './mesh-locks.ts';
import { searchRuns } from './process-search.ts';
import { inspectProcess, isCommandOf, startOf } from './processes.ts';

/** Identifies a process by workspace root, kind and space. */
export interface ProcessName {
  readonly root: string;
  readonly what: RecordedProcess;
  readonly space: string;
}

const nameOf = ({ what, space }: ProcessName): string => `${what}.${spaceKey(space)}`;
const pathOf = (name: ProcessName, end: string): string => join(cotalFolder(name.root), `${nameOf(name)}${end}`);

export const recordPath = (name: ProcessName): string => pathOf(name, '.pid');
export const logPath = (name: ProcessName): string => pathOf(name, '.log');
export const stoppingPath = (name: ProcessName): string => `${recordPath(name)}.stopping`;
const startingPath = (name: ProcessName, pid: number): string => pathOf(name, `.starting.${pid}`);
const stoppedPath = (name: ProcessName): string => pathOf(name, '.stopped');

/** Those in this process who keep one record: the runs of a part, which may overlap, and the host that restarts them. */
interface Keepers {
  readonly all: Set<ProcessRecord>;
  serving?: ProcessRecord | undefined;
}
const keepersByPath = new Map<string, Keepers>();

/** The record of the current process. Its files stay until the last one who has begun it removes it. */
export function processRecord(name: ProcessName): ProcessRecord {
  const path = recordPath(name);
  const mine = ownRecord(name);
  const keepers = keepersByPath.getOrInsertComputed(path, () => ({ all: new Set() }));
  const record: ProcessRecord = {
    begin: () => {
      if (keepers.serving === undefined) recordStarting(name, mine);
      keepers.all.add(record);
    },
    write: (may) => {
      if (readIfThere(path) !== recordText(mine)) writeAtomic(path, recordText(mine), undefined, undefined, may);
      // If `may` returned false, the process keeps its starting file and can still be found.
      if (readIfThere(path) !== recordText(mine)) return;
      rmSync(startingPath(name, process.pid), { force: true });
      keepers.serving = record;
    },
    leave: () => {
      if ((keepers.serving ?? record) !== record) return;
      keepers.serving = undefined;
      sweepStarting(name);
      // Renaming works even on a full disk. If it fails, the old record stays, and that leads to this process too.
      try {
        if (readIfThere(path) === recordText(mine)) renameSync(path, startingPath(name, process.pid));
        else recordStarting(name, mine);
      } catch {}
    },
    remove: () => {
      keepers.all.delete(record);
      if (keepers.all.size > 0) return record.leave();
      keepers.serving = undefined;
      sweepStarting(name);
      if (readIfThere(path) === recordText(mine)) rmSync(path, { force: true });
      rmSync(startingPath(name, process.pid), { force: true });
    },
  };
  return record;
}

/** Removes the starting files of dead processes. Otherwise a killed standby would later pass for the one that served. */
function sweepStarting(name: ProcessName): void {
  try {
    startingProcesses(name);
  } catch {
    // A file that cannot be read or removed must not prevent a stop.
  }
}

function ownRecord(name: ProcessName): StoredRecord {
  const isCommand = name.what === 'broker' || readCommand(name.what, process.argv) !== undefined;
  const embeddedIn = isCommand ? undefined : folderIdentity(name.root);
  return { pid: process.pid, start: startOf(process.pid), ...(embeddedIn && { embeddedIn }) };
}

function folderIdentity(root: string): string | undefined {
  const folder = statSync(cotalFolder(root), { bigint: true, throwIfNoEntry: false });
  return folder && `${folder.dev}:${folder.ino}`;
}

/** Records that a process is starting. Called by the process itself or by its launcher, whichever is first. */
export const recordStarting = (name: ProcessName, process: RecordedIdentity): void =>
  writeAtomic(startingPath(name, process.pid), recordText(process));

/** Writes the record for a process that cannot do it itself: the broker. */
export const recordOther = (name: ProcessName, process: RecordedIdentity): void =>
  writeAtomic(recordPath(name), recordText(process));

export type RecordReading = { readonly kind: 'none' } | RecordVerdict;

/**
 * Reads and checks the record of a process. An unreadable one is `stale`, but does not prove that the process is dead.
 */
export const readProcess = (name: ProcessName): RecordReading => readVerified(name, recordPath(name));

function readVerified(name: ProcessName, path: string): RecordReading {
  const text = readIfThere(path);
  if (text === undefined) return { kind: 'none' };
  const record = readRecord(text);
  if ('reason' in record) return { kind: 'stale', reason: record.reason, dead: false };
  return judgeRecord(record, inspectProcess(record.pid), isCommandOf(name), folderIdentity(name.root));
}

/** Removes the record and the starting files that do not name a running process. */
export function clearStale(name: ProcessName): void {
  for (const path of allPaths(name)) if (readVerified(name, path).kind === 'stale') rmSync(path, { force: true });
}

/** All known processes with this name. One that starts to serve during the search may be in both fields. */
export interface KnownProcesses {
  readonly record: RecordReading;
  /** Commands that do not serve yet, or do not serve any more. */
  readonly starting: readonly RecordedIdentity[];
}

/**
 * Reads the record, and the starting files both before and after it, so that no process is missed. One that starts to
 * serve writes its record before it removes its starting file. One that stops serving turns its record into a starting
 * file by a rename. Removes the files of dead processes, unless the mesh runs in another container.
 */
export function knownProcesses(name: ProcessName): KnownProcesses {
  const before = startingProcesses(name);
  const record = readProcess(name);
  const after = startingProcesses(name).filter(({ pid }) => !before.some((known) => known.pid === pid));
  return { record, starting: [...before, ...after] };
}

/** The pid of a program that embeds this part, whether it serves or waits. Reads in the order of `knownProcesses`. */
export function hostOf(name: ProcessName): number | undefined {
  const [before] = startingProcesses(name, 'embedded');
  const record = readProcess(name);
  if (record.kind === 'embedded') return record.pid;
  return (before ?? startingProcesses(name, 'embedded')[0])?.pid;
}

/** Whether a command or a host runs this part, serving or not. */
export function hasProcess(name: ProcessName): boolean {
  const { record, starting } = knownProcesses(name);
  return record.kind === 'running' || starting.length > 0 || hostOf(name) !== undefined;
}

/** Whether nothing runs this part, because the program that embeds it has crashed or was killed. */
export const hasLostHost = (name: ProcessName): boolean =>
  !hasProcess(name) && allPaths(name).some((path) => 'wasHost' in readVerified(name, path));

/** Daemons or managers that run although no file names them. */
export function unrecordedProcesses(name: ProcessName): RecordedIdentity[] {
  const { root, what, space } = name;
  if (what === 'broker') return [];
  const found = searchRuns(root, what).filter((run) => (run.space ?? defaultSpace(root)) === space);
  const recorded = [...new Set(recordedSpaces(root, what))].flatMap((each) => {
    const { record, starting } = knownProcesses({ root, what, space: each });
    return record.kind === 'running' ? [record, ...starting] : starting;
  });
  return found
    .filter(({ pid }) => !recorded.some((each) => each.pid === pid))
    .map(({ pid, start }) => ({ pid, start }));
}

/** Writes a lost record again, if only one process can be meant. Returns whether it did. */
export function restoreRecord(name: ProcessName): boolean {
  if (['running', 'embedded'].includes(readProcess(name).kind)) return false;
  const [only, ...others] = unrecordedProcesses(name);
  if (only === undefined || others.length > 0) return false;
  recordOther(name, only);
  return true;
}

function startingPaths(name: ProcessName): string[] {
  const head = `${nameOf(name)}.starting.`;
  // Skip temporary files, which have a suffix after the pid: another process is still writing them.
  const files = filesOf(name.root).filter((file) => file.startsWith(head) && /^\d+$/.test(file.slice(head.length)));
  return files.map((file) => join(cotalFolder(name.root), file));
}

const allPaths = (name: ProcessName): string[] => [recordPath(name), ...startingPaths(name)];

function startingProcesses(name: ProcessName, kind: 'running' | 'embedded' = 'running'): RecordedIdentity[] {
  return startingPaths(name).flatMap((path) => {
    const seen = readVerified(name, path);
    if (seen.kind === kind) return [{ pid: seen.pid, start: seen.start }];
    // Without a record, this file is kept, because it alone shows that a killed host embedded the part.
    if ('wasHost' in seen && readProcess(name).kind === 'none') return [];
    if (seen.kind === 'stale' && otherHost(name.root) === undefined) rmSync(path, { force: true });
    return [];
  });
}

/** The mark is empty, because a full disk has no room for more. */
export const markStopped = (name: ProcessName): void => writeAtomic(stoppedPath(name), '');
export const clearStopped = (name: ProcessName): void => rmSync(stoppedPath(name), { force: true });
export const isStopped = (name: ProcessName): boolean => readIfThere(stoppedPath(name)) !== undefined;

/** Spaces that have a record of this kind, whether it is still valid or not. */
export const recordedSpaces = (root: string, what: RecordedProcess): string[] =>
  filesOf(root).flatMap((file) => {
    const [, key] = new RegExp(`^${what}\\.([0-9a-f]+)\\.(?:pid|starting\\.\\d+)$`).exec(file) ?? [];
    return key === undefined ? [] : [Buffer.from(key, 'hex').toString('utf8')];
  });

function filesOf(root: string): string[] {
  try {
    return readdirSync(cotalFolder(root));
  } catch {
    return [];
  }
}

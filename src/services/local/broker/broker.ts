/**
 * Starts and stops the mesh's nats-server. It runs in a session of its own, so that Ctrl-C in a terminal does not reach
 * it, and holds the lock of its store. It counts as started once a client has connected with a real credential; an open port proves nothing.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { messageOf, Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spaceKey } from '../../../domain/names.ts';
import type { StdioMask } from '../processes/inherited-descriptors.ts';
import { takeLock } from '../processes/kernel-lock.ts';
import { storeLockPath } from '../processes/mesh-locks.ts';
import { isAlive, namesIn, openLog, readIfThere, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { brokerFolder, configPath, cotalFolder, loadingConfigPath } from '../workspace/workspace.ts';
import { makeFolder, openSync, rmSync, truncateSync } from '../workspace/workspace-fs.ts';
import { type BrokerSettings, renderConfig } from './broker-config.ts';
import { brokerEnv } from './broker-env.ts';
import type { NatsServer } from './nats-binary.ts';

export interface BrokerStart extends BrokerSettings {
  readonly binary: NatsServer;
  /** A configuration to run as it is, in its folder, which must be the broker's folder of `root`. */
  readonly config?: string;
  /** File for the server's output. */
  readonly log: string;
  /** Connects with a real credential, to prove that clients can log in. Rejects until the server accepts it. */
  readonly dial: (url: string) => Promise<{ close(): Promise<void> }>;
  /** How long the server may take to answer once it listens. Default: 10 s. */
  readonly timeoutMs?: number;
  /** Called with the pid right after the spawn, so that it is recorded before anything else happens. */
  readonly onSpawn?: (pid: number) => void;
  /** Ends the wait for an answer. The process keeps running; the caller has to stop it. */
  readonly signal?: AbortSignal;
  /** Keeps the caller's descriptors from the server. */
  readonly mask?: StdioMask | undefined;
}

export type BrokerOutcome =
  | { kind: 'started'; pid: number; url: string; child: ChildProcess }
  | { kind: 'port-in-use'; port: number }
  | { kind: 'exited'; code: number | null; signal: NodeJS.Signals | null; lastLines: string[] }
  /** The server ran but did not answer, and was killed. `why`: the error of the last attempt to connect. */
  | { kind: 'silent'; why: string; lastLines: string[] };

const RETRY_MS = 10;
/**
 * How long the server may read its store. It listens only after that, which takes minutes for a large store, above all
 * after a crash. A server that is killed meanwhile starts over.
 */
export const STORE_MS = 3_600_000;
const LAST_LINES = 8;

export const brokerLog = (root: string, space: string): string =>
  join(cotalFolder(root), `broker.${spaceKey(space)}.log`);

/**
 * Starts a nats-server and waits until it answers. For any other outcome than `started`, no process is left running.
 * @throws Plane3Error `up.elsewhere` if another broker holds the lock of the store; nothing was changed then.
 */
export async function startBroker(start: BrokerStart): Promise<BrokerOutcome> {
  const { log } = start;
  const from = sizeOf(log);
  const child = spawnWithLock(start);
  const ended = endOf(child);
  const tail = () => lastLines(log, from);
  try {
    if (child.pid !== undefined) start.onSpawn?.(child.pid);
    const answer = await untilAnswered(child, start);
    if (answer.kind === 'answered') {
      child.unref();
      if (!start.isLoading) forgetCrashes(start.root, child.pid);
      return { kind: 'started', pid: child.pid ?? 0, url: answer.url, child };
    }
    if (answer.kind === 'silent') {
      child.kill('SIGKILL');
      await ended;
      return { kind: 'silent', why: answer.why, lastLines: tail() };
    }
  } catch (error) {
    if (start.signal?.aborted !== true) child.kill('SIGKILL');
    throw error;
  }
  const { code, signal } = await ended;
  const lines = tail();
  return lines.some((line) => line.includes('address already in use'))
    ? { kind: 'port-in-use', port: start.port }
    : { kind: 'exited', code, signal, lastLines: lines };
}

export function startError(
  outcome: Exclude<BrokerOutcome, { kind: 'started' }>,
  { host, log }: { host: string; log: string },
): Plane3Error {
  switch (outcome.kind) {
    case 'port-in-use':
      return new Plane3Error('up.port-in-use', { port: outcome.port, host });
    case 'exited': {
      const cause = outcome.signal ?? `exit code ${outcome.code ?? 'unknown'}`;
      return new Plane3Error('up.broker-exited', { cause, lines: outcome.lastLines.join(' | '), log });
    }
    case 'silent':
      return new Plane3Error('up.broker-silent', { why: outcome.why, log });
  }
}

/** The server inherits the lock, and this process keeps no descriptor of it. So it lasts exactly as long as the server. */
function spawnWithLock(start: BrokerStart): ChildProcess {
  const { binary, root, log, config, mask = [] } = start;
  makeFolder(brokerFolder(root), SECRET_FOLDER);
  const lock = takeLock(storeLockPath(root));
  if (lock.kind === 'held') throw new Plane3Error('up.elsewhere', { host: lock.host });
  const inherited = lock.kind === 'taken' ? [lock.descriptor] : [];
  const written = start.isLoading ? loadingConfigPath(root) : configPath(root);
  let output: number | undefined;
  try {
    if (config === undefined) writeAtomic(written, renderConfig(start), SECRET_FILE, SECRET_FOLDER);
    clearPorts(root);
    output = openLog(log);
    return spawn(binary.path, ['-c', config ?? written], {
      cwd: config && brokerFolder(root),
      detached: true,
      env: brokerEnv(),
      stdio: ['ignore', output, output, ...inherited, ...mask.slice(3 + inherited.length)],
    });
  } finally {
    if (output !== undefined) closeSync(output);
    for (const descriptor of inherited) closeSync(descriptor);
  }
}

type Answer = { kind: 'answered'; url: string } | { kind: 'silent'; why: string } | { kind: 'exited' };

async function untilAnswered(
  child: ChildProcess,
  { root, dial, signal, timeoutMs = 10_000 }: BrokerStart,
): Promise<Answer> {
  let deadline = performance.now() + STORE_MS;
  let why = 'its port is not known yet';
  while (child.exitCode === null && child.signalCode === null && child.pid !== undefined) {
    signal?.throwIfAborted();
    const url = portsOf(root, child.pid);
    if (url !== undefined) {
      deadline = Math.min(deadline, performance.now() + timeoutMs);
      try {
        const connection = await dial(url);
        await connection.close();
        return { kind: 'answered', url };
      } catch (error) {
        if (error instanceof Plane3Error && error.code === 'tls.untrusted') throw error;
        why = messageOf(error);
      }
    }
    if (performance.now() > deadline) return { kind: 'silent', why };
    await pause(RETRY_MS);
  }
  return { kind: 'exited' };
}

/** The ports files of this workspace, each with the pid of the server that wrote it. */
function portsFiles(root: string): { pid: number; path: string }[] {
  const folder = brokerFolder(root);
  return namesIn(folder)
    .filter((name) => name.endsWith('.ports'))
    .map((name) => ({ pid: Number(/_(\d+)\.ports$/.exec(name)?.[1] ?? 0), path: join(folder, name) }));
}

const portsSchema = z.object({ nats: z.array(z.string()).min(1) });

/** The URL in the ports file that the server with this pid wrote, or undefined if there is none yet. */
export function portsOf(root: string, pid: number): string | undefined {
  for (const { path } of portsFiles(root).filter((file) => file.pid === pid)) {
    const text = readIfThere(path);
    if (text === undefined || text === '') continue;
    try {
      const url = portsSchema.parse(JSON.parse(text)).nats[0];
      if (url !== undefined) return url;
    } catch {
      // The file is half written. The caller tries again.
    }
  }
  return undefined;
}

/** Resolves when the child has exited, or could not be started at all. */
function endOf(child: ChildProcess): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
  return new Promise((resolve) => {
    child.once('exit', (code, signal) => resolve({ code, signal }));
    child.once('error', () => resolve({ code: null, signal: null }));
  });
}

/** Stops a broker that this process started: SIGTERM, and SIGKILL after `graceMs`. */
export async function stopBroker(child: ChildProcess, graceMs = 15_000): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = once(child, 'exit');
  const kill = setTimeout(() => child.kill('SIGKILL'), graceMs);
  child.kill('SIGTERM');
  await gone;
  clearTimeout(kill);
}

/** Empties the ports files of dead brokers. Otherwise a reused pid would lead to an old port. The files stay for `hasCrashed`. */
function clearPorts(root: string): void {
  for (const { pid, path } of portsFiles(root)) {
    if (pid > 0 && !isAlive(pid)) truncateSync(path);
  }
}

/** Whether the store is as a crash has left it. A broker removes its ports file at a clean stop. No broker may run. */
export const hasCrashed = (root: string): boolean => portsFiles(root).some(({ pid }) => pid > 0);

/** Removes the ports files of earlier brokers, once the broker with the pid `own` has opened the store of every space. */
function forgetCrashes(root: string, own: number | undefined): void {
  for (const { pid, path } of portsFiles(root)) {
    if (pid > 0 && pid !== own) rmSync(path, { force: true });
  }
}

const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/** The last lines that were written to a file since it had `from` bytes. */
function lastLines(path: string, from: number): string[] {
  const size = sizeOf(path);
  const length = Math.min(size - from, 64 * 1024);
  if (length <= 0) return [];
  const bytes = Buffer.alloc(length);
  const file = openSync(path, 'r');
  try {
    readSync(file, bytes, 0, length, size - length);
  } finally {
    closeSync(file);
  }
  return bytes
    .toString('utf8')
    .split('\n')
    .filter((line) => line.trim() !== '')
    .slice(-LAST_LINES);
}

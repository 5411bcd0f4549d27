/**
 * Finds the nats-server of a workspace; one broker serves all its spaces. `up` records the process when it starts it.
 * Without that record, the broker is found in the process table.
 */

import type { ChildProcess } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { setImmediate } from 'node:timers';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { isSame, optionOf, type RecordedIdentity } from '../domain/launcher/process-record.ts';
import { causeOf } from '../domain/launcher/restart.ts';
import type { BrokerExit } from '../machines/launcher/launcher.machine.ts';
import { otherHost } from '../services/local/processes/mesh-locks.ts';
import { readProcess, recordedSpaces } from '../services/local/processes/process-record.ts';
import { searchBrokers } from '../services/local/processes/process-search.ts';
import { inspectProcess, realFolder, startOf } from '../services/local/processes/processes.ts';
import { configPath, loadingConfigPath } from '../services/local/workspace/workspace.ts';
import type { Stoppable } from '../services/ports.ts';
import { when } from './when.ts';

export function brokerOfRoot(root: string): RecordedIdentity | undefined {
  for (const space of recordedSpaces(root, 'broker')) {
    const record = readProcess({ root, what: 'broker', space });
    if (record.kind === 'running') return { pid: record.pid, start: record.start };
  }
  const found = searchBrokers(root).find(({ isOurs }) => isOurs);
  return found === undefined ? undefined : { pid: found.pid, start: found.start };
}

/** Whether the workspace's broker is one that only loads a backup. Nothing depends on such a one, and `up` never adopts it. */
export function hasLoadingBroker(root: string): boolean {
  const broker = brokerOfRoot(root);
  const seen = broker && inspectProcess(broker.pid);
  if (seen?.kind !== 'alive') return false;
  const path = loadingConfigPath(root);
  return seen.argv === undefined ? existsSync(path) : basename(optionOf(seen.argv, '-c') ?? '') === basename(path);
}

/** The host name of another container in which the mesh of this workspace runs; undefined if there is none. */
export const meshElsewhere = (root: string): string | undefined =>
  otherHost(root, () => brokerOfRoot(root) !== undefined);

/**
 * nats-server writes to its store by path. A broker whose files were moved or deleted can
 * therefore neither be used nor get a second one beside it.
 * @throws Plane3Error `up.store-in-use`
 */
export function refuseStrayBroker(root: string): void {
  for (const { pid, config } of searchBrokers(root)) {
    if (existsSync(config) && realFolder(config) === realFolder(configPath(root))) continue;
    throw new Plane3Error('up.store-in-use', { pid, config });
  }
}

const POLL_MS = 250;

/** Reports when the broker ends: at once for a child process, by polling for an adopted one. */
export function watchBroker(
  of: { pid: number; child: ChildProcess | undefined; isAsked: () => boolean },
  tell: (exit: BrokerExit) => void,
): Stoppable {
  const { pid, child } = of;
  const told = (code: number | null, signal: string | null) =>
    tell({ type: 'broker.exited', cause: causeOf({ code, signal }), asked: of.isAsked() });
  if (child !== undefined) {
    if (child.exitCode !== null || child.signalCode !== null) {
      setImmediate(() => told(child.exitCode, child.signalCode));
      return { stop: async () => {} };
    }
    // Keep this process running until the broker ends, even if nothing else does.
    child.ref();
    child.once('exit', told);
    return { stop: async () => void child.off('exit', told) };
  }
  // Servers that somebody else runs have no process here, and "cotal down" only leaves its mark.
  if (pid === 0) return when(POLL_MS, of.isAsked, () => tell({ type: 'broker.exited', cause: '', asked: true }));
  const adopted = { pid, start: startOf(pid) };
  return when(
    POLL_MS,
    () => !isSame(adopted, inspectProcess(pid)),
    () => told(null, null),
  );
}

/** The fact `store.sync`: how long the store's disk takes to sync, which bounds what a strict mesh can deliver. */
import { constants, fsyncSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { readSettings } from '../../services/local/broker/saved-settings.ts';
import { brokerFolder } from '../../services/local/workspace/workspace.ts';
import { openSync, rmSync, withOpen } from '../../services/local/workspace/workspace-fs.ts';
import { type Fact, fact } from './fact.ts';
import type { MeshCommands } from './mesh-commands.ts';

const SYNC_FACT = 'store.sync';

const SYNCS = 7;
/** From this time on, the disk limits a mesh before its processors do. */
const SLOW_MS = 2;

/**
 * Empty unless the mesh is strict and has its store in this workspace.
 * @param facts The other checks. Relaxed durability is offered only while the broker and a daemon serve, since it cures no outage.
 */
export function syncFacts(root: string, commands: MeshCommands, facts: readonly Fact[]): Fact[] {
  const settings = readSettings(root);
  if (settings?.mode !== 'auth' || settings.durability !== 'strict' || settings.servers) return [];
  const passes = (check: string): boolean => facts.some(({ name, ok }) => name === check && ok);
  const isServing = passes('broker.answers') && passes('delivery.rail');
  try {
    return [syncFact(timeSyncs(join(brokerFolder(root), 'store')), commands, isServing)];
  } catch (error) {
    return [fact(SYNC_FACT, null, null, `unknown: ${messageOf(error)}`)];
  }
}

export function syncFact(timesMs: readonly number[], { startWith }: MeshCommands, isServing: boolean): Fact {
  const medianMs = Number(timesMs.toSorted((a, b) => a - b)[timesMs.length >> 1]?.toFixed(2));
  const words = `a sync takes ${medianMs} ms`;
  if (medianMs < SLOW_MS) return fact(SYNC_FACT, true, { medianMs, copiesPerSecond: null }, words);
  const copiesPerSecond = Math.ceil(1_000 / medianMs);
  const ceiling = `so all members together confirm at most ${copiesPerSecond} copies a second`;
  const way = `if that is too few, stop the mesh and start it with ${startWith('--durability relaxed')}`;
  const risk = 'a power cut can then lose recent posts and older pending posts, and bring back confirmed ones';
  const offer = isServing ? `\n! ${way}; ${risk}` : '';
  return fact(SYNC_FACT, true, { medianMs, copiesPerSecond }, `${words}, ${ceiling}${offer}`);
}

/**
 * The file keeps its name until the end, since a file system may skip the sync of a deleted one. That name is always the
 * same, so the next measurement removes what a killed one has left.
 */
function timeSyncs(folder: string): number[] {
  const path = join(folder, 'sync-probe');
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  const timeOne = (): number => {
    const began = performance.now();
    writeSync(file, 'probe\n');
    fsyncSync(file);
    return performance.now() - began;
  };
  try {
    return withOpen(file, () => Array.from({ length: SYNCS }, timeOne));
  } finally {
    rmSync(path, { force: true });
  }
}

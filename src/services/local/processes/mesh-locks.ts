/**
 * The locks of a workspace's mesh, and what they say about processes that this one cannot see.
 *
 *   .cotal/up.lock            a reservation: one `cotal up` at a time. Only its holder starts a broker.
 *   .cotal/start.<key>.lock   a reservation that bars nobody: it shows that a start or a restore of the space is under way.
 *   .cotal/broker/store.lock  a kernel lock that the broker has inherited. The file is never removed or replaced.
 */
import { join } from 'node:path';
import { spaceKey } from '../../../domain/names.ts';
import { brokerFolder, cotalFolder } from '../workspace/workspace.ts';
import { lockState } from './kernel-lock.ts';
import { searchBrokers } from './process-search.ts';
import { holderOf, reserve } from './reservation.ts';

export const upLockPath = (root: string): string => join(cotalFolder(root), 'up.lock');
export const storeLockPath = (root: string): string => join(brokerFolder(root), 'store.lock');

type Workspace = { readonly root: string; readonly space: string };
export const startLockPath = ({ root, space }: Workspace): string =>
  join(cotalFolder(root), `start.${spaceKey(space)}.lock`);

/** Shows that a start or a restore is under way, until the result is called or this process ends. */
export function markStart(workspace: Workspace): () => void {
  const reservation = reserve(startLockPath(workspace));
  return reservation.kind === 'taken' ? reservation.release : () => {};
}

/**
 * The host name of another container or machine in which the mesh runs, starts or stops; undefined if there is none.
 * The pids in the workspace's records mean nothing here then.
 * @param isRecorded Whether a record leads to a broker that this process sees.
 */
export function otherHost(root: string, isRecorded: () => boolean = () => false): string | undefined {
  const up = holderOf(upLockPath(root));
  if (up?.host !== undefined) return up.host;
  // A visible `up` has made this check, and holds the store's lock itself for a moment.
  if (up !== undefined && up.pid !== process.pid) return undefined;
  if (lockState(storeLockPath(root)).kind !== 'held' || isRecorded() || searchBrokers(root).length > 0)
    return undefined;
  // The broker may have been ours, and have ended during the search.
  const state = lockState(storeLockPath(root));
  return state.kind === 'held' ? state.host : undefined;
}

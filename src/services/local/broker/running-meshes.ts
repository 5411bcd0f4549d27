/** Finds the meshes of this user that run now. The record of a mesh stays after it has stopped. */

import { readProcess } from '../processes/process-record.ts';
import { listMeshes, type MeshRecord } from './mesh-registry.ts';

export const runningMeshes = (): MeshRecord[] =>
  listMeshes().flatMap((entry) => (entry.kind === 'mesh' && isRunning(entry.record) ? entry.record : []));

/** An open mesh has no daemon, and a mesh on adopted servers has no broker of its own. */
function isRunning({ root, space }: MeshRecord): boolean {
  try {
    const kinds = (['broker', 'delivery'] as const).map((what) => readProcess({ root, what, space }).kind);
    return kinds.includes('running') || kinds.includes('embedded');
  } catch {
    // A workspace that this user cannot read is of no use to a command.
    return false;
  }
}

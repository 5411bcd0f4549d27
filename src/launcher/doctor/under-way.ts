/** A start or a restore that has not ended yet. Many checks fail meanwhile, and none of them is a fault. */
import { existsSync } from 'node:fs';
import { spacesOf } from '../../services/local/keys/auth-store.ts';
import { startLockPath } from '../../services/local/processes/mesh-locks.ts';
import { holderNow } from '../../services/local/processes/reservation.ts';
import { restorePath } from '../backup/workspace.ts';
import { type Fact, fact } from './fact.ts';

export const UNDER_WAY_FACT = 'mesh.starting';

/** Undefined if nothing is under way. */
export function underWayFact(workspace: { root: string; space: string }): Fact | undefined {
  const pid = holderNow(startLockPath(workspace));
  if (pid === undefined) return undefined;
  const work = existsSync(restorePath(workspace, 'backup')) ? 'a backup is being restored' : 'the mesh is starting';
  return fact(UNDER_WAY_FACT, true, { pid }, `${work} (pid ${pid})`);
}

/** Also looks at the workspace's other spaces. They share the broker, so a restart would interrupt their start too. */
export function underWayInAnySpace({ root, space }: { root: string; space: string }): Fact | undefined {
  const spaces = [space];
  try {
    spaces.push(...spacesOf(root));
  } catch {
    // A damaged key file of another space must not hide the advice for this one.
  }
  return spaces.flatMap((each) => underWayFact({ root, space: each }) ?? [])[0];
}

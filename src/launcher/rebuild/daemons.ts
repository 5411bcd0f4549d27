/** Finds the daemons that a rebuild would have to stop, or could not stop. */
import { hasProcess, hostOf } from '../../services/local/processes/process-record.ts';
import { askLiveness } from '../../services/nats/rails/liveness.ts';
import { PRINCIPAL, type Store } from './store.ts';

const ASK_DAEMONS_MS = 250;

/** Whether a daemon answers on the broker, or a program embeds a part of the mesh. */
export async function isInUse({ root, space, manager }: Store): Promise<boolean> {
  const others = await askLiveness({
    connection: manager.connection,
    space,
    principal: PRINCIPAL,
    timeoutMs: ASK_DAEMONS_MS,
  });
  // A host that waits for the store answers nobody, but would begin to serve in the middle of the rebuild.
  const isEmbedded = (['delivery', 'manager'] as const).some((what) => hostOf({ root, what, space }) !== undefined);
  return others.length > 0 || isEmbedded;
}

/** Like `isInUse`, but also counts a daemon of the workspace that has not connected yet. */
export async function mayBeServed(store: Store): Promise<boolean> {
  return hasProcess({ root: store.root, what: 'delivery', space: store.space }) || isInUse(store);
}

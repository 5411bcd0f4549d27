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

/**
 * Returns the older parts (`older-parts.ts`), or none if a daemon runs. They alone are no reason to stop a daemon, or to
 * refuse a start: that daemon may have acted on them already.
 */
export async function unlessDaemonRuns(store: Store, older: string[]): Promise<string[]> {
  const { root, space } = store;
  if (older.length === 0 || hasProcess({ root, what: 'delivery', space })) return [];
  return (await isInUse(store)) ? [] : older;
}

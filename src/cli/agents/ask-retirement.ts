/**
 * Has the manager retire an agent. On a cluster, an election can swallow the request or its answer. The command then
 * continues the retirement itself, which is safe beside the manager because each step is a compare-and-set.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { currentLifecycle } from '../../manager/retire.ts';
import { askManager, isOnCluster, requestManager, withWorkstation, workAt } from '../shared/ask-manager.ts';
import type { Workspace } from '../shared/workspace.ts';

/** How long the command waits for the manager on a cluster: about one election. */
const MANAGER_WAIT_MS = 10_000;
/** The manager may still be at work, and win a write. */
const REPEATS = 4;

function withoutManager(error: unknown): undefined {
  if (!(error instanceof Plane3Error)) throw error;
  return undefined;
}

export function askRetirement(workspace: Workspace, principal: string): Promise<Record<string, unknown>> {
  if (!isOnCluster(workspace)) return askManager(workspace, 'retire', { principal });
  return withWorkstation(workspace, async (station) => {
    const before = await currentLifecycle(station.ports, principal);
    // Without a lifecycle to name, a late request could retire an agent that is added afterwards.
    if (before === undefined || before.state === 'retired') return workAt(workspace, station, 'retire', { principal });
    const args = { principal, lifecycleUid: before.lifecycleUid };
    const retireHere = () => workAt(workspace, station, 'retire', args);
    const answer = await requestManager(workspace, 'retire', args, MANAGER_WAIT_MS).catch(withoutManager);
    let outcome = answer ?? (await retireHere());
    for (let n = 0; n < REPEATS && outcome.end === 'raced'; n++) outcome = await retireHere();
    return outcome;
  });
}

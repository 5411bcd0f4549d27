/**
 * While a daemon of another workspace serves, the manager has no renewal to offer. But a daemon of its own workspace may
 * stand by and take over later. That one reads its credentials again by itself, so it is enough to sign them.
 *
 * A program's own secret store is kept fresh in the same way, also by a standby manager: the manager that serves may not
 * know that store.
 */
import { messageOf } from '../domain/errors/catalogue.ts';
import { duePlan } from '../domain/manager/renewal.ts';
import { hasProcess } from '../services/local/processes/process-record.ts';
import type { Journal, Stoppable } from '../services/ports.ts';
import type { RenewalPorts } from './bind-renewal.ts';

interface Supply extends Pick<RenewalPorts, 'standing' | 'sign'> {
  readonly root: string;
  readonly space: string;
  readonly journal: Journal;
  readonly hasOwnStore: boolean;
  isWanted(): boolean;
}

/**
 * A standby signs this share of the lifetime later than the serving manager, so that managers that share a store do not all
 * sign at once. That is still before the daemon reads the store again.
 */
const OWN_STORE_DELAY = 0.1;

export function supplyOwnDaemon(supply: Supply): Stoppable {
  const look = async (): Promise<void> => {
    const waitMs = await signDue(supply);
    if (timer !== undefined) timer = setTimeout(look, waitMs).unref();
  };
  let timer: NodeJS.Timeout | undefined = setTimeout(look, 0).unref();
  return {
    stop: async () => {
      clearTimeout(timer);
      timer = undefined;
    },
  };
}

/** Returns the time until the next check. */
async function signDue({ root, space, journal, standing, sign, hasOwnStore, isWanted }: Supply): Promise<number> {
  try {
    const { due, waitMs } = duePlan(await standing(), Date.now(), hasOwnStore ? OWN_STORE_DELAY : 0);
    if (due.length === 0 || !isWanted()) return waitMs;
    if (hasOwnStore || hasProcess({ root, what: 'delivery', space })) await sign(due);
    return waitMs;
  } catch (error) {
    if (isWanted())
      journal.tell('manager.renewal-missed', { names: 'delivery', outcome: 'failed', reason: messageOf(error) });
    return duePlan([], Date.now()).waitMs;
  }
}

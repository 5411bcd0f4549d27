/** After a long time switched off, the manager would wait for a daemon that has no valid credential to start with. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../domain/errors/catalogue.ts';
import { managerNumbers } from '../domain/manager/manager-numbers.ts';
import { renewExpired } from '../manager/standing.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import { fsStore } from '../services/local/keys/fs-store.ts';
import type { ResolvedHostOptions } from './options.ts';

/** Never rejects, and does not wait long for a store of the program's. The host's own daemon has its credentials signed anyway. */
export async function reviveCredentials({ root, space, daemon, store, journal }: ResolvedHostOptions): Promise<void> {
  if (daemon) return;
  const revive = async (): Promise<void> => {
    try {
      const keys = await meshKeys({ root, space, create: false });
      const names = await renewExpired({ keys, store: store ?? fsStore({ root, space }) });
      if (names.length > 0) journal.tell('manager.revived', { names: names.join(', ') });
    } catch (error) {
      journal.tell('manager.renewal-missed', { outcome: 'failed', names: 'unknown', reason: messageOf(error) });
    }
  };
  await Promise.race([revive(), pause(managerNumbers.effectTimeoutMs, undefined, { ref: false })]);
}

/**
 * Makes sure that a daemon has valid credentials to start with. After a long time switched off, or with an empty secret
 * store, the manager would otherwise wait for a daemon that cannot start.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { managerNumbers } from '../domain/manager/manager-numbers.ts';
import { renewExpired } from '../manager/standing.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import { fsStore } from '../services/local/keys/fs-store.ts';
import { fillStore, renewStale } from './fill-store.ts';
import type { ResolvedHostOptions } from './options.ts';

/**
 * Does not wait long for a store of the program's, and only logs its failures: the store may still have what the daemon needs.
 * @throws Plane3Error `start.store` if the host's own daemon would get damaged credentials, or those of another space.
 */
export async function reviveCredentials({ root, space, daemon, store, journal }: ResolvedHostOptions): Promise<void> {
  const revive = async (): Promise<void> => {
    try {
      const keys = await meshKeys({ root, space, create: false });
      if (store) await fillStore({ root, keys, store, journal });
      if (store && daemon) return await renewStale({ keys, store, journal });
      const names = await renewExpired({ keys, store: store ?? fsStore({ root, space }) });
      if (names.length > 0) journal.tell('manager.revived', { names: names.join(', ') });
    } catch (error) {
      if (error instanceof Plane3Error && error.is('start.store')) throw error;
      journal.tell('manager.renewal-missed', { outcome: 'failed', names: 'unknown', reason: messageOf(error) });
    }
  };
  await Promise.race([revive(), pause(managerNumbers.effectTimeoutMs, undefined, { ref: false })]);
}

/** Answers the request `describeCredentials`, with which `cotal doctor` checks a secret store that it cannot read itself. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { DataOf } from '../../domain/wire/rail.ts';
import type { Credential } from '../credential.ts';
import { stored } from './expiries.ts';
import type { Start } from './start.ts';

/** The doctor waits two seconds for the answer. */
const READ_MS = 1_500;

const lifeOf = (found: Credential | undefined) => ({ life: found && { iat: found.claims.iat, exp: found.claims.exp } });

/** `delivery` is the credential in use. The other two are read from the store, as they are for each use. */
export async function describeCredentials(start: Start): Promise<DataOf<'describeCredentials'>> {
  const store = start.ownStore;
  if (store === undefined) return {};
  const late = pause(READ_MS, { unknown: `the secret store ${store} does not answer` }, { ref: false });
  const read = (name: 'observer' | 'evictor') =>
    Promise.race([stored(start, name).then(lifeOf, (error: unknown) => ({ unknown: messageOf(error) })), late]);
  const [observer, evictor] = await Promise.all([read('observer'), read('evictor')]);
  return { own: { store, credentials: { delivery: lifeOf(start.keeper.current), observer, evictor } } };
}

/** Reads and renews the standing credentials in a store. */

import { accountOf } from '../domain/auth/claims.ts';
import { STANDING, standingProfiles } from '../domain/auth/credential-plan.ts';
import { isExpired } from '../domain/daemon/credential-life.ts';
import { type Credential, credsText, fingerprintOf, readCreds } from '../services/credential.ts';
import { accountsOf } from '../services/local/keys/auth-store.ts';
import { mint } from '../services/local/keys/mint.ts';
import type { WritableStore } from '../services/ports.ts';
import type { RenewalPorts } from './bind-renewal.ts';
import type { Workstation } from './workstation.ts';

type CredentialName = (typeof STANDING)[number];

/**
 * Returns the two functions with which `renewCredentials` reads and renews the daemon's credentials in a secret store.
 * They do not create missing credentials, because those may be missing on purpose. They leave out the credentials
 * of another space or mesh.
 */
export function standingCredentials(of: {
  keys: Workstation['keys'];
  space: string;
  store: WritableStore;
}): Pick<RenewalPorts, 'standing' | 'sign'> {
  const { keys, space, store } = of;
  const profiles = standingProfiles({ space, accounts: accountsOf(keys.space) });
  const ours = [accountsOf(keys.space).plane, keys.operator.system.publicKey];
  const found = async (): Promise<{ name: CredentialName; credential: Credential }[]> => {
    const texts = await Promise.all(STANDING.map(async (name) => ({ name, text: await store.read(name) })));
    const all = texts.flatMap(({ name, text }) =>
      text === undefined ? [] : [{ name, credential: readCreds(text, `${name}.creds`) }],
    );
    const isOurs = ({ credential }: { credential: Credential }): boolean => ours.includes(accountOf(credential.claims));
    // The spaces of a workspace share the account of observer and evictor, so `delivery` tells whose those are.
    return all.some((each) => each.name === 'delivery' && !isOurs(each)) ? [] : all.filter(isOurs);
  };
  return {
    standing: async () =>
      (await found()).map(({ name, credential: { claims, jwt } }) => ({
        name,
        claims,
        fingerprint: fingerprintOf(jwt),
      })),
    /** Signs all credentials before it writes the first. */
    sign: async (names) => {
      const before = (await found()).filter(({ name }) => names.includes(name));
      const signed = await Promise.all(
        before.map(async ({ name, credential: { claims, pair } }) => ({
          name,
          credential: await mint(keys, { profile: profiles[name], name: claims.name, pair }),
        })),
      );
      for (const { name, credential } of signed) await store.write(name, credsText(credential));
      return signed;
    },
  };
}

/**
 * Renews the daemon's credentials in the secret store if they have expired, as after a long shutdown. Credentials of
 * another mesh are left alone. Call it before `waitForRail`, because the daemon cannot start with an expired
 * credential. It needs no running daemon, nor the check of `proveStore` that the daemon reads this store: nobody can be
 * using an expired credential, so replacing it is always safe.
 * @returns The names of the credentials that were renewed.
 * @throws Plane3Error `credential.unreadable` if the store has a damaged credential.
 */
export async function renewExpired({ keys, store }: Pick<Workstation, 'keys' | 'store'>): Promise<string[]> {
  const { standing, sign } = standingCredentials({ keys, space: keys.space.space, store });
  const names = (await standing()).filter(({ claims }) => isExpired(claims, Date.now())).map(({ name }) => name);
  if (names.length > 0) await sign(names);
  return names;
}

/** Reads and renews the standing credentials in a store. */

import { standingProfiles } from '../domain/auth/credential-plan.ts';
import { isExpired } from '../domain/daemon/credential-life.ts';
import { type Credential, credsText, fingerprintOf, readCreds } from '../services/credential.ts';
import { accountsOf } from '../services/local/keys/auth-store.ts';
import { mint } from '../services/local/keys/mint.ts';
import type { WritableStore } from '../services/ports.ts';
import type { RenewalPorts } from './bind-renewal.ts';
import type { Workstation } from './workstation.ts';

const STANDING = ['delivery', 'observer', 'evictor'] as const;
type CredentialName = (typeof STANDING)[number];

/**
 * Implements what `renewCredentials` needs for a store. Does not create missing credentials, because they may be
 * missing on purpose.
 */
export function standingCredentials(of: {
  keys: Workstation['keys'];
  space: string;
  store: WritableStore;
}): Pick<RenewalPorts, 'standing' | 'sign'> {
  const { keys, space, store } = of;
  const profiles = standingProfiles({ space, accounts: accountsOf(keys.space) });
  const found = async (): Promise<{ name: CredentialName; credential: Credential }[]> => {
    const texts = await Promise.all(STANDING.map(async (name) => ({ name, text: await store.read(name) })));
    return texts.flatMap(({ name, text }) =>
      text === undefined ? [] : [{ name, credential: readCreds(text, `${name}.creds`) }],
    );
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
 * Signs those credentials of this mesh in the store again that have expired. That needs neither a daemon nor a store proof,
 * because nobody can be using them. Call it before `waitForRail`.
 * @returns Their names.
 */
export async function renewExpired({ keys, store }: Pick<Workstation, 'keys' | 'store'>): Promise<string[]> {
  const { standing, sign } = standingCredentials({ keys, space: keys.space.space, store });
  const ours = [accountsOf(keys.space).plane, keys.operator.system.publicKey];
  const names = (await standing())
    .filter(({ claims }) => isExpired(claims, Date.now()) && ours.includes(claims.nats.issuer_account ?? claims.iss))
    .map(({ name }) => name);
  if (names.length > 0) await sign(names);
  return names;
}

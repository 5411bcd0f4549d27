/** Reads and renews the standing credentials in a store. */
import { standingProfiles } from '../domain/auth/credential-plan.ts';
import { type Credential, credsText, fingerprintOf, readCreds } from '../services/credential.ts';
import { accountsOf } from '../services/local/auth-store.ts';
import { mint } from '../services/local/mint.ts';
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

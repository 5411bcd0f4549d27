/** Issues the credentials of a mesh that are missing, about to expire, or do not belong together. */
import {
  type FoundCredential,
  standingProfiles,
  wantsEvictor,
  whyRenewPair,
  whyStale,
} from '../domain/auth/credential-plan.ts';
import { describeError } from '../domain/errors/catalogue.ts';
import { readCreds, type SigningPair } from '../services/credential.ts';
import { accountsOf, type MeshKeys } from '../services/local/keys/auth-store.ts';
import { credsPath, keepCreds, mint } from '../services/local/keys/mint.ts';
import { readIfThere } from '../services/local/workspace/files.ts';
import type { Journal } from '../services/ports.ts';

export interface CredentialKeeper {
  readonly root: string;
  readonly keys: MeshKeys;
  readonly journal: Journal;
  /** Whether a space without observer and evictor gets both, as at its first start. Default: true. */
  readonly createsEvictor?: boolean;
}

/** A daemon starts with at least this fraction of its credential's lifetime left. */
export const DELIVERY_LEAST = 0.5;
/**
 * Observer and evictor are renewed when less than this fraction of their lifetime is left, so that no daemon starts
 * with expired ones.
 */
const PAIR_LEAST = 0.25;

/** Issues what is needed, and returns the names of the new credentials. */
export async function keepCredentials({
  root,
  keys,
  journal,
  createsEvictor = true,
}: CredentialKeeper): Promise<string[]> {
  const { space } = keys.space;
  const accounts = accountsOf(keys.space);
  const profiles = standingProfiles({ space, accounts });
  const asked = { accounts, system: keys.operator.system.publicKey, nowMs: Date.now() };
  const found = (name: string) => findCredential(credsPath(root, space, name));
  const made: string[] = [];

  const delivery = found('delivery');
  const whyDelivery = whyStale(delivery.found, profiles.delivery, { ...asked, least: DELIVERY_LEAST });
  if (whyDelivery !== undefined) {
    const pair = whyDelivery === 'of another account' ? undefined : delivery.pair;
    keepCreds(
      credsPath(root, space, 'delivery'),
      await mint(keys, {
        profile: profiles.delivery,
        name: 'local.delivery',
        ...(pair === undefined ? {} : { pair }),
      }),
    );
    made.push('delivery');
    journal.tell('up.minted', { name: 'delivery', reason: whyDelivery });
  }

  const [observer, evictor] = [found('observer').found, found('evictor').found];
  const whyPair = whyRenewPair({ observer, evictor }, { ...asked, least: PAIR_LEAST });
  if (whyPair !== undefined) {
    // Sign both before writing either, so that a failure leaves the old pair intact.
    const newObserver = await mint(keys, { profile: profiles.observer, name: 'local.observer' });
    const newEvictor = await mint(keys, { profile: profiles.evictor, name: 'local.evictor' });
    const isEvicting = wantsEvictor(observer, evictor, createsEvictor);
    if (isEvicting) keepCreds(credsPath(root, space, 'evictor'), newEvictor);
    keepCreds(credsPath(root, space, 'observer'), newObserver);
    const names = isEvicting ? ['observer', 'evictor'] : ['observer'];
    made.push(...names);
    journal.tell('up.minted', { name: names.join(', '), reason: whyPair });
  }
  return made;
}

/** Reads a credential file. Also returns its key pair, which a renewal keeps. */
export function findCredential(path: string): { found: FoundCredential; pair?: SigningPair } {
  const text = readIfThere(path);
  if (text === undefined) return { found: { kind: 'missing' } };
  try {
    const { claims, pair } = readCreds(text, path);
    return { found: { kind: 'found', claims }, pair };
  } catch (error) {
    return { found: { kind: 'unreadable', why: describeError(error).message } };
  }
}

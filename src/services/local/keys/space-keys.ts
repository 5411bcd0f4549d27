/** The keys of a space, and what follows from them: who signs its agents, and whose credentials are valid. */
import { accountOf, type UserClaims } from '../../../domain/auth/claims.ts';
import { eitherSigner, newestKey, type Revocations, type Signer } from '../../../domain/auth/revocations.ts';
import { derivedPair, type SigningPair } from '../../credential.ts';

export interface AccountKeys {
  /** Identity of the account; its public key is the account's name everywhere. */
  readonly account: SigningPair;
  /** Signs users. In the agents' account this is signing key 0, which may have been dropped. */
  readonly signing: SigningPair;
  readonly accountJwt: string;
}
/** The keys of the agents' account, and what else belongs to a space. */
export interface SpaceKeys extends AccountKeys, Revocations {
  readonly space: string;
  /** The account of streams, daemon and manager. Absent in a space that has not been moved to two accounts yet. */
  readonly plane?: AccountKeys;
  /** A new limit of the agents' connections, for the next signing. Only the JWT keeps it. */
  readonly connectionLimit?: number | undefined;
}

const derived = new WeakMap<SigningPair, Map<number, SigningPair>>();

/** Later keys are derived, so that a backup or an older copy of the workspace has them too. */
export function signingPair({ account, signing }: AccountKeys, number: number): SigningPair {
  if (number === 0) return signing;
  const known = derived.get(account) ?? new Map<number, SigningPair>();
  const pair = known.get(number) ?? derivedPair(account, `signing.${number}`);
  derived.set(account, known.set(number, pair));
  return pair;
}

/** The number of the signing key with this public key; undefined if it was dropped, or is another kind of key. */
export const numberOfKey = (keys: SpaceKeys, issuer: string): number | undefined =>
  keys.signingKeys.find((number) => signingPair(keys, number).publicKey === issuer);

/** Whether the broker accepts this credential of an agent. */
export const admits = (keys: SpaceKeys, claims: UserClaims): boolean =>
  accountOf(claims) === keys.account.publicKey &&
  claims.iat > (keys.revoked[claims.sub] ?? 0) &&
  numberOfKey(keys, claims.iss) !== undefined;

/** The names in those credentials that one of these signing keys has signed. */
export function signedBy(keys: SpaceKeys, numbers: readonly number[], credentials: readonly UserClaims[]): string[] {
  const issuers = numbers.map((number) => signingPair(keys, number).publicKey);
  return [...new Set(credentials.filter(({ iss }) => issuers.includes(iss)).map(({ name }) => name))].sort();
}

/** What to remember about users who were signed by these public keys. */
export function signerOf(keys: SpaceKeys, issuers: readonly string[] = []): Signer {
  const unknown = `..${newestKey(keys)}`;
  const isDropped = (issuer: string) =>
    keys.droppedKeys.some((number) => signingPair(keys, number).publicKey === issuer);
  // With only dropped keys left, the user may have been signed again while the ledger could not be written.
  const living = [...new Set(issuers)].filter((issuer) => !isDropped(issuer));
  const [first = unknown, ...others] = living.map((issuer): Signer => {
    if (issuer === keys.plane?.signing.publicKey) return 'plane';
    return issuer === keys.account.publicKey ? 'agents' : String(numberOfKey(keys, issuer) ?? unknown);
  });
  return others.reduce(eitherSigner, first);
}

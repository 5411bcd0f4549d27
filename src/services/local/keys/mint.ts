/**
 * Mints credentials and stores them in `<root>/.cotal/space.<key>/<name>.creds` (0600). Agents and users of the plane are
 * signed by a signing key of their account. Sessions, which must not keep such a key alive, and users of the system
 * account are signed by the account's own key.
 */
import { join } from 'node:path';
import { encodeUser } from '@nats-io/jwt';
import { agentsTag, readUserClaims } from '../../../domain/auth/claims.ts';
import { permissionsOf } from '../../../domain/auth/permissions.ts';
import { accountOfProfile, COMMAND_LIFE_S, LIFE_S, type Profile } from '../../../domain/auth/profiles.ts';
import { FOR_GOOD, newestKey } from '../../../domain/auth/revocations.ts';
import { DIRECT_TAG } from '../../../domain/client/direct.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spaceKey } from '../../../domain/names.ts';
import { type Credential, credsText, newPair, readCreds, type SigningPair, signJwt } from '../../credential.ts';
import { readIfThere, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { cotalFolder } from '../workspace/workspace.ts';
import type { OperatorKeys, SpaceKeys } from './auth-store.ts';
import { admits, numberOfKey, signingPair } from './space-keys.ts';

/**
 * The broker receives a JWT in a control line of at most 16 KiB, together with the signature and the client's options.
 */
const JWT_LIMIT = 15_000;

export interface MintRequest {
  readonly profile: Profile;
  /** Name in the JWT, shown in the broker's monitoring. It is a principal. */
  readonly name: string;
  /** Key to reuse, so that the user keeps its inbox and its place in the ledger. Default: a new key. */
  readonly pair?: SigningPair;
  /** Lifetime in seconds; null: it never expires. Default: that of the profile. */
  readonly lifeS?: number | null;
  /** For an agent: the public key that is to sign it, unless that was dropped. Default: the newest signing key. */
  readonly issuer?: string;
  /** The earliest time of issue, in seconds since the epoch. */
  readonly notBefore?: number;
}

/**
 * The credential is dated after the last revocation of its key, also if the clock has been set back since.
 * @throws Plane3Error `credential.too-large` if the broker would not accept it.
 */
export async function mint(
  keys: { operator: Pick<OperatorKeys, 'system'>; space?: SpaceKeys },
  { profile, name, pair = newPair('user'), lifeS, notBefore = 0, ...wanted }: MintRequest,
): Promise<Credential> {
  const rights = permissionsOf(profile, pair.publicKey);
  const life = lifeS === undefined ? LIFE_S[profile.profile] : (lifeS ?? undefined);
  const home = accountOfProfile(profile.profile);
  const plane = home === 'plane' ? keys.space?.plane : undefined;
  const issuer = home === 'system' ? undefined : (plane ?? keys.space);
  const owner = home === 'system' ? keys.operator.system : issuer?.account;
  const marked = profile.profile === 'agent' && profile.direct ? { tags: [DIRECT_TAG] } : {};
  const tags = plane && keys.space ? { tags: [agentsTag(keys.space.account.publicKey)] } : marked;
  if (owner === undefined) throw new Error(`a ${profile.profile} credential needs the keys of its space`);
  const signer = issuer && keys.space && signerFor(profile, keys.space, wanted.issuer);
  const dated = await encodeUser(
    name,
    pair,
    owner,
    { pub: { allow: [...rights.publish], deny: [] }, sub: { allow: [...rights.subscribe], deny: [] }, ...tags },
    {
      ...(signer === undefined ? {} : { signer }),
      ...(life === undefined ? {} : { exp: Math.floor(Date.now() / 1000) + life }),
    },
  );
  const revoked = keys.space?.revoked[pair.publicKey] ?? 0;
  // A key that is revoked for good gets a credential that the broker refuses.
  const iat = Math.max(notBefore, revoked === FOR_GOOD ? 0 : revoked + 1);
  const body = bodyOf(dated);
  const jwt = body.iat >= iat ? dated : signJwt({ ...body, iat }, signer ?? owner);
  const claims = readUserClaims(jwt);
  if (claims === undefined) throw new Error('the minted JWT cannot be read back');
  if (jwt.length > JWT_LIMIT) {
    throw new Plane3Error('credential.too-large', { name, bytes: jwt.length, limit: JWT_LIMIT });
  }
  return { publicKey: pair.publicKey, jwt, claims, pair };
}

const bodyOf = (jwt: string): { iat: number; nats: object } =>
  JSON.parse(Buffer.from(jwt.split('.')[1] ?? '', 'base64url').toString());

/** The same credential, signed by another key of its account. */
export const signedAgain = (credential: Credential, signer: SigningPair): Credential => ({
  ...credential,
  jwt: signJwt(bodyOf(credential.jwt), signer),
  claims: { ...credential.claims, iss: signer.publicKey },
});

/**
 * An agent's credential for one command, in the plane's account, which has no limit of connections. Undefined if the space
 * has one account, or the credential is no longer valid.
 */
export function inPlane(credential: Credential, keys: SpaceKeys): Credential | undefined {
  const { plane } = keys;
  if (plane === undefined || !admits(keys, credential.claims)) return undefined;
  const nats = { ...credential.claims.nats, issuer_account: plane.account.publicKey };
  const iat = Math.floor(Date.now() / 1000);
  const claims = { ...credential.claims, iss: plane.signing.publicKey, iat, exp: iat + COMMAND_LIFE_S, nats };
  const body = bodyOf(credential.jwt);
  return {
    ...credential,
    claims,
    jwt: signJwt({ ...body, ...claims, nats: { ...body.nats, ...nats } }, plane.signing),
  };
}

function signerFor({ profile }: Profile, keys: SpaceKeys, issuer = ''): SigningPair | undefined {
  if (profile === 'session') return undefined;
  if (profile === 'agent') return signingPair(keys, numberOfKey(keys, issuer) ?? newestKey(keys));
  return (keys.plane ?? keys).signing;
}

/** Path of the credential with this name. */
export const credsPath = (root: string, space: string, name: string): string =>
  join(cotalFolder(root), `space.${spaceKey(space)}`, `${name}.creds`);

export const agentCredsPath = ({ root, space }: { root: string; space: string }, principal: string): string =>
  credsPath(root, space, `agents/${principal}`);

export const keepCreds = (path: string, credential: Credential): void =>
  writeAtomic(path, credsText(credential), SECRET_FILE, SECRET_FOLDER);

/** The credential in a file, or undefined if there is no such file. */
export function openCreds(path: string): Credential | undefined {
  const text = readIfThere(path);
  return text === undefined ? undefined : readCreds(text, path);
}

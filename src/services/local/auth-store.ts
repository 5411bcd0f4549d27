/**
 * The keys of a mesh: those of the operator and the system account, and two accounts with signing keys for each
 * space. They are stored in `<root>/.cotal/auth` (0700), in one file for the operator and one for each space. The
 * daemon never reads them. A file that exists but cannot be read is an error and is never replaced.
 */
import { join } from 'node:path';
import { type Account, encodeAccount, encodeOperator } from '@nats-io/jwt';
import { z } from 'zod';
import { type Accounts, servicesOf } from '../../domain/auth/accounts.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { spaceKey } from '../../domain/names.ts';
import { isPublicKey, type KeyKind, newPair, pairFromSeed, readSeed, type SigningPair } from '../credential.ts';
import { withFileLock } from './file-lock.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from './files.ts';
import { authFolder } from './workspace.ts';

const seedOf = (kind: KeyKind) => z.string().refine((text) => readSeed(text)?.kind === kind);
const jwt = z.string().regex(/^[\w-]+\.[\w-]+\.[\w-]+$/);
const operatorSchema = z.object({
  version: z.literal(1),
  operatorSeed: seedOf('operator'),
  operatorJwt: jwt,
  systemSeed: seedOf('account'),
  systemJwt: jwt,
});
const accountSchema = z.object({ accountSeed: seedOf('account'), signingSeed: seedOf('account'), accountJwt: jwt });
const spaceSchema = accountSchema
  .extend({
    /** 2 if it has `plane`: a program that knows only version 1 would drop those keys when it writes the file. */
    version: z.literal([1, 2]),
    space: z.string(),
    plane: accountSchema.optional(),
    /** User key → seconds since the epoch. Credentials issued up to then are refused. */
    revoked: z.record(
      z.string().refine((key) => isPublicKey('user', key)),
      z.int().min(0),
    ),
    /** User key → seconds since the epoch, when the last revoked credential of this user expires. */
    ends: z.record(z.string(), z.int().min(0)).optional(),
  })
  .refine(({ version, plane }) => version === 1 || plane !== undefined, { path: ['plane'] });

export interface OperatorKeys {
  readonly operator: SigningPair;
  readonly operatorJwt: string;
  readonly system: SigningPair;
  readonly systemJwt: string;
}
export interface AccountKeys {
  /** Identity of the account; its public key is the account's name everywhere. */
  readonly account: SigningPair;
  /** Signs users, so that the identity key is not used for that. */
  readonly signing: SigningPair;
  readonly accountJwt: string;
}
/** The keys of the agents' account, and what else belongs to a space. */
export interface SpaceKeys extends AccountKeys {
  readonly space: string;
  /** The account of streams, daemon and manager. Absent in a space that has not been moved to two accounts yet. */
  readonly plane?: AccountKeys;
  readonly revoked: Readonly<Record<string, number>>;
  /**
   * When the credentials of a revoked user expire, in seconds since the epoch. Absent for a user whose credentials do
   * not expire, or if that is unknown.
   */
  readonly ends?: Readonly<Record<string, number>>;
}

/** The account that has the streams of a space. */
export const planeOf = (keys: SpaceKeys): AccountKeys => keys.plane ?? keys;

export const accountsOf = (keys: SpaceKeys): Accounts => ({
  agents: keys.account.publicKey,
  plane: planeOf(keys).account.publicKey,
});

/** The keys that sign everything in a space of a mesh. */
export interface MeshKeys {
  readonly operator: OperatorKeys;
  readonly space: SpaceKeys;
}

/** The broker's clock decides when a credential has expired. It is assumed to differ from ours by less than this. */
const CLOCKS_DIFFER_S = 3_600;

/** -1 means no limit: an account may use whatever the broker has. */
const LIMITS = {
  subs: -1,
  data: -1,
  payload: -1,
  imports: -1,
  exports: -1,
  wildcards: true,
  conn: -1,
  leaf: -1,
} as const;
const STORE_LIMITS = { mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 } as const;

const operatorPath = (root: string): string => join(authFolder(root), 'operator.json');
const spacePath = (root: string, space: string): string => join(authFolder(root), `space.${spaceKey(space)}.json`);

const keep = (path: string, value: object): void =>
  writeAtomic(path, `${JSON.stringify(value, undefined, 2)}\n`, SECRET_FILE, SECRET_FOLDER);

/**
 * The keys of the operator and the system account. Creates missing ones if `create` is true.
 * @throws Plane3Error `auth.missing` if they are missing and `create` is false.
 */
export async function operatorKeys({ root, create }: { root: string; create: boolean }): Promise<OperatorKeys> {
  const path = operatorPath(root);
  const open = (): OperatorKeys | undefined => {
    const file = readJsonFile(path, operatorSchema);
    if (file === undefined) return undefined;
    const { operatorJwt, systemJwt } = file;
    return { operator: pairFromSeed(file.operatorSeed), operatorJwt, system: pairFromSeed(file.systemSeed), systemJwt };
  };
  const there = open();
  if (there !== undefined) return there;
  if (!create) throw new Plane3Error('auth.missing', { what: 'the operator', path: authFolder(root) });
  return withFileLock({ path, work: async () => open() ?? makeOperator(path) });
}

async function makeOperator(path: string): Promise<OperatorKeys> {
  const operator = newPair('operator');
  const system = newPair('account');
  const systemJwt = await encodeAccount('SYS', system, { limits: LIMITS }, { signer: operator });
  const operatorJwt = await encodeOperator('plane3', operator, { system_account: system.publicKey });
  keep(path, { version: 1, operatorSeed: operator.seed, operatorJwt, systemSeed: system.seed, systemJwt });
  return { operator, operatorJwt, system, systemJwt };
}

/**
 * The keys of one space. Creates missing ones if `create` is true.
 * @throws Plane3Error `auth.missing` if they are missing and `create` is false.
 */
export async function spaceKeys(asked: { root: string; space: string; create: boolean }): Promise<SpaceKeys> {
  const { root, space, create } = asked;
  const path = spacePath(root, space);
  const there = openSpace(path);
  if (there !== undefined) return there;
  if (!create) throw new Plane3Error('auth.missing', { what: `space ${space}`, path: authFolder(root) });
  const { operator } = await operatorKeys({ root, create });
  return withFileLock({ path, work: async () => openSpace(path) ?? makeSpace(path, space, operator) });
}

/**
 * The keys of the operator and of one space. Creates missing ones if `create` is true.
 * @throws Plane3Error `auth.missing` if they are missing and `create` is false.
 */
export const meshKeys = async (asked: { root: string; space: string; create: boolean }): Promise<MeshKeys> => ({
  operator: await operatorKeys(asked),
  space: await spaceKeys(asked),
});

function openSpace(path: string): SpaceKeys | undefined {
  const file = readJsonFile(path, spaceSchema);
  if (file === undefined) return undefined;
  const { space, plane, revoked, ends = {} } = file;
  return { space, ...openAccount(file), ...(plane === undefined ? {} : { plane: openAccount(plane) }), revoked, ends };
}

type StoredAccount = z.infer<typeof accountSchema>;
const openAccount = ({ accountSeed, signingSeed, accountJwt }: StoredAccount): AccountKeys => ({
  account: pairFromSeed(accountSeed),
  signing: pairFromSeed(signingSeed),
  accountJwt,
});
const storedAccount = ({ account, signing, accountJwt }: AccountKeys): StoredAccount => ({
  accountSeed: account.seed,
  signingSeed: signing.seed,
  accountJwt,
});

/** It gets its JWT from `signSpace`. */
const newAccount = (): AccountKeys => ({ account: newPair('account'), signing: newPair('account'), accountJwt: '' });

const makeSpace = async (path: string, space: string, operator: SigningPair): Promise<SpaceKeys> =>
  keepSpace(path, await signSpace({ space, ...newAccount(), plane: newAccount(), revoked: {} }, operator));

/** Gives a space with one account its second one. Its streams have to follow before a broker starts. */
export async function addPlaneAccount({ root, space }: { root: string; space: string }): Promise<SpaceKeys> {
  const path = spacePath(root, space);
  const { operator } = await operatorKeys({ root, create: false });
  return withFileLock({
    path,
    work: async () => {
      const now = await spaceKeys({ root, space, create: false });
      return keepSpace(path, await signSpace({ plane: newAccount(), ...now }, operator));
    },
  });
}

/** Signs the accounts of a space anew. Both have all revocations: a user's key does not say where it is used. */
async function signSpace(keys: SpaceKeys, operator: SigningPair): Promise<SpaceKeys> {
  const { space, plane, revoked } = keys;
  const revocations = Object.keys(revoked).length > 0 ? { revocations: { ...revoked } } : {};
  const sign = (
    name: string,
    { account, signing, accountJwt }: AccountKeys,
    claims: Partial<Account>,
  ): Promise<string> =>
    encodeAccount(
      `${name} ${space}`,
      account,
      { ...claims, signing_keys: [signing.publicKey], ...revocations },
      { signer: operator },
    ).then((signed) => issuedAfter(accountJwt, signed, operator));
  const limits = { ...LIMITS, ...STORE_LIMITS };
  if (plane === undefined) return { ...keys, accountJwt: await sign('space', keys, { limits }) };
  const exports: Account['exports'] = servicesOf(space).map(({ subject, streamed }) => ({
    name: subject,
    subject,
    type: 'service',
    response_type: streamed ? 'Stream' : 'Singleton',
  }));
  const imports: Account['imports'] = servicesOf(space).map(({ subject, importedAs }) => ({
    name: subject,
    subject,
    type: 'service',
    account: plane.account.publicKey,
    ...(importedAs === undefined ? {} : { local_subject: importedAs }),
  }));
  return {
    ...keys,
    accountJwt: await sign('space', keys, { limits: LIMITS, imports }),
    plane: { ...plane, accountJwt: await sign('plane', plane, { limits, exports }) },
  };
}

/**
 * Nodes keep the later of two JWTs, by whole seconds. Within one second, a node that missed a revocation would undo it
 * on the others. The library has no option for the time of issue.
 */
function issuedAfter(before: string, signed: string, operator: SigningPair): string {
  if (before === '') return signed;
  const claimsOf = (text: string): { iat: number } =>
    JSON.parse(Buffer.from(text.split('.')[1] ?? '', 'base64url').toString());
  const [claims, iat] = [claimsOf(signed), claimsOf(before).iat + 1];
  if (claims.iat >= iat) return signed;
  const text = `${signed.split('.')[0]}.${Buffer.from(JSON.stringify({ ...claims, iat })).toString('base64url')}`;
  return `${text}.${Buffer.from(operator.sign(Buffer.from(text))).toString('base64url')}`;
}

/** Runs `work` with the keys of a space, while nobody can revoke. */
export const withSpaceKeys = <T>(root: string, space: string, work: (keys: SpaceKeys) => Promise<T>): Promise<T> =>
  withFileLock({
    path: spacePath(root, space),
    work: async () => work(await spaceKeys({ root, space, create: false })),
  });

/** @throws ZodError if the file could not be read back: nobody could get at the keys of the space any more. */
function keepSpace(path: string, keys: SpaceKeys): SpaceKeys {
  const file = spaceSchema.parse({
    ...(keys.plane === undefined ? { version: 1 } : { version: 2, plane: storedAccount(keys.plane) }),
    space: keys.space,
    ...storedAccount(keys),
    revoked: { ...keys.revoked },
    ends: { ...keys.ends },
  });
  keep(path, file);
  return keys;
}

/** The spaces whose keys are stored under this root. */
export function spacesOf(root: string): string[] {
  const found: string[] = [];
  for (const name of namesIn(authFolder(root))) {
    const file = /^space\.[0-9a-f]+\.json$/.test(name) ? openSpace(join(authFolder(root), name)) : undefined;
    if (file !== undefined) found.push(file.space);
  }
  return found.sort();
}

/**
 * Revokes users of a space. The broker refuses all their credentials issued until `at` once it has the new account JWT.
 *
 * The JWT is written to disk before `push` is called and stays there whatever `push` returns, so the broker gets it at
 * its next start at the latest. Only one process can revoke at a time. Users whose credentials expired more than an
 * hour ago are dropped from the JWT: the broker refuses them anyway, and the JWT must fit into one message.
 *
 * @param asked.at Seconds since the epoch. A later revocation of the same user is kept.
 * @param asked.ends When the last credential of a user expires, in seconds since the epoch. A user who is missing here
 *   is revoked for good.
 * @param asked.issuers The keys that signed these credentials. If they are all of the agents' account, the plane's keeps
 *   its JWT: a new one makes the broker drop the answers that agents are waiting for.
 * @returns The keys with the new account JWT, and the result of `push`.
 */
export async function revokeUsers<Answer>(asked: {
  root: string;
  space: string;
  users: readonly string[];
  at: number;
  ends?: ReadonlyMap<string, number>;
  issuers?: readonly string[];
  push: (keys: SpaceKeys) => Promise<Answer>;
}): Promise<{ keys: SpaceKeys; answer: Answer }> {
  const { root, space, users, at, push, ends: told = new Map<string, number>() } = asked;
  const path = spacePath(root, space);
  const { operator } = await operatorKeys({ root, create: false });
  return withFileLock({
    path,
    work: async () => {
      const now = await spaceKeys({ root, space, create: false });
      const revoked = { ...now.revoked };
      const ends = { ...now.ends };
      for (const user of users) {
        const end = told.get(user);
        // A user who was revoked for good stays revoked.
        const isBounded = end !== undefined && (revoked[user] === undefined || ends[user] !== undefined);
        if (isBounded) ends[user] = Math.max(ends[user] ?? 0, end);
        else delete ends[user];
        revoked[user] = Math.max(revoked[user] ?? 0, at);
      }
      for (const [user, end] of Object.entries(ends)) {
        if (end + CLOCKS_DIFFER_S >= at) continue;
        delete revoked[user];
        delete ends[user];
      }
      const signed = await signSpace({ ...now, revoked, ends }, operator);
      const areAgents = asked.issuers?.every((issuer) => issuer === now.signing.publicKey) === true;
      const keys = keepSpace(path, areAgents ? { ...now, revoked, ends, accountJwt: signed.accountJwt } : signed);
      return { keys, answer: await push(keys) };
    },
  });
}

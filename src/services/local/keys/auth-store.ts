/**
 * The keys of a mesh: those of the operator and the system account, and two accounts with signing keys for each
 * space. They are stored in `<root>/.cotal/auth` (0700), in one file for the operator and one for each space. The
 * daemon never reads them. A file that exists but cannot be read is an error and is never replaced.
 */
import { join } from 'node:path';
import { encodeAccount, encodeOperator } from '@nats-io/jwt';
import { z } from 'zod';
import type { Accounts } from '../../../domain/auth/accounts.ts';
import {
  addKey,
  merge,
  NOBODY_REVOKED,
  needsNewKey,
  type Revoking,
  revoke,
  SIGNER,
} from '../../../domain/auth/revocations.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { spaceKey } from '../../../domain/names.ts';
import {
  derivedPair,
  isPublicKey,
  type KeyKind,
  newPair,
  pairFromSeed,
  readSeed,
  type SigningPair,
} from '../../credential.ts';
import { withFileLock } from '../processes/file-lock.ts';
import { namesIn, readJsonFile, SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../workspace/files.ts';
import { authFolder } from '../workspace/workspace.ts';
import { type AccountJwt, LIMITS, readAccountJwt, roomIn, signSpace } from './account-jwt.ts';
import { type AccountKeys, type SpaceKeys, signerOf } from './space-keys.ts';

export { type AccountKeys, admits, type SpaceKeys } from './space-keys.ts';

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
    /**
     * 2 if it has `plane`, 3 if it has had several signing keys. A program that knows only an earlier version would drop
     * those keys when it writes the file.
     */
    version: z.literal([1, 2, 3]),
    space: z.string(),
    plane: accountSchema.optional(),
    // The fields of `Revocations`.
    revoked: z.record(z.string().regex(/^U[A-Z2-7]{55}$/), z.int().min(0)),
    ends: z.record(z.string(), z.int().min(0)).default({}),
    signers: z.record(z.string(), z.string().regex(SIGNER)).default({}),
    signingKeys: z.array(z.int().min(0)).min(1).default([0]),
    droppedKeys: z.array(z.int().min(0)).default([]),
  })
  .refine(({ version, plane }) => version === 1 || plane !== undefined, { path: ['plane'] });

export interface OperatorKeys {
  readonly operator: SigningPair;
  readonly operatorJwt: string;
  readonly system: SigningPair;
  readonly systemJwt: string;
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

export const operatorPath = (root: string): string => join(authFolder(root), 'operator.json');
export const spacePath = (root: string, space: string): string =>
  join(authFolder(root), `space.${spaceKey(space)}.json`);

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

/** The public key of the account of a space's agents; undefined if the workspace has no keys for the space. */
export const accountKeyOf = ({ root, space }: { root: string; space: string }): string | undefined =>
  openSpace(spacePath(root, space))?.account.publicKey;

function openSpace(path: string): SpaceKeys | undefined {
  const file = readJsonFile(path, spaceSchema);
  if (file === undefined) return undefined;
  const { space, plane, revoked, ends, signers, signingKeys, droppedKeys } = file;
  const accounts = { ...openAccount(file), ...(plane === undefined ? {} : { plane: openAccount(plane) }) };
  return { space, ...accounts, revoked, ends, signers, signingKeys, droppedKeys };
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

/** Derived, so that every copy of a space with one account gets the same second one. Its JWT comes from `signSpace`. */
const planeFor = (agents: SigningPair): AccountKeys => ({
  account: derivedPair(agents, 'plane'),
  signing: derivedPair(agents, 'plane.signing'),
  accountJwt: '',
});

function makeSpace(path: string, space: string, operator: SigningPair): SpaceKeys {
  const agents = { account: newPair('account'), signing: newPair('account'), accountJwt: '' };
  return keepSpace(path, signSpace({ space, ...agents, plane: planeFor(agents.account), ...NOBODY_REVOKED }, operator));
}

/** Gives a space with one account its second one. Its streams have to follow before a broker starts. */
export const addPlaneAccount = (workspace: { root: string; space: string }): Promise<SpaceKeys> =>
  withSpace(workspace, async (now, { sign, save }) => save(sign({ plane: planeFor(now.account), ...now })));

/** @throws ZodError if the file could not be read back: nobody could get at the keys of the space any more. */
function keepSpace(path: string, keys: SpaceKeys): SpaceKeys {
  const { space, plane, revoked, ends, signers, signingKeys, droppedKeys } = keys;
  const version = signingKeys.some((number) => number > 0) ? 3 : 2;
  const file = spaceSchema.parse({
    ...(plane === undefined ? { version: 1 } : { version, plane: storedAccount(plane) }),
    ...{ space, ...storedAccount(keys), revoked, ends, signers, signingKeys, droppedKeys },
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

interface SpaceFile {
  readonly root: string;
  readonly space: string;
  /** The JWTs of its accounts that servers have. */
  readonly held?: readonly string[] | undefined;
}

export interface SpaceWriter {
  /** Gives the accounts the JWTs that say what these keys say. */
  sign(keys: SpaceKeys): SpaceKeys;
  /** Writes signed keys, also if the broker would not take their JWTs. */
  save(keys: SpaceKeys): SpaceKeys;
}

/**
 * Runs `work` while nobody else can change the keys of a space. It gets them merged with what the servers have, and with
 * a new signing key if one is due; nothing is written until it saves.
 * @throws Plane3Error `keys.other-plane`
 */
export async function withSpace<T>(
  { root, space, held = [] }: SpaceFile,
  work: (keys: SpaceKeys, writer: SpaceWriter) => Promise<T>,
): Promise<T> {
  const path = spacePath(root, space);
  const { operator } = await operatorKeys({ root, create: false });
  return withFileLock({
    path,
    work: async () => {
      let stored = await spaceKeys({ root, space, create: false });
      const others = [...new Set(held)]
        .filter((jwt) => jwt !== stored.accountJwt && jwt !== stored.plane?.accountJwt)
        .flatMap((jwt) => readAccountJwt(jwt, operator) ?? []);
      const merged = others.reduce(mergedWith, stored);
      return work(isKeyDue(merged) ? withNewKey(merged) : merged, {
        sign: (keys) => signSpace(keys, operator, others),
        save: (keys) => {
          stored = haveSameJwts(keys, stored) ? keys : keepSpace(path, keys);
          return keys;
        },
      });
    },
  });
}

const isKeyDue = (keys: SpaceKeys): boolean => keys.plane !== undefined && needsNewKey(keys);

const haveSameJwts = (a: SpaceKeys, b: SpaceKeys): boolean =>
  a.accountJwt === b.accountJwt && a.plane?.accountJwt === b.plane?.accountJwt;

/** Whether `changeSpace` would neither write nor refuse these keys, given no change and no other JWTs. */
export const isSettled = ({ operator, space }: MeshKeys): boolean =>
  !isKeyDue(space) && roomIn(space) >= 0 && haveSameJwts(signSpace(space, operator.operator), space);

/** @throws Plane3Error `keys.one-account`, because the key of a single account also signs the workspace's own logins. */
export function withNewKey(keys: SpaceKeys): SpaceKeys {
  if (keys.plane === undefined) throw new Plane3Error('keys.one-account', { space: keys.space });
  return { ...keys, ...addKey(keys, Math.floor(Date.now() / 1000)) };
}

function mergedWith(keys: SpaceKeys, theirs: AccountJwt): SpaceKeys {
  const merged = { ...keys, ...merge(keys, theirs.revocations) };
  if (theirs.plane === undefined) return merged;
  const plane = keys.plane ?? planeFor(keys.account);
  if (plane.account.publicKey !== theirs.plane) throw new Plane3Error('keys.other-plane', { space: keys.space });
  return { ...merged, plane };
}

/**
 * Changes the revocations or signing keys of a space. The new JWTs are written to disk before `push` is called and stay
 * there whatever it returns, so the broker gets them at its next start at the latest.
 * @throws Plane3Error `keys.full` if the broker would not take them. Nothing is written then.
 */
export const changeSpace = <Answer>(
  asked: SpaceFile & { change(keys: SpaceKeys): SpaceKeys; push(keys: SpaceKeys): Promise<Answer> },
): Promise<{ keys: SpaceKeys; answer: Answer }> =>
  withSpace(asked, async (now, { sign, save }) => {
    const keys = sign(asked.change(now));
    if (roomIn(keys) < 0) throw fullError(now);
    return { keys, answer: await asked.push(save(keys)) };
  });

export const fullError = ({ space, revoked }: SpaceKeys): Plane3Error =>
  new Plane3Error('keys.full', { space, count: Object.keys(revoked).length });

/** `issuers`: the keys that signed the credentials. They tell which account has to change, and for how long. */
export type RevokedUsers = Omit<Revoking, 'signer'> & { readonly issuers?: readonly string[] | undefined };

export function withRevoked(keys: SpaceKeys, asked: RevokedUsers): SpaceKeys {
  const wrong = asked.users.find((user) => !isPublicKey('user', user));
  if (wrong !== undefined) throw new Error(`${wrong} is not the key of a user`);
  return { ...keys, ...revoke(keys, { ...asked, signer: signerOf(keys, asked.issuers) }) };
}

/** Revokes users of a space. The broker refuses their credentials once it has the new JWTs. */
export const revokeUsers = <Answer>(
  asked: SpaceFile & RevokedUsers & { push(keys: SpaceKeys): Promise<Answer> },
): Promise<{ keys: SpaceKeys; answer: Answer }> =>
  changeSpace({ ...asked, change: (keys) => withRevoked(keys, asked) });

/** What `cotal up` does so that the broker gets account JWTs that it takes, with every revocation that anybody has. */
import { join } from 'node:path';
import { eachAccount } from '../domain/auth/accounts.ts';
import { dropKeys, FOR_GOOD } from '../domain/auth/revocations.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { connectionLimit as limitFor, NO_LIMIT } from '../domain/launcher/connection-limit.ts';
import { type KeyringOptions, keyring } from '../services/keys/keyring.ts';
import { maxConnectionsOf } from '../services/local/broker/broker-config.ts';
import { roomIn } from '../services/local/keys/account-jwt.ts';
import { resignFile, validAgentFiles } from '../services/local/keys/agent-files.ts';
import {
  accountsOf,
  type SpaceKeys,
  spaceKeys,
  spacesOf,
  withNewKey,
  withSpace,
} from '../services/local/keys/auth-store.ts';
import { credsPath } from '../services/local/keys/mint.ts';
import { descriptorLimitOf } from '../services/local/processes/processes.ts';
import { readIfThere } from '../services/local/workspace/files.ts';
import { brokerFolder } from '../services/local/workspace/workspace.ts';
import type { Journal } from '../services/ports.ts';
import { findCredential } from './credentials.ts';

interface Workspace {
  readonly root: string;
  readonly space: string;
  readonly journal: Journal;
}

/**
 * Signs the accounts of a space as this version does. If their revocations do not fit, none is left out: the agents of
 * the workspace get a new signing key, and all others are dropped. The next call completes an interrupted one.
 */
const signAccounts = (
  { root, space, journal }: Workspace,
  held: readonly string[],
  connectionLimit: number | undefined,
): Promise<SpaceKeys> =>
  withSpace({ root, space, held }, async (stored, { sign, save }) => {
    const now = { ...stored, connectionLimit };
    const signed = sign(now);
    if (roomIn(signed) >= 0) return save(signed);
    // Files that the new key has signed must count as valid after an interruption.
    const keys = save(sign(withNewKey(now)));
    const files = validAgentFiles(root, keys);
    for (const file of files) resignFile(file, keys);
    const agents = files.map(({ principal }) => principal).join(', ') || 'none';
    journal.tell('up.resigned', { space, count: Object.keys(keys.revoked).length, agents });
    return save(sign({ ...now, ...dropKeys(keys, keys.signingKeys) }));
  });

/** The JWT that the workspace's own broker has of an account, or had when it last ran. */
const storedJwt = (root: string, account: string): string | undefined =>
  readIfThere(join(brokerFolder(root), 'accounts', `${account}.jwt`));

const limitOfSpace = (root: string, pid: number | 'self'): number =>
  limitFor(descriptorLimitOf(pid), spacesOf(root).length, pid === 'self' ? undefined : maxConnectionsOf(root));

/** For the workspace's own broker, before it starts with the limits of this process. */
export async function keysForBroker({ root, journal }: Omit<Workspace, 'space'>, keys: SpaceKeys): Promise<SpaceKeys> {
  const held = eachAccount(accountsOf(keys)).flatMap((account) => storedJwt(root, account) ?? []);
  return signAccounts({ root, space: keys.space, journal }, held, limitOfSpace(root, 'self'));
}

/**
 * The limit of connections that a space gets on servers that run. Undefined if it keeps the one that it has there.
 * @param pid Of the workspace's own broker. Other servers get no limit.
 */
export function limitOnRunning(root: string, keys: SpaceKeys, pid: number | undefined): number | undefined {
  if (pid === undefined) return NO_LIMIT;
  return storedJwt(root, keys.account.publicKey) === undefined ? limitOfSpace(root, pid) : undefined;
}

/** For servers that run: they and the workspace get the revocations and signing keys of both. */
export async function shareKeys(workspace: Workspace & KeyringOptions, connectionLimit?: number): Promise<SpaceKeys> {
  const ring = keyring(workspace);
  try {
    return await ring.change((keys) => ({ ...keys, connectionLimit }));
  } catch (error) {
    if (!(error instanceof Plane3Error && error.is('keys.full'))) throw error;
    await signAccounts(
      workspace,
      (await ring.held()).map(({ jwt }) => jwt),
      connectionLimit,
    );
    return ring.sync();
  }
}

/** Revocations in quick succession are dated a second apart each. */
const AHEAD_S = 300;

/** Says so if this workspace has issued or revoked something at a time that has not come yet. */
export async function checkClock({ root, space, journal }: Workspace): Promise<void> {
  if (!spacesOf(root).includes(space)) return;
  const keys = await spaceKeys({ root, space, create: false });
  const { found } = findCredential(credsPath(root, keys.space, 'delivery'));
  const last = Object.values(keys.revoked).reduce(
    (latest, at) => (at === FOR_GOOD ? latest : Math.max(latest, at)),
    found.kind === 'found' ? found.claims.iat : 0,
  );
  const aheadS = last - Date.now() / 1000;
  if (aheadS <= AHEAD_S) return;
  journal.tell('up.clock', { minutes: Math.round(aheadS / 60), at: new Date(last * 1000).toISOString() });
}

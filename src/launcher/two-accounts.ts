/**
 * Moves a space with one account to two (`domain/auth/accounts.ts`). Every step is atomic and can be repeated, and the next
 * start of the broker takes those that are missing.
 */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type MeshSettings, reachableHost } from '../domain/launcher/mesh-settings.ts';
import {
  accountsOf,
  addPlaneAccount,
  type MeshKeys,
  meshKeys,
  type SpaceKeys,
} from '../services/local/keys/auth-store.ts';
import { authorityPath } from '../services/local/keys/certificates.ts';
import { mint } from '../services/local/keys/mint.ts';
import { hasProcess } from '../services/local/processes/process-record.ts';
import { namesIn, syncFolders } from '../services/local/workspace/files.ts';
import { accountStores, brokerFolder } from '../services/local/workspace/workspace.ts';
import { connectOnce } from '../services/nats/connection/connect.ts';
import { parseDriverError } from '../services/nats/connection/driver-errors.ts';
import type { Journal } from '../services/ports.ts';
import { type Fact, fact } from './doctor/fact.ts';

const OBSTACLES = {
  'in use': {
    when: 'while its broker, daemon or manager runs',
    steps:
      'Run "cotal down --space NAME" for every space of this workspace, and start the mesh again. If you run the broker yourself, run "cotal up --server URL" instead.',
  },
  elsewhere: {
    when: 'without its streams, which are not in this workspace',
    steps: 'If your own servers have them, run "cotal up --server URL". Otherwise restore a backup in a new directory.',
  },
  'own servers': {
    when: 'on servers that you run',
    steps:
      'Their address is recorded now. Stop the agents, run "cotal backup FILE", and stop the servers. In a new directory, run "cotal restore FILE --keep-credentials", which converts the space, and start a new mesh there.',
  },
};

/** The refusal to serve a space with one account, with the steps that convert it. */
export const oneAccount = (space: string, obstacle: keyof typeof OBSTACLES): Plane3Error =>
  new Plane3Error('up.one-account', { space, ...OBSTACLES[obstacle] });

interface Move {
  readonly root: string;
  readonly space: string;
  /** The settings with which the broker ran last. */
  readonly last: MeshSettings | undefined;
  readonly journal: Journal;
}

/**
 * The workspace's broker must be down. A space whose streams are elsewhere stays as it is.
 * @throws Plane3Error `up.one-account` if the space is in use; `up.two-stores` if both accounts have streams.
 */
export async function moveToTwoAccounts(move: Move): Promise<SpaceKeys> {
  const { root, space, journal } = move;
  const broker = brokerFolder(root);
  const stores = accountStores(root);
  const before = await meshKeys({ root, space, create: false });
  const { agents } = accountsOf(before.space);
  const from = join(stores, agents);
  if (!hasStreams(from)) return before.space;
  if (before.space.plane === undefined && (await isInUse(move, before))) throw oneAccount(space, 'in use');

  // No broker may start with the old account from here on. Both files are written again at the start.
  rmSync(join(broker, 'nats-server.conf'), { force: true });
  rmSync(join(broker, 'accounts', `${agents}.jwt`), { force: true });
  const keys = await addPlaneAccount({ root, space });
  const to = join(stores, accountsOf(keys).plane);
  if (hasStreams(to)) throw new Plane3Error('up.two-stores', { space, from, to });
  if (existsSync(to)) rmSync(to, { recursive: true });
  renameSync(from, to);
  syncFolders(stores, stores);
  journal.tell('up.moved', { space });
  return keys;
}

const hasStreams = (store: string): boolean => namesIn(join(store, 'streams')).length > 0;

/** Whether a daemon or manager has outlived the broker, or a broker that is not ours may serve the space. */
async function isInUse({ root, space, last }: Move, keys: MeshKeys): Promise<boolean> {
  for (const what of ['delivery', 'manager'] as const) {
    if (hasProcess({ root, what, space })) return true;
  }
  if (last === undefined) return false;
  try {
    const connection = await connectOnce({
      url: `nats://${reachableHost(last.host)}:${last.port}`,
      name: 'up',
      credential: await mint(keys, { profile: { profile: 'health' }, name: 'local.up' }),
      ...(last.tls ? { tls: { caFile: authorityPath(root) } } : {}),
    });
    await connection.close();
    return true;
  } catch (error) {
    return parseDriverError(error).kind === 'timeout';
  }
}

export function accountsFact(keys: MeshKeys | undefined): Fact {
  const name = 'space.accounts';
  if (keys === undefined) return fact(name, null, null, 'unknown: this workspace has no keys');
  return keys.space.plane === undefined
    ? fact(name, false, 1, 'agents share an account with the streams: any agent can change or delete them')
    : fact(name, true, 2, 'agents and streams are in separate accounts');
}

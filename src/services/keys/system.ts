/** Asks the servers that a workspace names, as a user of the system account. */

import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { parseAddress } from '../../domain/servers.ts';
import { nodeName } from '../local/broker/node-folders.ts';
import { trustOf } from '../local/broker/saved-settings.ts';
import { accountsOf, operatorKeys, spaceKeys, spacesOf } from '../local/keys/auth-store.ts';
import { mint } from '../local/keys/mint.ts';
import { connectOnce } from '../nats/connection/connect.ts';
import { dialError } from '../nats/connection/dial-error.ts';
import { parseDriverError } from '../nats/connection/driver-errors.ts';
import { askNodes, type Nodes } from '../nats/system/nodes.ts';
import { clockError } from './wrong-clock.ts';

export interface Servers {
  readonly root: string;
  readonly space: string;
  readonly settings: MeshSettings;
}

export const DIAL_MS = 3_000;
const FOREIGN = 'belongs to another operator, or has none: it does not accept the keys of this workspace';

/** @param durables Whether to ask for the replicas of durable consumers too. */
export async function nodesOf(servers: Servers, url?: string, durables = false): Promise<Nodes> {
  const { root, space, settings } = servers;
  const keys = spacesOf(root).includes(space) ? await spaceKeys({ root, space, create: false }) : undefined;
  const names = (settings.servers ?? []).map((each) => nodeName(parseAddress(each)));
  const asked = { account: keys && accountsOf(keys).plane, names, durables };
  return withSystem(servers, 'health', (connection) => askNodes(connection, asked), url);
}

/** Runs `work` on a connection of the system account. */
export async function withSystem<T>(
  { root, settings }: Servers,
  profile: 'health' | 'peers',
  work: (connection: NatsConnection) => Promise<T>,
  url = settings.servers?.join() ?? '',
): Promise<T> {
  const operator = await operatorKeys({ root, create: false });
  const credential = await mint({ operator }, { profile: { profile }, name: `local.${profile}` });
  const tls = trustOf(root, settings);
  const reach = { url, timeoutMs: DIAL_MS, ...(tls && { tls }) };
  const connection = await connectOnce({ ...reach, name: 'nodes', credential }).catch(async (error: unknown) => {
    const ofClock = await clockError(root, reach, error);
    if (ofClock !== undefined) throw ofClock;
    const isRefused = parseDriverError(error).kind === 'unauthorized';
    throw isRefused ? new Plane3Error('server.unfit', { url, reason: FOREIGN }) : dialError(url, error);
  });
  return work(connection)
    .catch((error: unknown) => {
      throw dialError(url, error);
    })
    .finally(() => connection.close());
}

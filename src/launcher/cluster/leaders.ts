import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { parseAddress } from '../../domain/servers.ts';
import { isPresence } from '../../domain/wire/subjects.ts';
import { accountsOf, operatorKeys, spaceKeys, spacesOf } from '../../services/local/auth-store.ts';
import { mint } from '../../services/local/mint.ts';
import { nodeName } from '../../services/local/node-folders.ts';
import { trustOf } from '../../services/local/saved-settings.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { dialError } from '../../services/nats/connection/dial-error.ts';
import { parseDriverError } from '../../services/nats/connection/driver-errors.ts';
import { ELECTIONS_MS, patiently, repeated } from '../../services/nats/connection/elections.ts';
import { askNodes, type Nodes } from '../../services/nats/system/nodes.ts';

export interface Servers {
  readonly root: string;
  readonly space: string;
  readonly settings: MeshSettings;
}

export const DIAL_MS = 3_000;
/** How long nodes that were just started may take to listen and to find each other. */
export const STARTING_MS = 3_000;
const FOREIGN = 'belongs to another operator: it does not accept the keys of this workspace';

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
  const connection = await connectOnce({
    url,
    name: 'nodes',
    credential,
    timeoutMs: DIAL_MS,
    ...(tls && { tls }),
  }).catch((error: unknown) => {
    const isRefused = parseDriverError(error).kind === 'unauthorized';
    throw isRefused ? new Plane3Error('server.unfit', { url, reason: FOREIGN }) : dialError(url, error);
  });
  return work(connection)
    .catch((error: unknown) => {
      throw dialError(url, error);
    })
    .finally(() => connection.close());
}

/** Waits until the cluster and the streams of the space have leaders. @throws Plane3Error `cluster.unready` */
export async function awaitLeaders(servers: Servers, isCreating = false): Promise<void> {
  const withMajority = async (): Promise<Nodes> => {
    const nodes = await nodesOf(servers);
    if (nodes.answering.length <= nodes.size / 2) throw unready(`${describeAnswering(nodes)}, which is no majority`);
    return nodes;
  };
  const look = async () => whyNoLeader(await patiently(STARTING_MS, withMajority), isCreating);
  const why = await repeated(ELECTIONS_MS, look, (reason) => reason !== undefined);
  if (why !== undefined) throw unready(why);
}

/**
 * A node that is away or without a leader may still have what looks lost.
 * @param missing The parts of the store that were not found.
 * @throws Plane3Error `cluster.unready` unless all nodes agree.
 */
export async function confirmLoss(servers: Servers, missing: readonly string[]): Promise<void> {
  const nodes = await nodesOf(servers);
  if (nodes.answering.length < nodes.size)
    throw unready(`parts of the store seem lost, and ${describeAnswering(nodes)}`);
  const why = whyNoLeader(nodes, true);
  if (why !== undefined) throw unready(why);
  const held = nodes.streams.find(({ name }) => missing.includes(`stream ${name}`));
  if (held !== undefined) throw unready(`stream ${held.name} was not found, but a node has it`);
}

export const unready = (reason: string): Plane3Error => new Plane3Error('cluster.unready', { reason });
export const describeAnswering = ({ answering: { length }, size }: Nodes): string =>
  length < size ? `only ${length} of ${size} nodes can be reached` : `the broker has only ${size}`;

/** `isCreating`: new streams are placed only on nodes that the leader has heard from. */
function whyNoLeader({ leader, replicas, answering, streams }: Nodes, isCreating: boolean): string | undefined {
  if (leader === null) return 'its nodes have elected no leader';
  const current = replicas.filter(({ state }) => state === 'current');
  if (isCreating && current.length < answering.length) return 'a node is still catching up';
  const leaderless = streams.find(({ name, leader }) => leader === null && !isPresence(name));
  return leaderless && `stream ${leaderless.name} has no leader`;
}

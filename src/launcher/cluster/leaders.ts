import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { isPresence } from '../../domain/wire/subjects.ts';
import { nodesOf, type Servers } from '../../services/keys/system.ts';
import { ELECTIONS_MS } from '../../services/nats/connection/elections.ts';
import { patiently, repeated } from '../../services/nats/connection/retry.ts';
import { describeOff, describeOver, type Nodes, overSize } from '../../services/nats/system/nodes.ts';

/** How long nodes that were just started may take to listen and to find each other. */
export const STARTING_MS = 5_000;

/** @throws Plane3Error `cluster.unready` or `cluster.off` if too few nodes work for any election. */
export const withMajority = (servers: Servers): Promise<Nodes> =>
  patiently(STARTING_MS, async () => {
    const nodes = await nodesOf(servers);
    const over = overSize(nodes);
    if (over.length > nodes.size / 2) throw new Plane3Error('cluster.off', { reason: describeOver(over) });
    if (nodes.answering.length > nodes.size / 2) return nodes;
    if (nodes.off.length > 0) throw switchedOff(nodes.off.map(({ name }) => name));
    throw unready(`${describeAnswering(nodes)}, which is no majority`);
  });

/** Waits until the cluster and the streams of the space have leaders. @throws Plane3Error `cluster.unready` */
export async function awaitLeaders(servers: Servers, isCreating = false): Promise<void> {
  const look = async () => whyNoLeader(await withMajority(servers), isCreating);
  const why = await repeated(ELECTIONS_MS, look, (reason) => reason !== undefined);
  if (why !== undefined) throw unready(why);
}

/**
 * A node that is away or without a leader may still have what looks lost.
 * @param missing The parts of the store that were not found.
 * @throws Plane3Error `cluster.unready` unless all nodes agree.
 */
export async function confirmLoss(servers: Servers, missing: readonly string[]): Promise<void> {
  const isElecting = (nodes: Nodes) => nodes.answering.length >= nodes.size && whyNoLeader(nodes, true) !== undefined;
  const nodes = await repeated(ELECTIONS_MS, () => nodesOf(servers), isElecting);
  if (nodes.answering.length < nodes.size)
    throw unready(`parts of the store seem lost, and ${describeAnswering(nodes)}`);
  const why = whyNoLeader(nodes, true);
  if (why !== undefined) throw unready(why);
  const held = nodes.streams.find(({ name }) => missing.includes(`stream ${name}`));
  if (held !== undefined) throw unready(`stream ${held.name} was not found, but a node has it`);
}

export const unready = (reason: string): Plane3Error => new Plane3Error('cluster.unready', { reason });
export const switchedOff = (names: readonly string[]): Plane3Error =>
  new Plane3Error('cluster.off', { reason: describeOff(names) });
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

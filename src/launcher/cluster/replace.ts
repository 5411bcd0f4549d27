/**
 * Gives the streams of a lost node to its replacement. The cluster keeps them for the lost one until JetStream is told to
 * remove that peer. Every step first looks whether it is needed, so an interrupted run can be repeated.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { addressText, type HostPort, urlOf } from '../../domain/servers.ts';
import { spacesOf } from '../../services/local/auth-store.ts';
import { findMesh, recordMeshLocked } from '../../services/local/mesh-registry.ts';
import { nodeName } from '../../services/local/node-folders.ts';
import { readSettings, saveSettings } from '../../services/local/saved-settings.ts';
import { ELECTIONS_MS, patiently, repeated } from '../../services/nats/connection/elections.ts';
import { fitServer, greetingOf } from '../../services/nats/connection/greeting.ts';
import { type Nodes, peerIdOf, type Replicated, removePeer } from '../../services/nats/system/nodes.ts';
import { DIAL_MS, describeAnswering, nodesOf, type Servers, STARTING_MS, unready, withSystem } from './leaders.ts';

export interface Replacement {
  readonly root: string;
  readonly space: string;
  readonly lost: HostPort;
  readonly fresh: HostPort;
  /** How long the replacement may take to catch up. */
  readonly waitMs: number;
  progress(line: string): void;
}

/** Returns the servers of the mesh from now on. @throws Plane3Error `cluster.replace`, `cluster.behind`, and of `nodesOf` */
export async function replaceNode(asked: Replacement): Promise<{ servers: string[]; wasPeer: boolean }> {
  const { root, space, lost, fresh, progress } = asked;
  const refused = (reason: string) => new Plane3Error('cluster.replace', { node: addressText(lost), reason });
  const before = readSettings(root);
  if (before?.servers === undefined) throw refused('this mesh has no cluster');
  const [lostUrl, freshUrl] = [urlOf(lost), urlOf(fresh)];
  if (lostUrl === freshUrl) throw refused('a node at the same address only needs to be started');
  const servers = [...new Set([...before.servers.filter((url) => url !== lostUrl), freshUrl])];
  const cluster: Servers = { root, space, settings: { ...before, servers } };

  progress(`asking ${addressText(fresh)}`);
  const { server_id: freshId } = await patiently(STARTING_MS, async () => {
    const greeting = await greetingOf(freshUrl, DIAL_MS);
    if ('why' in greeting) throw new Plane3Error('server.unreachable', { url: freshUrl, reason: greeting.why });
    return fitServer(freshUrl, greeting.line);
  });
  await nodesOf(cluster, freshUrl);
  const peer = peerIdOf(nodeName(lost));
  const isPeer = ({ replicas }: Nodes): boolean => replicas.some((each) => each.peer === peer);

  let wasPeer = false;
  progress('waiting for the replacement to join');
  await patiently(ELECTIONS_MS, async () => {
    const nodes = await nodesOf(cluster, servers.filter((url) => url !== freshUrl).join() || freshUrl);
    if (nodes.answering.some(({ name }) => name === nodeName(lost))) throw refused('it still answers; stop it first');
    if (nodes.leader === null) throw unready(`it has no leader, and ${describeAnswering(nodes)}`);
    if (!isPeer(nodes) && !before.servers?.includes(lostUrl) && !before.servers?.includes(freshUrl)) {
      throw refused(`the nodes are ${nodes.replicas.map(({ node }) => node).join(', ')}`);
    }
    const joined = nodes.answering.find(({ id }) => id === freshId)?.name;
    if (!nodes.replicas.some(({ node, state }) => node === joined && state === 'current')) {
      throw unready(`${addressText(fresh)} has not joined it`);
    }
    const others = nodes.replicas.filter((each) => each.state === 'offline' && each.peer !== peer);
    if (!isPeer(nodes)) {
      if (others.length === 0) return;
      throw refused(`it is no node of the cluster; offline: ${others.map(({ node }) => node).join(', ')}`);
    }
    const needed = Math.max(...Object.values(before.spaces).map(({ replicas = 1 }) => replicas));
    if (nodes.answering.length < needed) throw refused(`${needed} replicas need a new node in its place`);
    wasPeer = true;
    const why = await withSystem(cluster, 'peers', (connection) => removePeer(connection, peer));
    if (why !== undefined) throw unready(why);
  });

  saveSettings(root, { ...(readSettings(root) ?? before), servers });
  for (const each of spacesOf(root)) {
    const record = findMesh({ root, space: each });
    if (record?.root === root) await recordMeshLocked({ record: { ...record, url: servers.join() } });
  }

  const behind = await repeated(
    asked.waitMs,
    async () => {
      const count = await countBehind(cluster);
      progress(`replicating ${count} streams and consumers`);
      return count;
    },
    (count) => count > 0,
  );
  if (behind > 0) throw new Plane3Error('cluster.behind', { count: behind });
  return { servers, wasPeer };
}

/** The streams and consumers of all spaces that would not yet outlast another loss. */
async function countBehind(cluster: Servers): Promise<number> {
  let count = 0;
  for (const [space, { replicas: wanted = 1 }] of Object.entries(cluster.settings.spaces)) {
    const { streams } = await patiently(ELECTIONS_MS, () => nodesOf({ ...cluster, space }, undefined, true));
    const isBehind = ({ replicas }: Replicated): boolean =>
      replicas.length !== wanted || replicas.some(({ state }) => state !== 'current');
    count += streams.flatMap((stream) => [stream, ...(stream.durables ?? [])]).filter(isBehind).length;
  }
  return count;
}

/** Implements the effects of the machine `replacement`, for `cotal cluster replace`. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { addressText, type HostPort, urlOf } from '../../domain/servers.ts';
import { type PeerFact, replacementMachine } from '../../machines/launcher/replacement.machine.ts';
import { DIAL_MS, nodesOf, type Servers, withSystem } from '../../services/keys/system.ts';
import { findMesh, recordMeshLocked } from '../../services/local/broker/mesh-registry.ts';
import { nodeName } from '../../services/local/broker/node-folders.ts';
import { readSettings, saveSettings } from '../../services/local/broker/saved-settings.ts';
import { spacesOf } from '../../services/local/keys/auth-store.ts';
import { ELECTIONS_MS } from '../../services/nats/connection/elections.ts';
import { fitServer, greetingOf } from '../../services/nats/connection/greeting.ts';
import { patiently } from '../../services/nats/connection/retry.ts';
import { peerIdOf, type Replicated, removePeer } from '../../services/nats/system/nodes.ts';
import { Steps } from '../steps.ts';
import { describeAnswering, STARTING_MS, unready } from './leaders.ts';

export interface Replacement {
  readonly root: string;
  readonly space: string;
  readonly lost: HostPort;
  readonly fresh: HostPort;
  /** How long the replacement may take to catch up. */
  readonly waitMs: number;
  progress(line: string): void;
}

interface Plan {
  /** The servers from now on. */
  readonly servers: string[];
  readonly cluster: Servers;
  /** The servers of the settings before. */
  readonly known: readonly string[];
  /** The server id of the replacement. */
  readonly freshId: string;
}

/** Returns the servers of the mesh from now on. @throws Plane3Error `cluster.replace`, `cluster.behind`, and of `nodesOf` */
export async function replaceNode(asked: Replacement): Promise<{ servers: string[]; wasPeer: boolean }> {
  const { lost, progress } = asked;
  const steps = new Steps();
  let plan!: Plan;
  let [wasPeer, behind] = [false, 0];
  await steps.run(
    replacementMachine.provide({
      actors: {
        checkNewNode: steps.do(async () => {
          plan = await planOf(asked);
          progress('waiting for the replacement to join');
        }),
        lookAtPeers: steps.attempt(() => lookAtPeers(asked, plan)),
        removePeer: steps.attempt(async () => {
          wasPeer = true;
          const peer = peerIdOf(nodeName(lost));
          const why = await withSystem(plan.cluster, 'peers', (connection) => removePeer(connection, peer));
          if (why !== undefined) throw unready(why);
          return { type: 'step.done' as const };
        }),
        saveServers: steps.do(() => saveServers(plan)),
        countReplicas: steps.ask(async () => {
          behind = await countBehind(plan.cluster);
          progress(`replicating ${behind} streams and consumers`);
          return { type: behind > 0 ? 'replicas.behind' : 'replicas.current' };
        }),
      },
      delays: { joinLimit: ELECTIONS_MS, catchUpLimit: asked.waitMs },
    }),
  );
  if (behind > 0) throw new Plane3Error('cluster.behind', { count: behind });
  return { servers: plan.servers, wasPeer };
}

const refusal = (lost: HostPort, reason: string) =>
  new Plane3Error('cluster.replace', { node: addressText(lost), reason });

async function planOf({ root, space, lost, fresh, progress }: Replacement): Promise<Plan> {
  const before = readSettings(root);
  if (before?.servers === undefined) throw refusal(lost, 'this mesh has no cluster');
  const [lostUrl, freshUrl] = [urlOf(lost), urlOf(fresh)];
  if (lostUrl === freshUrl) throw refusal(lost, 'a node at the same address only needs to be started');
  const servers = [...new Set([...before.servers.filter((url) => url !== lostUrl), freshUrl])];
  const cluster: Servers = { root, space, settings: { ...before, servers } };

  progress(`asking ${addressText(fresh)}`);
  const { server_id: freshId } = await patiently(STARTING_MS, async () => {
    const greeting = await greetingOf(freshUrl, DIAL_MS);
    if ('why' in greeting) throw new Plane3Error('server.unreachable', { url: freshUrl, reason: greeting.why });
    return fitServer(freshUrl, greeting.line);
  });
  await nodesOf(cluster, freshUrl);
  return { servers, cluster, known: before.servers, freshId };
}

async function lookAtPeers(
  { lost, fresh }: Replacement,
  { servers, cluster, known, freshId }: Plan,
): Promise<PeerFact> {
  const [freshUrl, peer] = [urlOf(fresh), peerIdOf(nodeName(lost))];
  const nodes = await nodesOf(cluster, servers.filter((url) => url !== freshUrl).join() || freshUrl);
  const isPeer = nodes.replicas.some((each) => each.peer === peer);
  if ([...nodes.answering, ...nodes.off].some(({ name }) => name === nodeName(lost)))
    throw refusal(lost, 'it still answers; stop it first');
  if (nodes.leader === null) throw unready(`it has no leader, and ${describeAnswering(nodes)}`);
  if (!isPeer && !known.includes(urlOf(lost)) && !known.includes(freshUrl)) {
    throw refusal(lost, `the nodes are ${nodes.replicas.map(({ node }) => node).join(', ')}`);
  }
  const joined = nodes.answering.find(({ id }) => id === freshId)?.name;
  if (!nodes.replicas.some(({ node, state }) => node === joined && state === 'current')) {
    throw unready(`${addressText(fresh)} has not joined it`);
  }
  if (!isPeer) {
    const offline = nodes.replicas.filter(({ state }) => state === 'offline');
    if (offline.length === 0) return { type: 'peer.absent' };
    throw refusal(lost, `it is no node of the cluster; offline: ${offline.map(({ node }) => node).join(', ')}`);
  }
  const needed = Math.max(...Object.values(cluster.settings.spaces).map(({ replicas = 1 }) => replicas));
  if (nodes.answering.length < needed) throw refusal(lost, `${needed} replicas need a new node in its place`);
  return { type: 'peer.removable' };
}

async function saveServers({ servers, cluster: { root, settings } }: Plan): Promise<void> {
  saveSettings(root, { ...(readSettings(root) ?? settings), servers });
  for (const space of spacesOf(root)) {
    const record = findMesh({ root, space });
    if (record?.root === root) await recordMeshLocked({ record: { ...record, url: servers.join() } });
  }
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

/** Checks servers that `cotal up` does not start, before anything is created on them or in the workspace. */
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { errorCatalogue, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { isAtLeast, NATS_SERVER_NEED } from '../../domain/launcher/versions.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import { accountsOf, operatorKeys, spaceKeys, spacesOf } from '../../services/local/auth-store.ts';
import { mint } from '../../services/local/mint.ts';
import { readSettings, trustOf } from '../../services/local/saved-settings.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { dialError } from '../../services/nats/connection/dial-error.ts';
import { parseDriverError } from '../../services/nats/connection/driver-errors.ts';
import { greetingOf } from '../../services/nats/connection/greeting.ts';
import { askNodes, type Nodes } from '../../services/nats/system/nodes.ts';
import { readRestoring } from '../backup/workspace.ts';

export interface Servers {
  readonly root: string;
  readonly space: string;
  readonly settings: MeshSettings;
}

const DIAL_MS = 3_000;
/** How long nodes that were just started may take to listen and to find each other. */
const STARTING_MS = 3_000;
/** An election takes up to 9 s, and may have to be repeated. */
export const ELECTIONS_MS = 30_000;
const AGAIN_MS = 200;
const USUAL_REPLICAS = 3;
const FOREIGN = 'belongs to another operator: it does not accept the keys of this workspace';

const infoSchema = z.object({
  server_id: z.string(),
  version: z.string(),
  jetstream: z.boolean().optional(),
  auth_required: z.boolean().optional(),
  tls_required: z.boolean().optional(),
});
type Greeted = z.infer<typeof infoSchema> & { readonly url: string };

/**
 * Returns the settings with what the servers decide: TLS, durability, and the default of the replicas. A server that was
 * used before may be down; a new address must answer, because it may be mistyped.
 * @throws Plane3Error `server.unreachable`, `server.unfit`, `cluster.too-small`, `cluster.unready`, `cluster.elsewhere`
 */
export async function admitServers(asked: Servers): Promise<MeshSettings> {
  const { root, space } = asked;
  const kept = readSettings(root);
  const existing = Object.keys(kept?.spaces ?? {}).filter((space) => readRestoring({ root, space }) === undefined);
  const isNew = !existing.includes(space);
  const settings = await patiently(STARTING_MS, async (): Promise<MeshSettings> => {
    const greeted = await greetAll(asked, kept?.servers ?? []);
    const settings = { ...asked.settings, tls: greeted.some((each) => each.tls_required) };
    const nodes = await oneCluster({ root, space, settings }, greeted);
    const { replicas = isNew && nodes.size >= USUAL_REPLICAS ? USUAL_REPLICAS : 1 } = settings.spaces[space] ?? {};
    const count = nodes.answering.length;
    if (isNew && count < replicas) throw new Plane3Error('cluster.too-small', { replicas, found: attendance(nodes) });
    if (count <= nodes.size / 2) throw unready(`${attendance(nodes)}, which is no majority`);
    const spaces = { ...settings.spaces, [space]: { ...settings.spaces[space], replicas } };
    return { ...settings, spaces, durability: nodes.isStrict ? 'strict' : 'relaxed' };
  });
  await patiently(ELECTIONS_MS, async () => mustBeLed(await nodesOf({ root, space, settings }), isNew));
  if (kept?.servers?.some((url) => settings.servers?.includes(url))) return settings;
  for (const space of existing) {
    const { streams } = await nodesOf({ root, space, settings });
    if (streams.length === 0) throw new Plane3Error('cluster.elsewhere', { space, url: settings.servers?.join() });
  }
  return settings;
}

/**
 * A node that is away or without a leader may still have what looks lost.
 * @param missing The parts of the store that were not found.
 * @throws Plane3Error `cluster.unready` unless all nodes agree.
 */
export async function confirmLoss(servers: Servers, missing: readonly string[]): Promise<void> {
  const nodes = await nodesOf(servers);
  if (nodes.answering.length < nodes.size) throw unready(`parts of the store seem lost, and ${attendance(nodes)}`);
  mustBeLed(nodes, true);
  const held = nodes.streams.find(({ name }) => missing.includes(`stream ${name}`));
  if (held !== undefined) throw unready(`stream ${held.name} was not found, but a node has it`);
}

const unready = (reason: string): Plane3Error => new Plane3Error('cluster.unready', { reason });
const attendance = ({ answering: { length }, size }: Nodes): string =>
  length < size ? `only ${length} of ${size} nodes can be reached` : `the broker has only ${size}`;

/** `isCreating`: new streams are placed only on nodes that the leader has heard from. */
function mustBeLed({ leader, replicas, answering, streams }: Nodes, isCreating: boolean): void {
  if (leader === null) throw unready('its nodes have elected no leader');
  const current = replicas.filter(({ state }) => state === 'current');
  if (isCreating && current.length < answering.length) throw unready('a node is still catching up');
  const leaderless = streams.find((stream) => stream.leader === null);
  if (leaderless !== undefined) throw unready(`stream ${leaderless.name} has no leader`);
}

async function greetAll(asked: Servers, known: readonly string[]): Promise<Greeted[]> {
  const all = await Promise.all(
    (asked.settings.servers ?? []).map(async (url) => ({ url, ...(await greetingOf(url, DIAL_MS)) })),
  );
  const isAnyUp = all.some((each) => 'line' in each);
  return all.flatMap(({ url, ...greeting }) => {
    if ('line' in greeting) return mustFit(asked, url, greeting.line);
    if (isAnyUp && known.includes(url)) return [];
    throw new Plane3Error('server.unreachable', { url, reason: greeting.why });
  });
}

function mustFit({ root, settings }: Servers, url: string, line: string): Greeted {
  const unfit = (reason: string) => new Plane3Error('server.unfit', { url, reason });
  const info = shaped(infoSchema, readJson(Buffer.from(line.replace(/^INFO /, ''))));
  if (info === undefined) throw unfit('is not a nats-server');
  if (!info.jetstream) throw unfit('runs without JetStream');
  if (!isAtLeast(info.version, NATS_SERVER_NEED))
    throw unfit(`is version ${info.version}, older than ${NATS_SERVER_NEED}`);
  if (!info.auth_required) throw unfit('has no operator: it lets everybody in');
  if (settings.tls && !info.tls_required) throw unfit('runs without TLS');
  if (spacesOf(root).length === 0) throw unfit('belongs to another operator: this workspace has no keys');
  return { ...info, url };
}

/** Logs in to each server, and checks that the first one reaches all the others. */
async function oneCluster(servers: Servers, greeted: readonly Greeted[]): Promise<Nodes> {
  const [nodes] = await Promise.all(greeted.map(({ url }) => nodesOf(servers, url)));
  const apart = greeted.find(({ server_id }) => !nodes?.answering.some(({ id }) => id === server_id));
  if (nodes === undefined || apart !== undefined) throw unready(`${apart?.url} has no route to ${greeted[0]?.url}`);
  return nodes;
}

export async function nodesOf(
  { root, space, settings }: Servers,
  url = settings.servers?.join() ?? '',
): Promise<Nodes> {
  const operator = await operatorKeys({ root, create: false });
  const keys = spacesOf(root).includes(space) ? await spaceKeys({ root, space, create: false }) : undefined;
  const credential = await mint({ operator }, { profile: { profile: 'health' }, name: 'local.health' });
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
  return askNodes(connection, keys && accountsOf(keys).plane).finally(() => connection.close());
}

/** Repeats `work` while it fails with an error that may pass. */
export async function patiently<T>(limitMs: number, work: () => Promise<T>): Promise<T> {
  for (const deadline = performance.now() + limitMs; ; await pause(AGAIN_MS)) {
    try {
      return await work();
    } catch (error) {
      const mayPass = error instanceof Plane3Error && errorCatalogue[(error as Plane3Error).code].kind === 'retry';
      if (!mayPass || performance.now() >= deadline) throw error;
    }
  }
}

import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { DIAL_MS, nodesOf, type Servers } from '../../services/keys/system.ts';
import { readSettings } from '../../services/local/broker/saved-settings.ts';
import { spacesOf } from '../../services/local/keys/auth-store.ts';
import { fitServer, greetingOf, lacksJetStream, type ServerInfo } from '../../services/nats/connection/greeting.ts';
import { patiently } from '../../services/nats/connection/retry.ts';
import type { Nodes } from '../../services/nats/system/nodes.ts';
import { readRestoring } from '../backup/workspace.ts';
import { awaitLeaders, describeAnswering, STARTING_MS, switchedOff, unready } from './leaders.ts';

const DEFAULT_REPLICAS = 3;

type ReachedServer = ServerInfo & { readonly url: string };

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
    const { replicas = isNew && nodes.size >= DEFAULT_REPLICAS ? DEFAULT_REPLICAS : 1 } = settings.spaces[space] ?? {};
    const count = nodes.answering.length;
    if (isNew && count < replicas)
      throw new Plane3Error('cluster.too-small', { replicas, found: describeAnswering(nodes) });
    const spaces = { ...settings.spaces, [space]: { ...settings.spaces[space], replicas } };
    return { ...settings, spaces, durability: nodes.isStrict ? 'strict' : 'relaxed' };
  });
  await awaitLeaders({ root, space, settings }, isNew);
  if (kept?.servers?.some((url) => settings.servers?.includes(url))) return settings;
  for (const space of existing) {
    const { streams } = await nodesOf({ root, space, settings });
    if (streams.length === 0) throw new Plane3Error('cluster.elsewhere', { space, url: settings.servers?.join() });
  }
  return settings;
}

async function greetAll(asked: Servers, known: readonly string[]): Promise<ReachedServer[]> {
  const all = await Promise.all(
    (asked.settings.servers ?? []).map(async (url) => ({ url, ...(await greetingOf(url, DIAL_MS)) })),
  );
  const off = all.filter((each) => known.includes(each.url) && lacksJetStream(each)).map(({ url }) => url);
  const isAnyUp = all.some((each) => 'line' in each && !off.includes(each.url));
  if (!isAnyUp && off.length > 0) throw switchedOff(off);
  return all.flatMap(({ url, ...greeting }) => {
    if (off.includes(url)) return [];
    if ('line' in greeting) return checkServer(asked, url, greeting.line);
    if (isAnyUp && known.includes(url)) return [];
    throw new Plane3Error('server.unreachable', { url, reason: greeting.why });
  });
}

function checkServer({ root, settings }: Servers, url: string, line: string): ReachedServer {
  const unfit = (reason: string) => new Plane3Error('server.unfit', { url, reason });
  const info = fitServer(url, line);
  if (settings.tls && !info.tls_required) throw unfit('runs without TLS');
  if (spacesOf(root).length === 0) throw unfit('belongs to another operator, or has none: this workspace has no keys');
  return { ...info, url };
}

/** Logs in to each server, and checks that the first one reaches all the others. */
async function oneCluster(servers: Servers, greeted: readonly ReachedServer[]): Promise<Nodes> {
  const [nodes] = await Promise.all(greeted.map(({ url }) => nodesOf(servers, url)));
  const apart = greeted.find(({ server_id }) => !nodes?.answering.some(({ id }) => id === server_id));
  if (nodes === undefined || apart !== undefined) throw unready(`${apart?.url} has no route to ${greeted[0]?.url}`);
  return nodes;
}

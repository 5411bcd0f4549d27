/** Asks servers about a space, with the keys of its backup. The workspace is not touched. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { historyIn } from '../../domain/storage/history-limit.ts';
import { quotaIn } from '../../domain/wire/layout.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { DIAL_MS, nodesOf, type Servers } from '../../services/keys/system.ts';
import { trustOf } from '../../services/local/broker/saved-settings.ts';
import { meshKeys } from '../../services/local/keys/auth-store.ts';
import { withScratch } from '../../services/local/keys/scratch.ts';
import { connectOnce, type Dial } from '../../services/nats/connection/connect.ts';
import { dialError } from '../../services/nats/connection/dial-error.ts';
import { greetingOf } from '../../services/nats/connection/greeting.ts';
import { withBackupLink } from '../backup/access.ts';
import type { Manifest } from '../backup/archive.ts';
import { writeFiles } from '../backup/workspace.ts';
import { admitServers } from '../cluster/admit.ts';
import type { StoreAccess } from '../rebuild/store.ts';

const STORE_MS = 30_000;

export function dialOf({ root, settings }: Servers): Pick<Dial, 'url' | 'tls'> {
  const tls = trustOf(root, settings);
  return { url: settings.servers?.join() ?? '', ...(tls && { tls }) };
}

async function accessTo(servers: Servers): Promise<StoreAccess> {
  const { root, space } = servers;
  const dial = dialOf(servers);
  return {
    root,
    keys: await meshKeys({ root, space, create: false }),
    timeoutMs: STORE_MS,
    dial: (credential) =>
      connectOnce({ ...dial, name: 'adopt', credential }).catch((error: unknown) => {
        throw dialError(dial.url, error);
      }),
  };
}

/**
 * The settings with what the servers have now. `up` would otherwise set a limit back to that of the backup.
 * @throws Plane3Error `adopt.absent`, and those of `admitServers`.
 */
export const livingSettings = (manifest: Manifest, asked: MeshSettings): Promise<MeshSettings> =>
  withScratch(async (root) => {
    const { space } = manifest;
    writeFiles(root, manifest, asked, { withAgents: false });
    const settings = await admitServers({ root, space, settings: asked });
    const servers = { root, space, settings };
    const nodes = await nodesOf(servers);
    // A node may have been lost with the workspace. If none is missing, an address that does not answer is mistyped.
    for (const url of nodes.answering.length === nodes.size ? (settings.servers ?? []) : []) {
      const greeting = await greetingOf(url, DIAL_MS);
      if ('why' in greeting) throw new Plane3Error('server.unreachable', { url, reason: greeting.why });
    }
    if (nodes.streams.length === 0) throw new Plane3Error('adopt.absent', { space, url: dialOf(servers).url });
    const { chat, inbox } = streams(space);
    const layout = await withBackupLink(await accessTo(servers), async ({ api }) => {
      const configOf = async (name: string) =>
        nodes.streams.some((each) => each.name === name) ? (await api.streams.info(name)).config : undefined;
      const [posts, entries] = [await configOf(chat), await configOf(inbox)];
      const quota = quotaIn(entries?.metadata ?? {});
      return {
        replicas: (posts ?? entries)?.num_replicas ?? nodes.streams[0]?.replicas.length ?? 1,
        ...(posts && { history: historyIn(posts) }),
        ...(quota && { quota: quota.most }),
      };
    });
    return { ...settings, spaces: { [space]: layout } };
  });

/** What a workspace itself says about its broker, for whoever has another home than the user of `cotal up`. */
import { existsSync } from 'node:fs';
import type { MeshSettings } from '../../../domain/launcher/mesh-settings.ts';
import { accountKeyOf } from '../keys/auth-store.ts';
import { lockState } from '../processes/kernel-lock.ts';
import { storeLockPath } from '../processes/mesh-locks.ts';
import { searchBrokers } from '../processes/process-search.ts';
import { realFolder } from '../processes/processes.ts';
import { spaceFile } from '../workspace/workspace.ts';
import { findMesh, type MeshRecord, recordOfNamedServers } from './mesh-registry.ts';
import { brokerUrl, namedServers, settingsIfReadable, trustOf } from './saved-settings.ts';

type Workspace = { root: string; space: string };

/**
 * The record that says where a folder finds its broker. While the workspace's own broker runs, its saved settings decide.
 * Otherwise the mesh registry does: the saved port may be that of a restored backup by now, which takes the same keys.
 * @param server An address that the user has given. The settings do not overrule it: another container may need another one.
 * @throws Plane3Error `file.unreadable` naming a corrupt record of the registry.
 */
export function recordFor(workspace: Workspace, server?: string): MeshRecord | undefined {
  const named = namedServers(workspace);
  if (named !== undefined) return recordOfNamedServers(workspace, named);
  const { root, space } = workspace;
  const registered = findMesh(workspace);
  const settings = settingsIfReadable(root);
  if (settings === undefined || !Object.hasOwn(settings.spaces, space)) return registered;
  if (server !== undefined && server !== brokerUrl(settings)) return registered;
  const isCurrent =
    registered !== undefined &&
    realFolder(registered.root) === realFolder(root) &&
    registered.url === brokerUrl(settings) &&
    (registered.tls !== undefined) === settings.tls;
  if (isCurrent || !isServed(workspace)) return registered;
  return recordOfSettings(workspace, settings) ?? registered;
}

/** Until `cotal up` has completed a restore, the broker has only a part of the space. */
const isServed = (workspace: Workspace): boolean =>
  !existsSync(spaceFile(workspace, 'restore.json')) && hasBroker(workspace.root);

/** The lock also shows a broker in another container. One of 0.7.0 or earlier holds none. */
const hasBroker = (root: string): boolean =>
  lockState(storeLockPath(root)).kind === 'held' || searchBrokers(root).some(({ isOurs }) => isOurs);

/** Undefined if the keys of the space are missing. */
function recordOfSettings({ root, space }: Workspace, settings: MeshSettings): MeshRecord | undefined {
  const accountKey = accountKeyOf({ root, space });
  if (settings.mode === 'auth' && accountKey === undefined) return undefined;
  return {
    version: 1,
    space,
    root,
    url: brokerUrl(settings),
    tls: trustOf(root, settings),
    durability: settings.durability,
    accountKey: settings.mode === 'auth' ? accountKey : undefined,
    updatedAt: Date.now(),
  };
}

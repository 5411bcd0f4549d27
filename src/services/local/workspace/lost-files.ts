/**
 * Tells a workspace that has lost its keys or its settings from one that has not got them yet. The proof is always a file
 * that is written later, and it is read first: a first start may be under way.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { DEFAULT_PORT, type MeshSettings } from '../../../domain/launcher/mesh-settings.ts';
import { parseAddress, splitServers } from '../../../domain/servers.ts';
import { LOOPBACK } from '../broker/broker-config.ts';
import { findMesh, type MeshRecord } from '../broker/mesh-registry.ts';
import { isStandby, readSettings, settingsPath } from '../broker/saved-settings.ts';
import { operatorPath, spacePath, spacesOf } from '../keys/auth-store.ts';
import { credsPath } from '../keys/mint.ts';
import { realFolder } from '../processes/processes.ts';
import { namesIn, readIfThere } from './files.ts';
import { accountStores, configPath, spaceFile } from './workspace.ts';

type Workspace = { root: string; space: string; home?: string };

/** @throws Plane3Error `up.keys-lost`, `up.settings-lost` */
export function refuseLostFiles(workspace: Workspace): void {
  const { root, space } = workspace;
  const settings = readSettings(root);
  if (settings?.mode === 'open' || isStandby(root)) return;
  const hadOperator = settings !== undefined || hasStreams(root) || spacesOf(root).length > 0;
  const hadSpace = Object.hasOwn(settings?.spaces ?? {}, space);
  const lost = [hadOperator && operatorPath(root), hadSpace && spacePath(root, space)].find(
    (path) => path && !existsSync(path),
  );
  if (lost) throw new Plane3Error('up.keys-lost', { path: lost });
  if (settings !== undefined) return;
  const started = spacesOf(root).filter((each) => wasStarted({ ...workspace, space: each }));
  if (started.length === 0 || existsSync(settingsPath(root))) return;
  const known = JSON.stringify(knownSettings(workspace, started));
  throw new Plane3Error('up.settings-lost', { path: settingsPath(root), known });
}

/** The key of an account begins with A. An open mesh has the account `$G`. */
const hasStreams = (root: string): boolean =>
  namesIn(accountStores(root)).some(
    (account) => account.startsWith('A') && namesIn(join(accountStores(root), account, 'streams')).length > 0,
  );

/** `up` issues the observer's credential after it has saved the settings. An embedded manager may do so before any `up`. */
const wasStarted = (workspace: Workspace): boolean =>
  existsSync(credsPath(workspace.root, workspace.space, 'observer')) &&
  (hasStreams(workspace.root) || existsSync(spaceFile(workspace, 'agents')) || recordOf(workspace) !== undefined);

function recordOf(workspace: Workspace): MeshRecord | undefined {
  const record = findMesh(workspace);
  return record && realFolder(record.root) === realFolder(workspace.root) ? record : undefined;
}

/** What the mesh registry and the broker's configuration still show. In doubt, the mesh is strict and has TLS. */
function knownSettings(workspace: Workspace, spaces: readonly string[]): MeshSettings {
  const record = spaces.map((space) => recordOf({ ...workspace, space })).find(Boolean);
  const servers = record === undefined ? [] : splitServers(record.url);
  const config = readIfThere(configPath(workspace.root)) ?? '';
  const [, host = LOOPBACK] = /"host": "(.+)"/.exec(config) ?? [];
  const [, port = servers.map(parseAddress)[0]?.port ?? DEFAULT_PORT] = /"port": (\d+)/.exec(config) ?? [];
  return {
    ...(servers.length > 1 ? { version: 2, servers } : { version: 1 }),
    mode: 'auth',
    host,
    port: Number(port),
    durability: record?.durability ?? 'strict',
    tls: config === '' ? record === undefined || record.tls !== undefined : config.includes('"tls":'),
    spaces: Object.fromEntries(spaces.map((space) => [space, {}])),
  };
}

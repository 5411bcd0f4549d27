/** The settings that `cotal up` has saved for the mesh of a workspace: `<root>/.cotal/broker/mesh.json`. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type MeshSettings, reachableHost, settingsSchema } from '../../../domain/launcher/mesh-settings.ts';
import { authorityPath } from '../keys/certificates.ts';
import { readJsonFile, writeAtomic } from '../workspace/files.ts';
import { authFolder, brokerFolder } from '../workspace/workspace.ts';

export const settingsPath = (root: string): string => join(brokerFolder(root), 'mesh.json');
export const readSettings = (root: string): MeshSettings | undefined =>
  readJsonFile(settingsPath(root), settingsSchema);
export const saveSettings = (root: string, settings: MeshSettings): void =>
  writeAtomic(settingsPath(root), `${JSON.stringify(settings, undefined, 2)}\n`);

/** For a caller that goes on without them. */
export function settingsIfReadable(root: string): MeshSettings | undefined {
  try {
    return readSettings(root);
  } catch {
    return undefined;
  }
}

/** Whether `cotal cluster standby` has written this workspace: it has servers, but neither keys nor a manager. */
export function isStandby(root: string): boolean {
  try {
    const settings = existsSync(authFolder(root)) ? undefined : readSettings(root);
    return settings?.servers !== undefined && settings.managers === undefined;
  } catch {
    // A mesh with damaged settings can still be stopped.
    return false;
  }
}

export interface NamedServers {
  readonly url: string;
  readonly tls?: { readonly caFile?: string };
}

/** The servers that a folder names for a space; undefined if `cotal up` starts its broker, or its settings are damaged. */
export function namedServers({ root, space }: { root: string; space: string }): NamedServers | undefined {
  try {
    const settings = readSettings(root);
    if (settings?.servers === undefined || !Object.hasOwn(settings.spaces, space)) return undefined;
    const tls = trustOf(root, settings);
    return { url: brokerUrl(settings), ...(tls && { tls }) };
  } catch {
    return undefined;
  }
}

/** Where clients on this machine reach the broker. */
export const brokerUrl = ({ servers, host, port }: MeshSettings): string =>
  servers?.join() ?? `nats://${reachableHost(host)}:${port}`;

/** What the clients of a mesh trust: undefined without TLS, and the system's authorities without a `caFile`. */
export function trustOf(root: string, settings: MeshSettings | undefined): { caFile?: string } | undefined {
  if (settings?.tls !== true) return undefined;
  if (settings.caFile !== undefined) return { caFile: settings.caFile };
  const isOurs = settings.servers === undefined ? settings.certificate === undefined : existsSync(authorityPath(root));
  return isOurs ? { caFile: authorityPath(root) } : {};
}

/** What agents and standby daemons on other machines are given. None of it can sign a credential. */
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { standingProfiles } from '../../domain/auth/credential-plan.ts';
import { type AgentBroker, certificatesIn } from '../../domain/client/agent-file.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { parseServers, splitServers } from '../../domain/servers.ts';
import { accountsOf, meshKeys } from '../../services/local/auth-store.ts';
import { authorityPath } from '../../services/local/certificates.ts';
import { SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../services/local/files.ts';
import { credsPath, keepCreds, mint, openCreds } from '../../services/local/mint.ts';
import { brokerUrl, readSettings, saveSettings, trustOf } from '../../services/local/saved-settings.ts';
import { authFolder, hideFromGit } from '../../services/local/workspace.ts';

interface HandoutOptions {
  readonly root: string;
  readonly space: string;
  /** The servers as the other machine reaches them, if that differs. */
  readonly server?: string;
}

function settingsOf({ root, space }: HandoutOptions): MeshSettings {
  const settings = readSettings(root);
  if (settings === undefined) throw new Plane3Error('place.no-broker', { root, space });
  if (settings.mode === 'open') throw new Plane3Error('mesh.open', { space });
  return settings;
}

/** How another machine reaches and verifies the broker. */
export function brokerFromOutside(of: HandoutOptions): AgentBroker {
  const settings = settingsOf(of);
  const host = ['0.0.0.0', '::'].includes(settings.host) ? hostname() : settings.host;
  const url = parseServers(of.server ?? brokerUrl({ ...settings, host })).join();
  const trust = trustOf(of.root, settings);
  if (trust === undefined) return { url };
  return { url, tls: trust.caFile === undefined ? {} : { ca: certificatesIn(readFileSync(trust.caFile, 'utf8')) } };
}

/**
 * Writes or renews the workspace of a standby daemon. Its credentials are its own, so that it outlasts the machine of
 * the manager.
 */
export async function writeStandby(of: HandoutOptions & { out: string; lifeS: number }): Promise<AgentBroker> {
  const { root, space, out, lifeS } = of;
  const broker = brokerFromOutside(of);
  const keys = await meshKeys({ root, space, create: false });
  if (existsSync(authFolder(out)) || readSettings(out)?.mode === 'open')
    throw new Plane3Error('cluster.occupied', { out });
  for (const [name, profile] of Object.entries(standingProfiles({ space, accounts: accountsOf(keys.space) }))) {
    // A mesh may be meant to run without an evictor.
    if (name === 'evictor' && !existsSync(credsPath(root, space, name))) continue;
    const path = credsPath(out, space, name);
    const pair = openCreds(path)?.pair;
    keepCreds(path, await mint(keys, { profile, name: `local.${name}`, lifeS, ...(pair && { pair }) }));
  }
  hideFromGit(out);
  if (broker.tls?.ca !== undefined) writeAtomic(authorityPath(out), broker.tls.ca, SECRET_FILE, SECRET_FOLDER);
  const { certificate: _certificate, caFile: _caFile, managers: _managers, ...settings } = settingsOf(of);
  saveSettings(out, { ...settings, version: 2, servers: splitServers(broker.url) });
  return broker;
}

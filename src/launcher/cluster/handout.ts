/** What agents and standby daemons on other machines are given. None of it can sign a credential. */
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { standingProfiles } from '../../domain/auth/credential-plan.ts';
import { type AgentBroker, certificatesIn } from '../../domain/client/agent-file.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { MeshSettings } from '../../domain/launcher/mesh-settings.ts';
import { type AdvertisedAddress, addressText, parseAddress, parseServers, splitServers } from '../../domain/servers.ts';
import { readCreds } from '../../services/credential.ts';
import { DIAL_MS } from '../../services/keys/system.ts';
import { advertisedAddresses } from '../../services/local/broker/advertised.ts';
import { brokerUrl, readSettings, saveSettings, trustOf } from '../../services/local/broker/saved-settings.ts';
import { accountsOf, admits, meshKeys } from '../../services/local/keys/auth-store.ts';
import { authorityPath, unnamedHosts } from '../../services/local/keys/certificates.ts';
import { credsPath, keepCreds, mint, openCreds } from '../../services/local/keys/mint.ts';
import { RotationNote } from '../../services/local/keys/unfinished.ts';
import { SECRET_FILE, SECRET_FOLDER, writeAtomic } from '../../services/local/workspace/files.ts';
import { authFolder, hideFromGit } from '../../services/local/workspace/workspace.ts';
import { readFileSync } from '../../services/local/workspace/workspace-fs.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { dialError } from '../../services/nats/connection/dial-error.ts';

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
  const url = parseServers(of.server ?? brokerUrl({ ...settings, host, ...advertisedAddresses(of.root)[0] })).join();
  const trust = trustOf(of.root, settings);
  if (trust === undefined) return { url };
  return { url, tls: trust.caFile === undefined ? {} : { ca: certificatesIn(readFileSync(trust.caFile).toString()) } };
}

/** A warning if the broker's certificate lacks a host of `url`. The certificates of a cluster's nodes are not known here. */
export function certificateWarning(of: HandoutOptions, url: string): string | undefined {
  const { tls, servers, certificate } = settingsOf(of);
  if (!tls || servers !== undefined) return undefined;
  const hosts = splitServers(url).map((server) => parseAddress(server).host);
  const unnamed = unnamedHosts(of.root, hosts, certificate?.certFile);
  if (unnamed.length === 0) return undefined;
  const names = [...advertisedAddresses(of.root).map(advertisedText), ...unnamed].join();
  const remedy =
    certificate === undefined ? `"cotal up --detach --advertise ${names}" adds it` : `it is ${certificate.certFile}`;
  return `! The broker's certificate does not name ${unnamed.join(', ')}, so clients may refuse it; ${remedy}.`;
}

const advertisedText = ({ host, port }: AdvertisedAddress): string =>
  port === undefined ? host : addressText({ host, port });

/**
 * Logs in with the credential of an agent, before it is handed out.
 * @returns Why that could not be tried; undefined if the servers accept it.
 * @throws Plane3Error `agent.rotating`, `agent.refused`
 */
export async function checkCredential(
  of: HandoutOptions & { principal: string; creds: string; url: string },
): Promise<string | undefined> {
  const { root, space, principal, url } = of;
  const credential = readCreds(of.creds, principal);
  if (new RotationNote(of, principal).isAbout(credential)) throw new Plane3Error('agent.rotating', { principal });
  const refused = new Plane3Error('agent.refused', { principal });
  // The servers may not have been sent a revocation yet.
  const { space: keys } = await meshKeys({ root, space, create: false });
  if (!admits(keys, credential.claims)) throw refused;
  const tls = trustOf(root, settingsOf(of));
  try {
    await (await connectOnce({ url, name: 'export', credential, timeoutMs: DIAL_MS, ...(tls && { tls }) })).close();
    return undefined;
  } catch (error) {
    const named = dialError(url, error);
    if (named.is('credential.refused')) throw refused;
    return messageOf(named);
  }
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

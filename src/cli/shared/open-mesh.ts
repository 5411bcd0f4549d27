/**
 * Connects a command to the mesh. Each connection gets a new short-lived credential, signed with the workspace's own
 * keys. Also finds the credentials of agents that `cotal agent add` has written:
 *
 *   <root>/.cotal/space.<key>/agents/<owner>.<actor>.creds     (0600)
 */

import { basename, dirname } from 'node:path';
import type { NatsConnection } from '@nats-io/nats-core';
import { accountOf } from '../../domain/auth/claims.ts';
import { COMMAND_LIFE_S, type Profile } from '../../domain/auth/profiles.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { parsePrincipal, parseToken } from '../../domain/names.ts';
import { forCommand } from '../../launcher/cluster/command-connection.ts';
import { type Credential, readCreds } from '../../services/credential.ts';
import { clockError } from '../../services/keys/wrong-clock.ts';
import { accountsOf, type MeshKeys, meshKeys } from '../../services/local/keys/auth-store.ts';
import { agentCredsPath, mint } from '../../services/local/keys/mint.ts';
import { namesIn, readIfThere } from '../../services/local/workspace/files.ts';
import { connectOnce } from '../../services/nats/connection/connect.ts';
import { dialError } from '../../services/nats/connection/dial-error.ts';
import { type BrokerAddress, brokerOf, type Workspace } from './workspace.ts';

/** The principal of the command line in its requests to daemon and manager. */
export const CLI_PRINCIPAL = 'local.cli';

export type MintedProfile = 'manager' | 'operator' | 'provisioner' | 'observer' | 'scheduler' | 'storage';

export interface Opened {
  readonly connection: NatsConnection;
  readonly keys: MeshKeys;
  /** The credential of this connection. */
  readonly credential: Credential;
}

/**
 * Connects with the permissions of a profile, runs `work`, and disconnects.
 * @throws Plane3Error `auth.missing` if the workspace has no keys for this space, `broker.unreachable` with the URL
 *   and the reason.
 */
export async function withConnection<T>(
  workspace: Workspace,
  profile: MintedProfile,
  work: (opened: Opened) => Promise<T>,
  lifeS: number = COMMAND_LIFE_S,
): Promise<T> {
  const address = brokerOf(workspace);
  if (isOpen(address)) throw new Plane3Error('mesh.open', { space: workspace.space });
  const keys = await meshKeys({ ...workspace, create: false });
  const credential = await mint(keys, {
    profile: profileOf(profile, workspace, keys),
    name: CLI_PRINCIPAL,
    lifeS,
  });
  const connection = forCommand(workspace, await dial(workspace, address, credential));
  try {
    return await work({ connection, keys, credential });
  } finally {
    await connection.close();
  }
}

function profileOf(profile: MintedProfile, { space }: Workspace, keys: MeshKeys): Profile {
  switch (profile) {
    case 'manager':
    case 'operator':
      return { profile, space, principal: CLI_PRINCIPAL };
    case 'provisioner':
    case 'scheduler':
    case 'storage':
      return { profile, space };
    case 'observer':
      return { profile, accounts: accountsOf(keys.space) };
  }
}

async function dial({ root }: Workspace, { url, tls }: BrokerAddress, credential: Credential): Promise<NatsConnection> {
  const reach = { url, ...(tls && { tls }) };
  try {
    return await connectOnce({ ...reach, name: 'cotal', credential });
  } catch (error) {
    throw (await clockError(root, reach, error)) ?? dialError(url, error);
  }
}

/** Whether this is an open mesh: no accounts, no credentials, live messages only. */
export const isOpen = ({ record }: BrokerAddress): boolean => record !== undefined && record.accountKey === undefined;

/** The actor in a name or a principal. */
export const actorNamed = (name: string): string => principalNamed(name).split('.')[1] ?? name;

/**
 * Turns `NAME` or `@NAME` into `local.NAME`. A principal stays as it is.
 * @param workspace If it has an agent whose name differs only in case, that one is meant: there cannot be both.
 */
export function principalNamed(typed: string, workspace?: Workspace): string {
  const name = typed.trim().replace(/^@/, '');
  const principal = name.includes('.') ? parsePrincipal(name) : `local.${parseToken(name)}`;
  const files = workspace === undefined ? [] : namesIn(dirname(agentCredsPath(workspace, principal)));
  const [only, ...others] = files.filter((file) => file.toLowerCase() === `${principal}.creds`.toLowerCase());
  return only === undefined || others.length > 0 ? principal : basename(only, '.creds');
}

/**
 * The text of an agent's credential file in this workspace.
 * @throws Plane3Error `agent.no-credential`, `credential.unreadable`, `place.other-account` if it belongs to another
 *   mesh.
 */
export function agentCreds(workspace: Workspace, name: string, address: BrokerAddress): string {
  const path = agentCredsPath(workspace, principalNamed(name, workspace));
  const text = readIfThere(path);
  if (text === undefined) throw new Plane3Error('agent.no-credential', { name, path });
  const account = accountOf(readCreds(text, path).claims);
  const recorded = address.record?.accountKey;
  if (recorded !== undefined && recorded !== account) {
    throw new Plane3Error('place.other-account', { path, account, space: workspace.space, recorded });
  }
  return text;
}

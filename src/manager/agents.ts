/** The `cotal agent` commands for `plane3/manager`. Credentials are kept in the workspace. */
import { accessSync, constants } from 'node:fs';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { UserClaims } from '../domain/auth/claims.ts';
import { newestKey } from '../domain/auth/revocations.ts';
import { withDirect } from '../domain/client/direct.ts';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { type ManagerArgs, readManagerRequest } from '../domain/manager/manager-rail.ts';
import { type Credential, credsText } from '../services/credential.ts';
import { interruptedAdds } from '../services/keys/interrupted-adds.ts';
import { keyring as openKeyring } from '../services/keys/keyring.ts';
import { connectedAs, revokeAndDisconnect, unknownAmong } from '../services/keys/unknown-credentials.ts';
import { AddNotes } from '../services/local/keys/add-notes.ts';
import { agentFile, keepAgentFile } from '../services/local/keys/agent-files.ts';
import type { MeshKeys } from '../services/local/keys/auth-store.ts';
import { managerIdentity } from '../services/local/keys/manager-identity.ts';
import { agentCredsPath, keepCreds, openCreds } from '../services/local/keys/mint.ts';
import { numberOfKey } from '../services/local/keys/space-keys.ts';
import { type Rotation, RotationNote } from '../services/local/keys/unfinished.ts';
import { SECRET_FOLDER } from '../services/local/workspace/files.ts';
import { makeFolder } from '../services/local/workspace/workspace-fs.ts';
import { grantAgent as changeGrant, type Granted, type GrantRequest } from './grant.ts';
import { type AgentRequest, addAgent as beginLifecycle, newUid } from './lifecycle.ts';
import { type Resigned, type ResignRequest, resignAll } from './resign.ts';
import { currentLifecycle, keepKeys } from './retire.ts';
import { type ListedAgent, type Listing, listAgents as readRoster } from './roster.ts';
import { dropUnusedKeys, type KeyPorts, resignAgent } from './signing-keys.ts';
import type { Workstation } from './workstation.ts';

type Station = Pick<Workstation, 'root' | 'keys' | 'ports' | 'connection'>;

export interface Patterns {
  readonly read?: readonly string[] | undefined;
  readonly post?: readonly string[] | undefined;
  /** Gives the agent the channel `to.NAME` and the right to post to those of the others. A later grant keeps that. */
  readonly direct?: boolean | undefined;
}

/** Patterns that an agent gets besides those that it has. */
export interface AddedPatterns {
  readonly addRead?: readonly string[] | undefined;
  readonly addPost?: readonly string[] | undefined;
}

export interface IssuedAgent {
  /** `owner.actor` */
  readonly principal: string;
  readonly lifecycleUid: string;
  /** The text of the credential, for `connectAgent`. */
  readonly creds: string;
  /** The file that holds the agent's newest credential. */
  readonly credsPath: string;
}

/**
 * Adds an agent, or finishes an add of it that was interrupted in this workspace.
 * @param by Recorded with the agent. Default: the manager of the workspace.
 * @throws Plane3Error `rail.bad-args` naming the field, `agent.exists`, `direct.taken`, `agent.step`.
 */
export async function addAgent(
  station: Station,
  asked: Patterns & { readonly name: string; readonly owner?: string | undefined },
  by?: AgentRequest['by'],
): Promise<IssuedAgent> {
  const { root, ports, connection } = station;
  const {
    owner = 'local',
    name,
    read,
    post,
    direct = false,
  } = checked('provision', {
    ...fieldsOf(asked),
    name: asked.name,
    owner: asked.owner,
  });
  const workspace = { root, space: ports.space };
  by ??= { managerInstance: (await managerIdentity(workspace)).instance, processEpoch: 0 };
  const principal = `${owner}.${name}`;
  const credsPath = writable(agentCredsPath(workspace, principal));
  const keys = await currentKeys(station);
  const notes = new AddNotes(workspace);
  const wanted = { ...withDirect({ read, post }, name, direct || undefined), direct };
  const [interrupted] = await interruptedAdds(root, { space: ports.space, connection: () => connection }, principal);
  const begun = interrupted && notes.takeOver(interrupted);
  const add = begun ?? { principal, lifecycleUid: newUid(), grant: wanted };
  const { lifecycleUid, grant } = add;
  let credential: Credential;
  try {
    const begin = (): void => notes.begin(add);
    ({ credential } = await beginLifecycle({ ...grant, name, owner, uid: lifecycleUid, connection, keys, by, begin }));
    await keepAgentFile(credsPath, credential).catch((error: unknown) => {
      const reason = messageOf(error);
      throw new Plane3Error('agent.step', { principal, step: 'writing its credential', reason }, { cause: error });
    });
  } catch (error) {
    if (error instanceof Plane3Error && error.is('agent.exists')) notes.remove(add);
    else notes.giveUp(add);
    throw error;
  }
  for (const each of [add, ...notes.abandoned(principal)]) notes.remove(each);
  let creds = await withNewestKey(station, credsPath, credential);
  if (!isDeepStrictEqual(grant, wanted)) {
    ({ creds } = await grantAgent(station, { principal, read, post, ...(direct !== grant.direct && { direct }) }));
  }
  return { principal, lifecycleUid, creds, credsPath };
}

/** @throws the system's error if a credential could not be written there. Call it before anything is changed. */
function writable(credsPath: string): string {
  makeFolder(dirname(credsPath), SECRET_FOLDER);
  accessSync(dirname(credsPath), constants.W_OK);
  return credsPath;
}

/**
 * The keys to sign with, after what the servers know was merged in. A space that has had only one signing key can do
 * without that, as it must on a broker that takes no account JWTs from clients.
 */
async function currentKeys({ keys, ports: { keyring, lost } }: Omit<Station, 'connection'>): Promise<MeshKeys> {
  lost?.throwIfAborted();
  if (keyring === undefined) return keys;
  try {
    return { ...keys, space: await keyring.sync() };
  } catch (error) {
    const now = await keyring.keys();
    if (error instanceof Plane3Error && error.is('keys.unsent') && newestKey(now.space) === 0) return now;
    throw error;
  }
}

/**
 * A key that has got a successor while it signed a new agent may be dropped by somebody who did not see that agent yet.
 * @returns The text of the credential that the file has in the end.
 */
async function withNewestKey(
  { ports: { rows, keyring } }: Omit<Station, 'connection'>,
  path: string,
  credential: Credential,
): Promise<string> {
  const keys = (await keyring?.keys())?.space;
  const file = keys && numberOfKey(keys, credential.claims.iss) !== newestKey(keys) ? agentFile(path) : undefined;
  if (keyring === undefined || keys === undefined || file === undefined) return credsText(credential);
  await keyring.sync();
  await resignAgent({ rows, keyring }, file, keys);
  return credsText(agentFile(path)?.credential ?? credential);
}

/**
 * Replaces the lists `read` and `post`, and adds `addRead` and `addPost` to them. If that takes anything away, the agent's
 * earlier credentials are revoked.
 * @throws Plane3Error `rail.bad-args` naming the field, `manager.no-keys`, `agent.unknown`, `direct.taken`, `agent.step`.
 */
export async function grantAgent(
  station: Omit<Station, 'connection'>,
  asked: Patterns & AddedPatterns & { readonly principal: string },
): Promise<IssuedAgent & Omit<Granted, 'member'>> {
  const { principal, read, post, direct, addRead, addPost } = checked('grant', asked);
  const workspace = { root: station.root, space: station.ports.space };
  const credsPath = agentCredsPath(workspace, principal);
  const change = { principal, direct, addRead, addPost, ...(read && { read }), ...(post && { post }) };
  const grant = (): ReturnType<typeof reissue> => {
    const current = openCreds(credsPath);
    if (current === undefined) throw new Plane3Error('manager.no-keys', { principal, path: credsPath });
    return reissue(station, credsPath, { ...change, current });
  };
  // Of two changes at once, one fails. Additions do not contradict each other, so they take turns.
  return (addRead ?? addPost) ? new RotationNote(workspace, principal).alone(grant) : grant();
}

/**
 * Gives an agent a new key, also if this workspace has no credential of it. Every earlier credential is refused;
 * memberships and pending posts stay.
 * @param asked.post Default: what it could post to before.
 * @throws Plane3Error `rail.bad-args` naming the field, `agent.unknown`, `agent.post-unknown`, `keys.full`, `agent.step`.
 */
export async function rotateAgent(
  station: Omit<Workstation, 'connection'>,
  asked: Pick<Patterns, 'post'> & { readonly principal: string },
): Promise<IssuedAgent & Pick<Granted, 'read' | 'post'>> {
  const { principal, post } = checked('grant', asked);
  const workspace = { root: station.root, space: station.ports.space };
  const [credsPath, note] = [agentCredsPath(workspace, principal), new RotationNote(workspace, principal)];
  return note.alone(async () => {
    const connected = connectedAs(keyPorts(station).keyring, principal);
    const current = agentFile(credsPath)?.credential;
    const wanted = post ?? (await begunRotation(station, principal, note))?.post;
    const issued = await reissue(station, credsPath, {
      ...{ principal, current, rotate: true, ...(wanted && { post: wanted }) },
      begin: ({ uid }, key) => note.write({ lifecycleUid: uid, post: wanted, issued: key }),
    });
    await endRotation(station, note, await connected);
    const { lifecycleUid, creds, read } = issued;
    return { principal, lifecycleUid, creds, credsPath, read, post: issued.post };
  });
}

/** Undefined also if the agent of the note has been retired since. */
async function begunRotation(
  { ports }: Omit<Station, 'connection'>,
  principal: string,
  note: RotationNote,
): Promise<Rotation | undefined> {
  const begun = note.read();
  const head = begun && (await currentLifecycle(ports, principal));
  return head?.state === 'active' && head.lifecycleUid === begun?.lifecycleUid ? begun : undefined;
}

async function endRotation(
  station: Omit<Workstation, 'connection'>,
  note: RotationNote,
  connected: readonly UserClaims[],
): Promise<void> {
  const ports = keyPorts(station);
  const unknown = await unknownAmong(station.ports, connected);
  await revokeAndDisconnect(
    ports.keyring,
    unknown.map(({ sub }) => sub),
  );
  note.remove();
  await dropUnusedKeys(ports).catch(keepKeys);
}

/**
 * Finishes a rotation that has ended half-way. One that has written the agent's file keeps its key.
 * @returns False if the agent has been retired since. @throws as `rotateAgent` does.
 */
export async function finishRotation(station: Omit<Workstation, 'connection'>, principal: string): Promise<boolean> {
  const workspace = { root: station.root, space: station.ports.space };
  const note = new RotationNote(workspace, principal);
  const begun = await begunRotation(station, principal, note);
  if (begun === undefined) note.remove();
  else if (agentFile(agentCredsPath(workspace, principal))?.credential.publicKey === begun.issued) {
    await endRotation(station, note, await connectedAs(keyPorts(station).keyring, principal));
  } else await rotateAgent(station, { principal });
  return begun !== undefined;
}

/**
 * Signs the agents of this workspace with the newest signing key, then drops the older keys and the revocations of their
 * users. Copies of the earlier credentials are refused afterwards.
 */
export async function resignAgents(
  station: Omit<Workstation, 'connection'>,
  asked: ResignRequest = {},
): Promise<Resigned> {
  station.ports.lost?.throwIfAborted();
  return resignAll(keyPorts(station), asked);
}

const keyPorts = ({ root, dial, ports }: Omit<Workstation, 'connection'>): KeyPorts => ({
  rows: ports.rows,
  keyring: ports.keyring ?? openKeyring({ root, space: ports.space, dial }),
});

async function reissue(
  station: Omit<Station, 'connection'>,
  credsPath: string,
  request: Omit<GrantRequest, 'ports' | 'keys' | 'hand'>,
): Promise<IssuedAgent & Omit<Granted, 'member'>> {
  const { principal, current, rotate } = request;
  // Finishing the rotation later would undo this change.
  if (
    !rotate &&
    current &&
    new RotationNote({ root: station.root, space: station.ports.space }, principal).isAbout(current)
  ) {
    throw new Plane3Error('agent.rotating', { principal });
  }
  writable(credsPath);
  let creds = '';
  const hand = (credential: Credential): void => {
    keepCreds(credsPath, credential);
    creds = credsText(credential);
  };
  const keys = await currentKeys(station);
  const { member, ...granted } = await changeGrant({ ...request, ports: station.ports, keys, hand });
  return { principal, lifecycleUid: member.uid, ...granted, creds, credsPath };
}

/** The agents of the space, ordered by principal. @throws Plane3Error `agent.list`. */
export async function listAgents({ connection, ports }: Station, listing?: Listing): Promise<ListedAgent[]> {
  ports.lost?.throwIfAborted();
  return readRoster({ connection, space: ports.space }, listing);
}

/** A grant with its defaults. Those of its fields that are getters of a class are read too, and unknown ones stay to be refused. */
export const fieldsOf = (grant?: Patterns): Patterns => ({
  ...grant,
  read: grant?.read ?? [],
  post: grant?.post ?? [],
  direct: grant?.direct,
});

export const checked = <O extends 'provision' | 'grant' | 'retire'>(op: O, args: object): ManagerArgs<O> =>
  readManagerRequest('', { op, args }).args;

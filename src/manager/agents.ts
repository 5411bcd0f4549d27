/** The `cotal agent` commands for `plane3/manager`. Credentials are kept in the workspace. */
import { accessSync, constants } from 'node:fs';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { UserClaims } from '../domain/auth/claims.ts';
import { newestKey } from '../domain/auth/revocations.ts';
import { withDirect } from '../domain/client/direct.ts';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { withHidden } from '../domain/hidden-field.ts';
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

/** The fields of a `Workstation` that the functions for agents need. */
type Station = Pick<Workstation, 'root' | 'keys' | 'ports' | 'connection'>;

/**
 * An agent's grant: what it may read and post to. In a pattern, `*` is one part of a channel's name, and `>` all
 * further parts.
 */
export interface Patterns {
  /** The patterns of the channels that the agent may read, such as `team.>`. */
  readonly read?: readonly string[] | undefined;
  /** The patterns of the channels that the agent may post to. */
  readonly post?: readonly string[] | undefined;
  /**
   * Lets the agent send and receive direct posts: it may read its own channel `to.NAME`, and post to those of other
   * agents. A later grant that omits this field leaves it as it is.
   */
  readonly direct?: boolean | undefined;
}

/** Patterns to add to an agent's grant, which keeps the ones that it has. */
export interface AddedPatterns {
  readonly addRead?: readonly string[] | undefined;
  readonly addPost?: readonly string[] | undefined;
}

/** An agent with its new credential. */
export interface IssuedAgent {
  /** The agent's full name, in the form `owner.actor`, such as `local.bob`. */
  readonly principal: string;
  /** The uid that distinguishes this agent from earlier and later agents of the same name. */
  readonly lifecycleUid: string;
  /** The text of the credential, for `connectAgent`. It is not enumerable, so a log or a spread lacks it. */
  readonly creds: string;
  /** The file that holds the agent's newest credential. */
  readonly credsPath: string;
}

/**
 * Adds an agent, saves its credential in the workspace, and returns it. If an earlier attempt to add this agent in this
 * workspace was interrupted, the call finishes that one. The default `owner` is `local`.
 * @param by The manager that is recorded as having added the agent. Default: the workspace's manager.
 * @throws Plane3Error `rail.bad-args`, which names the invalid field; `agent.exists` if the name is in use;
 *   `agent.own-name` if plane3 reserves it; `direct.taken` if the agent's direct channel is in use;
 *   `agent.leaky-pattern` if a read pattern ends in `*` and nats-server is older than 2.15.4; `agent.step`, which names
 *   the step that failed.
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
  return withHidden('creds', { principal, lifecycleUid, creds, credsPath });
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
 * Changes what an agent may read and post to, and returns its new credential. `read` and `post` replace the agent's
 * patterns, while `addRead` and `addPost` add to them. If that takes any right away, the agent's earlier credentials
 * are revoked. If the agent has unread posts of a channel that it loses, the call waits up to 60 s for a daemon to
 * withdraw them.
 * @throws Plane3Error `agent.shut-out` if no daemon has done so: the agent has no valid credential until you repeat the
 *   call; `rail.bad-args`, which names the invalid field; `manager.no-keys` if the workspace has no
 *   credential of the agent; `agent.unknown` if the agent is not active; `agent.rotating` if a rotation of its key is
 *   unfinished; `agent.replaced` if the workspace's credential was replaced or revoked; `direct.taken`;
 *   `agent.leaky-pattern`; `credential.too-large`; `keys.full`; `agent.step`, which names the step that failed.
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
 * Gives an agent a new key and credential, even if this workspace lacks the agent's credential file. The broker refuses all its
 * earlier credentials from then on. Its memberships and pending posts stay.
 * @param asked.post The patterns that the agent may post to. Default: the same as before.
 * @throws Plane3Error `rail.bad-args`, which names the invalid field; `agent.unknown` if the agent is not active;
 *   `agent.post-unknown` if `post` is missing and the earlier patterns are unknown; `keys.full` if the broker takes no
 *   more revocations; `agent.step`, which names the step that failed.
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
    return withHidden('creds', { principal, lifecycleUid, creds, credsPath, read, post: issued.post });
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
 * Signs the credentials of this workspace's agents again with the newest signing key, as `cotal agent resign` does. It
 * then drops the older signing keys, and the revocations of credentials that those keys signed. The broker refuses
 * copies of the earlier credentials afterwards.
 * @throws Plane3Error `keys.unsent`, `keys.unsigned`, `keys.in-use` or `agent.list`.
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
  return withHidden('creds', { principal, lifecycleUid: member.uid, ...granted, creds, credsPath });
}

/**
 * Returns the agents of the space, ordered by principal.
 * @throws Plane3Error `agent.list` if the broker does not return them.
 */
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

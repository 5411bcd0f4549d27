/** Adds, grants and lists agents for `plane3/manager`. Credentials are kept in the workspace, as `cotal agent` does. */
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { type ManagerArgs, readManagerRequest } from '../domain/manager/manager-rail.ts';
import { credsText } from '../services/credential.ts';
import { managerIdentity } from '../services/local/manager-identity.ts';
import { agentCredsPath, keepCreds, openCreds } from '../services/local/mint.ts';
import { grantAgent as changeGrant, type Granted } from './grant.ts';
import { type AgentRequest, addAgent as beginLifecycle } from './lifecycle.ts';
import { type ListedAgent, listAgents as readRoster } from './roster.ts';
import type { Workstation } from './workstation.ts';

type Station = Pick<Workstation, 'root' | 'keys' | 'ports' | 'connection'>;

interface Patterns {
  readonly read?: readonly string[] | undefined;
  readonly post?: readonly string[] | undefined;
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
 * @param by Recorded with the agent. Default: the manager of the workspace.
 * @throws Plane3Error `rail.bad-args` naming the field, `agent.exists`, `agent.step` with the step that failed.
 */
export async function addAgent(
  { root, keys, ports, connection }: Station,
  asked: Patterns & { readonly name: string; readonly owner?: string | undefined },
  by?: AgentRequest['by'],
): Promise<IssuedAgent> {
  const { owner = 'local', ...request } = checked('provision', {
    ...asked,
    read: asked.read ?? [],
    post: asked.post ?? [],
  });
  const place = { root, space: ports.space };
  by ??= { managerInstance: (await managerIdentity(place)).instance, processEpoch: 0 };
  const { principal, member, credential } = await beginLifecycle({ ...request, owner, connection, keys, by });
  const credsPath = agentCredsPath(place, principal);
  try {
    keepCreds(credsPath, credential);
  } catch (error) {
    const reason = messageOf(error);
    throw new Plane3Error('agent.step', { principal, step: 'writing its credential', reason }, { cause: error });
  }
  return { principal, lifecycleUid: member.uid, creds: credsText(credential), credsPath };
}

/**
 * Replaces the given lists. If that takes anything away, the agent's earlier credentials are revoked.
 * @throws Plane3Error `rail.bad-args` naming the field, `manager.no-keys`, `agent.unknown`, `agent.step`.
 */
export async function grantAgent(
  { root, keys, ports }: Omit<Station, 'connection'>,
  asked: Patterns & { readonly principal: string },
): Promise<IssuedAgent & Omit<Granted, 'member'>> {
  const { principal, read, post } = checked('grant', asked);
  const credsPath = agentCredsPath({ root, space: ports.space }, principal);
  const current = openCreds(credsPath);
  if (current === undefined) throw new Plane3Error('manager.no-keys', { principal, path: credsPath });
  let creds = '';
  const { member, ...granted } = await changeGrant({
    ports,
    keys,
    principal,
    current,
    hand: (credential) => {
      keepCreds(credsPath, credential);
      creds = credsText(credential);
    },
    ...(read && { read }),
    ...(post && { post }),
  });
  return { principal, lifecycleUid: member.uid, ...granted, creds, credsPath };
}

/** The agents of the space, ordered by principal. @throws Plane3Error `agent.list`. */
export const listAgents = ({ connection, ports }: Station): Promise<ListedAgent[]> =>
  readRoster({ connection, space: ports.space });

const checked = <O extends 'provision' | 'grant'>(op: O, args: object): ManagerArgs<O> =>
  readManagerRequest('', { op, args }).args;

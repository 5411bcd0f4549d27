/** `manager.agent`: a client in the manager's own process, for an agent that is added if it is missing. */
import { setTimeout as pause } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Agent, AgentOptions } from '../client/client.ts';
import { type Grant, readGrant } from '../domain/client/agent-identity.ts';
import { isDirectCredential, withDirect } from '../domain/client/direct.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { ManagerArgs } from '../domain/manager/manager-rail.ts';
import { plainCopy } from '../domain/plain-copy.ts';
import { checked, fieldsOf, type Patterns } from '../manager/agents.ts';
import type { AgentWork } from '../manager/manager-work.ts';
import { readCreds } from '../services/credential.ts';
import { AddNotes } from '../services/local/keys/add-notes.ts';
import { type AgentFile, agentFile } from '../services/local/keys/agent-files.ts';
import { agentCredsPath } from '../services/local/keys/mint.ts';
import { readIfThere } from '../services/local/workspace/files.ts';
import { onAccountUpdate } from './account-updates.ts';
import { callManager, type HostRef } from './agents.ts';
import { currentBroker, type ResolvedHostOptions } from './options.ts';

/**
 * The options of `manager.agent()`: those of `connectAgent`, without the address and the credential, which the manager
 * supplies. `signal` also aborts the wait for the manager.
 */
export type OwnAgentOptions = Omit<AgentOptions, 'url' | 'tls' | 'creds' | 'open'>;

type Wanted = ManagerArgs<'provision'>;

/** Somebody else may be adding the same agent. That gets about 10 s. */
const MOST_LOOKS = 50;
const LOOK_AGAIN_MS = 200;

export async function ownAgent(
  { host, setting }: { host: HostRef; setting: ResolvedHostOptions },
  name: string,
  grant?: Patterns,
  options?: OwnAgentOptions,
): Promise<Agent> {
  const wanted = checked('provision', { ...fieldsOf(grant), name });
  const principal = `${wanted.owner ?? 'local'}.${name}`;
  const path = agentCredsPath(setting, principal);
  const notes = new AddNotes(setting);
  const look = () => callManager(host, (agents) => findOrAdd(agents, { wanted, principal, path, notes }), options);
  let found = await look();
  for (let looks = 1; found instanceof Plane3Error; looks++) {
    if (looks === MOST_LOOKS) throw found;
    await pause(LOOK_AGAIN_MS);
    found = await look();
  }
  if (grant !== undefined && found !== 'added') mustHaveGrant(found, wanted, setting.space);
  // A manager that connects no agent does not load the client.
  const { connectAgent } = await import('../client/client.ts');
  const agent = await connectAgent({
    ...plainCopy(options),
    ...currentBroker(setting),
    creds: keptCreds(setting, principal),
  });
  agent.pullAgainOn((listener) => onAccountUpdate(host, listener));
  return agent;
}

/**
 * Reads an agent's file, which follows its grants. The function throws Plane3Error `manager.no-keys` once the file has gone
 * with a retirement, or holds another key. A client whose credential is refused then ends at once.
 */
export function keptCreds(workspace: { root: string; space: string }, principal: string): () => string {
  const path = agentCredsPath(workspace, principal);
  let firstKey: string | undefined;
  return () => {
    const text = readIfThere(path);
    const key = text === undefined ? undefined : readCreds(text, path).publicKey;
    firstKey ??= key;
    if (text === undefined || key !== firstKey) throw new Plane3Error('manager.no-keys', { principal, path });
    return text;
  };
}

/** @returns An error for what may pass in a moment. */
async function findOrAdd(
  agents: AgentWork,
  { wanted, principal, path, notes }: { wanted: Wanted; principal: string; path: string; notes: AddNotes },
): Promise<AgentFile | 'added' | Plane3Error> {
  const listed = await agents.readAgent(principal);
  if (listed?.state === 'active' || listed?.state === 'incomplete') {
    const file = agentFile(path);
    if (file?.member.uid === listed.lifecycleUid) return file;
    const isInterrupted = notes.abandoned(principal).some(({ lifecycleUid }) => lifecycleUid === listed.lifecycleUid);
    if (!isInterrupted) return new Plane3Error('manager.no-keys', { principal, path });
  }
  if (listed?.state === 'unreadable') throw new Plane3Error('agent.exists', { principal, state: listed.state });
  if (listed?.state === 'retiring' && listed.lifecycleUid !== null) {
    // Whoever began that may have crashed.
    await agents.retireAgent({ principal, lifecycleUid: listed.lifecycleUid });
    if ((await agents.readAgent(principal))?.state === 'retiring')
      throw new Plane3Error('agent.exists', { principal, state: listed.state });
  }
  try {
    await agents.addAgent(wanted);
    return 'added';
  } catch (error) {
    if (error instanceof Plane3Error && error.is('agent.exists') && error.facts.principal === principal) return error;
    throw error;
  }
}

function mustHaveGrant({ principal, credential: { claims } }: AgentFile, wanted: Wanted, space: string): void {
  const comparable = ({ read, post }: Grant, direct: boolean): Patterns => ({
    read: [...new Set(read)].sort(),
    post: [...new Set(post)].sort(),
    direct,
  });
  const has = comparable(readGrant(claims, space, principal), isDirectCredential(claims));
  const wants = comparable(withDirect(wanted, wanted.name, wanted.direct || undefined), wanted.direct === true);
  if (!isDeepStrictEqual(has, wants))
    throw new Plane3Error('agent.other-grant', { principal, grant: JSON.stringify(has) });
}

/** Runs an operator's command on the jobs of an agent, also while the agents are at their limit of connections. */
import type { Agent, AgentOptions } from '../../client/client.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { credsText, readCreds } from '../../services/credential.ts';
import { spaceKeys } from '../../services/local/keys/auth-store.ts';
import { inPlane } from '../../services/local/keys/mint.ts';
import { asAgent, isAgentFile } from './as-agent.ts';
import type { Call } from './frame.ts';
import { agentCreds } from './open-mesh.ts';
import { brokerOf } from './workspace.ts';

/** As `asAgent`. At the limit, `work` hears no live posts, and other agents hear none of its own. */
export async function forAgent<T>(
  call: Call,
  name: string,
  work: (agent: Agent) => Promise<T>,
  more: Partial<AgentOptions> = {},
): Promise<T> {
  try {
    return await asAgent(call, name, work, more);
  } catch (error) {
    if (!(error instanceof Plane3Error && error.is('broker.full')) || isAgentFile(name)) throw error;
    const workspace = call.workspace();
    const keys = await spaceKeys({ ...workspace, create: false }).catch(() => undefined);
    const credential = keys && inPlane(readCreds(agentCreds(workspace, name, brokerOf(workspace)), name), keys);
    if (credential === undefined) throw error;
    return asAgent(call, name, work, { ...more, creds: credsText(credential) });
  }
}

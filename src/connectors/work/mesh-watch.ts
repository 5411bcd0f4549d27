/** Tells the user of `cotal work` or `cotal inbox --follow` when the mesh goes away and when it is back. */
import { setTimeout as pause } from 'node:timers/promises';
import { REFUSED } from '../../client/agent-connection.ts';
import { type Agent, Plane3Error } from '../../client/client.ts';
import { troubleOf } from '../../client/working/trouble.ts';

const LOOK_MS = 2_000;

type Sight = { readonly state: 'there' | 'away'; readonly line: string };

const BACK: Sight = { state: 'there', line: '✓ the mesh is back' };

/** Says each change once, until the signal aborts. */
export async function watchMesh(agent: Agent, say: (line: string) => void, signal: AbortSignal): Promise<void> {
  let state: Sight['state'] = 'there';
  while (!signal.aborted) {
    const sight = await look(agent);
    if (sight !== undefined && sight.state !== state && !signal.aborted) {
      state = sight.state;
      say(sight.line);
    }
    await pause(LOOK_MS, undefined, { signal }).catch(() => {});
  }
}

/** The lease of a killed daemon still looks ready, so the daemon itself is asked. Undefined if the answer shows nothing. */
async function look(agent: Agent): Promise<Sight | undefined> {
  if (agent.open) return agent.whyCutOff === undefined ? BACK : { state: 'away', line: '! the broker does not answer' };
  try {
    await agent.memberships();
    return BACK;
  } catch (error) {
    if (!(error instanceof Plane3Error && error.is('rail.silent'))) return undefined;
    const why = troubleOf(error);
    const next =
      why === REFUSED ? 'waiting for a new credential' : 'new posts wait until it is back ("cotal doctor" says more)';
    return { state: 'away', line: `! ${why}; ${next}` };
  }
}

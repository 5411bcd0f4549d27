/** What keeps a worker from going on, in the words of its user. */
import { setTimeout as pause } from 'node:timers/promises';
import { REFUSED } from '../client/agent-connection.ts';
import { type Agent, Plane3Error } from '../client/client.ts';

const LOOK_MS = 2_000;
export const NO_BROKER = 'the broker does not answer';
const DEADLOCK =
  'The reply waits for room, and the post frees its own only once it is answered: raise --max-store ("cotal up --detach --max-store SIZE"), or free some of the disk';

/** Why a request is repeated. */
export function troubleOf(error: Plane3Error): string {
  if (Object(error.facts).reason === REFUSED) return REFUSED;
  if (error.is('rail.silent')) {
    return error.facts.reason === 'the connection is down' ? NO_BROKER : 'no delivery daemon answers';
  }
  if (error.is('post.unanswered') || error.is('park.unanswered')) return NO_BROKER;
  const [, full] = (error.is('post.refused') && /^(the store is full[^;]*)/.exec(String(error.facts.reason))) || [];
  if (full !== undefined) return `${full}. ${DEADLOCK}`;
  return error.is('rail.refused') ? String(error.facts.reason) : error.message;
}

/** Says once that the mesh is away, and once that it is back. A killed daemon still looks ready, so it is asked. */
export async function watchMesh(agent: Agent, say: (line: string) => void, signal: AbortSignal): Promise<void> {
  for (let isAway = false; !signal.aborted; await pause(LOOK_MS, undefined, { signal }).catch(() => {})) {
    const why = await agent.memberships().then(
      () => '',
      (error: unknown) => (error instanceof Plane3Error && error.is('rail.silent') ? troubleOf(error) : undefined),
    );
    if (signal.aborted || why === undefined || isAway === (why !== '')) continue;
    isAway = !isAway;
    const next =
      why === REFUSED ? 'waiting for a new credential' : 'new posts wait until it is back ("cotal doctor" says more)';
    say(isAway ? `! ${why}; ${next}` : '✓ the mesh is back');
  }
}

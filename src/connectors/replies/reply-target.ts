/** Finds the post that a typed reply names, so that the reply is for its author. It never guesses among several. */
import type { Agent } from '../../client/client.ts';
import { isDirectChannelOf } from '../../domain/client/direct.ts';
import { authorInRun, isIdOfRun } from '../../domain/client/reply.ts';
import { DAEMON_WAIT_MS } from '../warnings/post-warnings.ts';
import { byId, type Shown } from './by-id.ts';
import { byNumber, NUMBER } from './by-number.ts';
import type { ReplyTarget } from './pick-author.ts';
import type { Search } from './search.ts';

/**
 * `#5` means the post of the channel with that number, unless a post has this id. Any other word is an id. So is an id that
 * a worker's run got with its post, even if it looks like `#5`. The search ends within `DAEMON_WAIT_MS`.
 * @throws Plane3Error `reply.which-post`, `reply.no-id`, `reply.no-post`, `reply.unread`.
 */
export async function replyTarget(
  agent: Agent,
  channel: string,
  typed: string,
  { to, seen = [], isShown = false }: Partial<Pick<Search, 'to'> & Shown>,
): Promise<ReplyTarget> {
  const search = { agent, channel, typed, to, signal: AbortSignal.timeout(DAEMON_WAIT_MS) };
  const isId = seen.length > 0 || isIdOfRun(process.env, typed) || !NUMBER.test(typed);
  return isId ? byId(search, { seen, isShown }) : byNumber(search);
}

/**
 * As `replyTarget`, for a caller that can do without the post. It skips the search for a run's own post, and for a direct reply without
 * `to`, whose recipient the client looks up itself.
 */
export async function replyAuthor(agent: Agent, channel: string, typed: string, to?: string): Promise<ReplyTarget> {
  const author = authorInRun(process.env, channel, typed);
  const isToAsker = to === undefined && isDirectChannelOf(channel, agent.principal) && !NUMBER.test(typed);
  return author || isToAsker
    ? { replyTo: typed, posts: [], author, warnings: [] }
    : replyTarget(agent, channel, typed, { to });
}

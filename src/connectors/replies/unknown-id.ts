/** Decides whether an id that the history of the reply's channel lacks is a typing error. */
import type { ThreadRead } from '../../client/lookups.ts';
import { agentNamed } from '../../domain/client/agent-names.ts';
import { directChannel, recipientOf } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { idText } from '../../domain/terminal-text.ts';
import { directPostWith, isOf, postsWithId, type Search } from './search.ts';

/**
 * On a shared channel, only digits are checked: they are mostly a post's number, whereas any other id may be that of an old post.
 * A search that fails proves nothing, so the id passes.
 * @returns A warning, if the id passes only because the history may have lost a direct post with it.
 * @throws Plane3Error `reply.no-id` if no post can have the id.
 */
export async function checkUnknownId(search: Search): Promise<string[]> {
  const { agent, channel, typed: id, to } = search;
  const other = to ?? (channel === directChannel(agent.principal) ? undefined : recipientOf(channel));
  const isDigits = /^\d+$/.test(id);
  if (other === undefined && !isDigits) return [];
  if (await mayBeElsewhere(search, other).catch(() => true)) return [];
  const what = other === undefined ? `post that you can read on ${channel}` : directPostWith(other);
  if (other !== undefined && !isDigits && (await mayHaveLost(search, other)))
    return [`this reply may answer nothing: no ${what} has the ${idText(id)}, but older posts may be gone`];
  const advice = isDigits ? `A post's number is written '#${id}', in quotes.` : 'Check the id and the recipient.';
  throw new Plane3Error('reply.no-id', { id, what, advice });
}

/**
 * Whether a pending post may have the id. For a direct reply, so may a post in the opposite direction, or an open job.
 * @param other The recipient of a direct reply.
 */
async function mayBeElsewhere(search: Search, other: string | undefined): Promise<boolean> {
  const { agent, channel, typed: id, to, signal } = search;
  const mayHave = ({ items, isCut }: ThreadRead): boolean =>
    isCut || items.some(({ msg }) => msg.id === id && isOf(msg.from.id, other));
  if (other === undefined) return mayHave(await agent.pendingThread(channel, id, signal));
  const own = directChannel(agent.principal);
  const [otherSide, sender] = to ? [directChannel(agentNamed(to)), agent.principal] : [own, other];
  const { posts, doubt } = await postsWithId({ ...search, channel: otherSide });
  if (doubt !== undefined || posts.some(({ from }) => isOf(from, sender))) return true;
  if (mayHave(await agent.pendingThread(own, id, signal))) return true;
  return agent.isJobOpen({ to: agentNamed(other), id }, { signal });
}

/** Whether the history may have lost a direct post of `other` to this agent. */
async function mayHaveLost({ agent, signal }: Search, other: string): Promise<boolean> {
  const posts = { channel: directChannel(agent.principal), from: agentNamed(other) };
  const history = agent.historySource({ signal });
  const trimmed = await history.askTrimmed(posts).catch(() => undefined);
  return trimmed?.olderMayBeGone ?? true;
}

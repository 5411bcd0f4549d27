/** Decides whom a reply is for. Senders choose their ids, so posts of several authors may have the one that it names. */
import type { Message } from '../../client/client.ts';
import { recipientOf } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Candidate, Search } from './search.ts';

export interface ReplyTarget {
  readonly replyTo: string;
  /** The posts that it may mean: the newest of each author. */
  readonly posts: readonly Message[];
  /** The principal of the agent that the reply is for, if that is known. */
  readonly author?: string | undefined;
  /** Set if the reply is linked by its number to a post on the recipient's channel. */
  readonly addendum?: true;
  readonly warnings: readonly string[];
}

/**
 * On a shared channel, the agent's own posts and the replies to that id count only if there is no other post.
 * @param candidates Oldest first. Only the last one of each author counts.
 * @throws Plane3Error `reply.which-post` if posts of several authors count on a shared channel.
 */
export function pickAuthor({ agent, channel, typed: id }: Search, candidates: readonly Candidate[]): ReplyTarget {
  const isShared = recipientOf(channel) === undefined;
  const originals = candidates.filter(({ replyTo }) => replyTo !== id);
  const others = originals.filter(({ from }) => from !== agent.principal);
  const preferred = isShared ? [others, originals] : [];
  const counted = preferred.find(({ length }) => length > 0) ?? candidates;
  const meant = [...new Map(counted.map((post) => [post.from, post])).values()];
  if (isShared && meant.length > 1) {
    const posts = meant.map(({ seq, from }) => `${seq === null ? 'one' : `#${seq}`} from ${from}`).join(', ');
    throw new Plane3Error('reply.which-post', { id, channel, posts });
  }
  const author = meant.length === 1 ? meant[0]?.from : undefined;
  return { replyTo: id, posts: meant.flatMap(({ msg }) => msg ?? []), author, warnings: [] };
}

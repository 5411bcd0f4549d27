/** Finds the post that a reply names by a text such as `#5`: a post with that text as its id, or else the post with that number. */

import { agentNamed } from '../../domain/client/agent-names.ts';
import { directChannel } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { mayPass } from '../../domain/errors/passing.ts';
import { pickAuthor, type ReplyTarget } from './pick-author.ts';
import { candidateOf, directPostWith, isOf, postsWithId, type Search, whyUnread } from './search.ts';

/** A post's number as `cotal inbox` prints it. */
export const NUMBER = /^#([1-9]\d{0,14})$/;

/** @throws Plane3Error `reply.which-post`, `reply.no-post`; `reply.unread` if another try may find the post. */
export async function byNumber(search: Search): Promise<ReplyTarget> {
  const { channel, typed, to, signal } = search;
  const target = await findAnywhere(search).catch((error: unknown) => {
    if (error instanceof Plane3Error && error.is('reply.which-post')) throw error;
    const code = error instanceof Plane3Error && !mayPass(error) ? 'reply.no-post' : 'reply.unread';
    throw new Plane3Error(code, { number: typed, reason: whyUnread(error, signal) }, { cause: error });
  });
  if (target !== undefined) return target;
  const reason = to
    ? `the history has no such ${directPostWith(to)}`
    : `you can read no such post in the history of ${channel}`;
  throw new Plane3Error('reply.no-post', { number: typed, reason });
}

/** Tries the channel's history, then the agent's pending posts, and for a direct reply what the agent has sent to its recipient. */
async function findAnywhere(search: Search): Promise<ReplyTarget | undefined> {
  const { agent, channel, typed, to, signal } = search;
  const inHistory = await findInHistory(search);
  if (inHistory !== undefined) return inHistory;
  const { items } = await agent.pendingThread(channel, typed, signal);
  const pending = items.filter(({ msg }) => msg.id === typed && isOf(msg.from.id, to));
  if (pending.length > 0) return pickAuthor(search, pending.map(candidateOf));
  if (!to) return undefined;

  const sent = await findInHistory({ ...search, channel: directChannel(agentNamed(to)), to: agent.principal });
  if (sent === undefined || sent.replyTo === typed) return sent;
  const warning = `this post adds to ${typed}, and answers no question; to answer one, give the question's id or number`;
  return { ...sent, addendum: true, warnings: [warning] };
}

async function findInHistory(search: Search): Promise<ReplyTarget | undefined> {
  const { agent, channel, typed, to, signal } = search;
  const seq = Number(typed.slice(1));
  const [named, { items }] = await Promise.all([
    // A long history can outlast the search for the id, which must not hide the post with the number.
    postsWithId(search).catch(() => undefined),
    agent.history(channel, { after: seq - 1, before: seq + 1, limit: 1, signal }),
  ]);
  const posts = named?.posts.filter(({ from }) => isOf(from, to)) ?? [];
  if (posts.length > 0) return pickAuthor(search, posts);
  const post = items[0]?.msg;
  if (post === undefined || !isOf(post.from.id, to)) return undefined;
  const author = post.from.id;
  if (post.id !== '') return { replyTo: post.id, posts: [post], author, warnings: [] };
  return { replyTo: typed, posts: [], author, warnings: [`this reply is linked to no post: post ${typed} has no id`] };
}

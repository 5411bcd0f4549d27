/** Finds the post that a typed reply names, so that the reply is for its author, and warns if there is none. */
import type { Agent, Message } from '../../client/client.ts';
import { isHostedChannel } from '../../domain/client/addressed.ts';
import { directChannel, isDirectChannelOf, recipientOf } from '../../domain/client/direct.ts';
import { authorInRun, isIdOfRun } from '../../domain/client/reply.ts';
import { agentNamed, isNamed } from '../../domain/client/thread.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { idText } from '../../domain/terminal-text.ts';
import { DAEMON_WAIT_MS } from './post-warnings.ts';

/** A post's number as `cotal inbox` prints it. */
export const NUMBER = /^#([1-9]\d{0,14})$/;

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

/** As `replyTarget`, for a sender that needs no post. It asks nothing for a direct reply or a run's own post. */
export async function replyAuthor(
  agent: Agent,
  channel: string,
  typed: string,
  to?: string,
): Promise<Omit<ReplyTarget, 'posts'>> {
  const author = authorInRun(process.env, channel, typed);
  const isDirect = isDirectChannelOf(channel, agent.principal) && !NUMBER.test(typed);
  return author || isDirect ? { replyTo: typed, author, warnings: [] } : replyTarget(agent, channel, typed, to);
}

/**
 * `#5` means the post of the channel with that number, unless a post has this id. Any other word is an id, and so is each
 * that a worker's run has from its post. The search ends within `DAEMON_WAIT_MS`.
 * @param to The recipient of a direct reply. Its channel is searched for a number that the sender's own `channel` lacks.
 */
export async function replyTarget(agent: Agent, channel: string, typed: string, to?: string): Promise<ReplyTarget> {
  const signal = AbortSignal.timeout(DAEMON_WAIT_MS);
  if (isIdOfRun(process.env, typed) || !NUMBER.test(typed)) return byId(agent, channel, typed, signal);
  try {
    const target = await byNumber(agent, channel, typed, signal);
    if (target !== undefined) return target;
    if (to) return await onRecipientChannel(agent, agentNamed(to), typed, signal);
    return unlinked(typed, `the history of ${channel} has no post ${typed}`);
  } catch (error) {
    const why = `the post with that number cannot be read: ${whyUnread(error, signal)}`;
    return { replyTo: typed, posts: [], warnings: [`this reply names the id ${typed}, because ${why}`] };
  }
}

/** Undefined if the channel has no such post, or none that the agent may read. */
async function byNumber(
  agent: Agent,
  channel: string,
  typed: string,
  signal: AbortSignal,
): Promise<ReplyTarget | undefined> {
  const [named, post] = await Promise.all([
    postsNamed(agent, channel, typed, signal),
    postAt(agent, channel, typed, signal),
  ]);
  if (named.length > 0) return targetOf(channel, typed, named);
  if (post?.id) return targetOf(channel, post.id, [post]);
  return post && { ...unlinked(typed, `post ${typed} has no id`), author: post.from.id };
}

/**
 * Finds a post on the recipient's channel by its number. If the typed text is also the id of a post on that channel, or of a
 * pending post from the recipient, the reply names that id.
 */
async function onRecipientChannel(agent: Agent, to: string, typed: string, signal: AbortSignal): Promise<ReplyTarget> {
  const [own, theirs] = [directChannel(agent.principal), directChannel(to)];
  const post = await postAt(agent, theirs, typed, signal);
  if (post === undefined) return unlinked(typed, `you can read no post ${typed} in the history of ${own} or ${theirs}`);
  if (post.id === '') return unlinked(typed, `post ${typed} has no id`);
  const [named, pending] = await Promise.all([
    postsNamed(agent, theirs, typed, signal),
    agent.pendingThread(own, typed, signal),
  ]);
  const isQuestion = pending.items.some(({ msg }) => msg.id === typed && isNamed(msg.from.id, to));
  if (isQuestion) return { replyTo: typed, posts: [], warnings: [] };
  if (named.length > 0) return targetOf(theirs, typed, named);
  const warning = `this post adds to ${typed}, and answers no question; to answer one, give the question's id or number`;
  return { ...targetOf(theirs, post.id, [post]), addendum: true, warnings: [warning] };
}

/** The post with a number such as `#5`. */
async function postAt(agent: Agent, channel: string, typed: string, signal: AbortSignal): Promise<Message | undefined> {
  const seq = Number(typed.slice(1));
  const { items } = await agent.history(channel, { after: seq - 1, before: seq + 1, limit: 1, signal });
  return items[0]?.msg;
}

/** The posts whose id is a text such as `#5`. A long history can outlast this search, which must not hide the post with that number. */
function postsNamed(agent: Agent, channel: string, typed: string, signal: AbortSignal): Promise<Message[]> {
  return postsWithId(agent, channel, typed, signal).then(
    ({ posts }) => posts,
    () => [],
  );
}

function unlinked(typed: string, why: string): ReplyTarget {
  return { replyTo: typed, posts: [], warnings: [`this reply is linked to no post: ${why}`] };
}

/** Hosted posts are never in the history. A direct post may name one of either side's channel, and is for its recipient anyway. */
async function byId(agent: Agent, channel: string, id: string, signal: AbortSignal): Promise<ReplyTarget> {
  const unknown = { replyTo: id, posts: [], warnings: [] };
  if (agent.open || isHostedChannel(channel)) return unknown;
  const thread = await postsWithId(agent, channel, id, signal).catch((error: unknown) => ({
    posts: [],
    doubt: whyUnread(error, signal),
  }));
  const author = authorInRun(process.env, channel, id);
  if (author !== undefined) return { ...unknown, posts: thread.posts.filter(({ from }) => from.id === author), author };
  if (thread.posts.length > 0) return targetOf(channel, id, thread.posts);
  if (recipientOf(channel) !== undefined) return unknown;
  if (thread.doubt !== undefined) {
    return {
      ...unknown,
      warnings: [`this reply is not marked for the author of ${idText(id)}: ${thread.doubt}; ${NAME_IT}`],
    };
  }
  if (isIdOfRun(process.env, id)) return unknown;
  const hint = NUMBER.test(`#${id}`) ? `; a post's number is written '#${id}', in quotes` : '';
  const warning = `this reply may be linked to no post: none in the history of ${channel} has the ${idText(id)}${hint}`;
  return { ...unknown, warnings: [warning] };
}

const NAME_IT = 'a post with @name in its text is for that agent';

function targetOf(channel: string, replyTo: string, posts: readonly Message[]): ReplyTarget {
  if (posts.length === 1) return { replyTo, posts, author: posts[0]?.from.id, warnings: [] };
  const warning = `${posts.length} agents have a post with the ${idText(replyTo)}, so this reply is for none of them; a post's number, such as '#5', tells them apart`;
  return { replyTo, posts, warnings: recipientOf(channel) === undefined ? [warning] : [] };
}

/**
 * The daemon searches from the oldest post on, and most replies answer a recent one. So if it needs several pages, the newest
 * posts are read too. If the signal ends a search that has found a post, the rest is not read.
 */
async function postsWithId(
  agent: Agent,
  channel: string,
  id: string,
  signal: AbortSignal,
): Promise<{ posts: Message[]; doubt?: string | undefined }> {
  const byAuthor = new Map<string, Message>();
  let doubt: string | undefined;
  const keep = ({ items }: { items: readonly { msg: Message }[] }): void => {
    for (const { msg } of items) if (msg.id === id) byAuthor.set(msg.from.id, msg);
  };
  try {
    for (let after = 0, more = true; more; ) {
      const page = await agent.thread(channel, id, { after, signal });
      keep(page);
      if (page.omitted?.length) doubt = 'a post is too large to be read';
      if (after === 0 && page.more && byAuthor.size === 0) keep(await agent.history(channel, { signal }));
      ({ after, more } = page);
    }
  } catch (error) {
    if (byAuthor.size === 0) throw error;
  }
  return { posts: [...byAuthor.values()], doubt };
}

const whyUnread = (error: unknown, signal: AbortSignal): string =>
  signal.aborted ? `the delivery daemon has not found it within ${DAEMON_WAIT_MS / 1_000} s` : messageOf(error);

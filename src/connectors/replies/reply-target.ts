/** Finds the post that a typed reply names, so that the reply is for its author. It never guesses among several. */
import type { Agent, Message } from '../../client/client.ts';
import type { ThreadRead } from '../../client/lookups.ts';
import { isHostedChannel } from '../../domain/client/addressed.ts';
import { directChannel, isDirectChannelOf, recipientOf } from '../../domain/client/direct.ts';
import { authorInRun, isIdOfRun } from '../../domain/client/reply.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/thread.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { mayPass } from '../../domain/errors/passing.ts';
import { idText } from '../../domain/terminal-text.ts';
import { DAEMON_WAIT_MS } from '../warnings/post-warnings.ts';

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

/** A post with the id that a reply names. */
export interface Candidate {
  readonly seq: number | null;
  readonly from: string;
  readonly replyTo?: string | undefined;
  readonly msg?: Message;
}

interface Hints {
  /** The recipient of a direct reply. Its channel is searched for a number that the sender's own channel lacks. */
  readonly to?: string | undefined;
  /** The posts with the typed id that the sender was shown, which the history may lack by now. */
  readonly seen?: readonly Candidate[];
  /** The sender was shown a post with the typed id elsewhere, so that id is no typing error. */
  readonly isShown?: boolean;
}

type Item = { readonly seq: number; readonly msg: Message };

const candidateOf = ({ seq, msg }: Item): Candidate => ({ seq, from: msg.from.id, replyTo: msg.replyTo, msg });

const isOf = (from: string, sender: string | undefined): boolean => !sender || isNamed(from, agentNamed(sender));

/**
 * As `replyTarget`, for a sender that needs no post. It skips the search for a run's own post, and for a direct reply without
 * `to`, whose recipient the client looks up itself.
 */
export async function replyAuthor(agent: Agent, channel: string, typed: string, to?: string): Promise<ReplyTarget> {
  const author = authorInRun(process.env, channel, typed);
  const isToAsker = to === undefined && isDirectChannelOf(channel, agent.principal) && !NUMBER.test(typed);
  return author || isToAsker
    ? { replyTo: typed, posts: [], author, warnings: [] }
    : replyTarget(agent, channel, typed, { to });
}

/**
 * `#5` means the post of the channel with that number, unless a post has this id. Any other word is an id, and so is each
 * that a worker's run has from its post. The search ends within `DAEMON_WAIT_MS`.
 * @throws Plane3Error `reply.which-post`, `reply.no-id`, `reply.no-post`, `reply.unread`.
 */
export async function replyTarget(agent: Agent, channel: string, typed: string, hints: Hints): Promise<ReplyTarget> {
  const { to, seen = [] } = hints;
  const signal = AbortSignal.timeout(DAEMON_WAIT_MS);
  const isId = seen.length > 0 || isIdOfRun(process.env, typed) || !NUMBER.test(typed);
  if (isId) return byId(agent, channel, typed, hints, signal);
  const target = await byNumber(agent, channel, typed, to, signal).catch((error: unknown) => {
    if (error instanceof Plane3Error && error.is('reply.which-post')) throw error;
    const code = error instanceof Plane3Error && !mayPass(error) ? 'reply.no-post' : 'reply.unread';
    throw new Plane3Error(code, { number: typed, reason: whyUnread(error, signal) }, { cause: error });
  });
  if (target !== undefined) return target;
  const reason = to
    ? `the history has no such ${between(to)}`
    : `you can read no such post in the history of ${channel}`;
  throw new Plane3Error('reply.no-post', { number: typed, reason });
}

const between = (other: string): string => `direct post between you and ${nameOf(agentNamed(other))}`;

/** Undefined if the agent may read no post with this number, and none has the typed text as its id. */
async function byNumber(
  agent: Agent,
  channel: string,
  typed: string,
  to: string | undefined,
  signal: AbortSignal,
): Promise<ReplyTarget | undefined> {
  const own = await onChannel(agent, channel, typed, to, signal);
  if (own !== undefined) return own;
  const { items } = await agent.pendingThread(channel, typed, signal);
  const pending = items.filter(({ msg }) => msg.id === typed && isOf(msg.from.id, to));
  if (pending.length > 0) return targetOf(agent, channel, typed, pending.map(candidateOf));

  const theirs = to ? await onChannel(agent, directChannel(agentNamed(to)), typed, agent.principal, signal) : undefined;
  if (theirs === undefined || theirs.replyTo === typed) return theirs;
  const warning = `this post adds to ${typed}, and answers no question; to answer one, give the question's id or number`;
  return { ...theirs, addendum: true, warnings: [warning] };
}

/** Searches the history of one channel for a text such as `#5`, as an id and as a number. @param sender If given, only its posts count. */
async function onChannel(
  agent: Agent,
  channel: string,
  typed: string,
  sender: string | undefined,
  signal: AbortSignal,
): Promise<ReplyTarget | undefined> {
  const seq = Number(typed.slice(1));
  const [named, { items }] = await Promise.all([
    // A long history can outlast the search for the id, which must not hide the post with the number.
    postsWithId(agent, channel, typed, signal).catch(() => undefined),
    agent.history(channel, { after: seq - 1, before: seq + 1, limit: 1, signal }),
  ]);
  const posts = named?.posts.filter(({ from }) => isOf(from, sender)) ?? [];
  if (posts.length > 0) return targetOf(agent, channel, typed, posts);
  const post = items[0]?.msg;
  if (post === undefined || !isOf(post.from.id, sender)) return undefined;
  const author = post.from.id;
  if (post.id !== '') return { replyTo: post.id, posts: [post], author, warnings: [] };
  return { replyTo: typed, posts: [], author, warnings: [`this reply is linked to no post: post ${typed} has no id`] };
}

/** Hosted posts are never in the history. A direct post may name one of either side's channel, and is for its recipient anyway. */
async function byId(
  agent: Agent,
  channel: string,
  id: string,
  { to, seen = [], isShown }: Hints,
  signal: AbortSignal,
): Promise<ReplyTarget> {
  const unknown = { replyTo: id, posts: [], warnings: [] };
  if (agent.open || isHostedChannel(channel)) return unknown;
  const thread = await postsWithId(agent, channel, id, signal).catch((error: unknown) => ({
    posts: [],
    doubt: whyUnread(error, signal),
  }));
  const author = authorInRun(process.env, channel, id);
  const posts = [...seen, ...thread.posts].filter(({ from }) => from === (author ?? from) && isOf(from, to));
  if (posts.length > 0) return targetOf(agent, channel, id, posts);
  const isUnheardOf = thread.doubt === undefined && !isShown && !isIdOfRun(process.env, id);
  const warnings = isUnheardOf ? await mustBeElsewhere(agent, channel, id, to, signal) : [];
  if (author !== undefined || recipientOf(channel) !== undefined) return { ...unknown, author, warnings };
  if (thread.doubt !== undefined) {
    return {
      ...unknown,
      warnings: [`this reply is not marked for the author of ${idText(id)}: ${thread.doubt}; ${NAME_IT}`],
    };
  }
  if (isIdOfRun(process.env, id)) return unknown;
  const warning = `this reply may be linked to no post: none in the history of ${channel} has the ${idText(id)}`;
  return { ...unknown, warnings: [warning] };
}

/**
 * Checks an id that the history of `channel` lacks. On a shared channel, only digits are checked: they are mostly a post's number,
 * whereas any other id may be that of an old post. A search that fails proves nothing.
 * @returns A warning, if the id passes only because the history may have lost a direct post with it.
 * @throws Plane3Error `reply.no-id` otherwise, unless such a post is pending, or is on the other side of a direct talk.
 */
async function mustBeElsewhere(
  agent: Agent,
  channel: string,
  id: string,
  to: string | undefined,
  signal: AbortSignal,
): Promise<string[]> {
  const own = directChannel(agent.principal);
  const other = to ?? (channel === own ? undefined : recipientOf(channel));
  const isDigits = /^\d+$/.test(id);
  if (other === undefined && !isDigits) return [];
  const mayHave = ({ items, isCut }: ThreadRead): boolean =>
    isCut || items.some(({ msg }) => msg.id === id && isOf(msg.from.id, other));
  const search = async (): Promise<boolean> => {
    if (other === undefined) return mayHave(await agent.pendingThread(channel, id, signal));
    const [otherSide, sender] = to ? [directChannel(agentNamed(to)), agent.principal] : [own, other];
    const { posts, doubt } = await postsWithId(agent, otherSide, id, signal);
    if (doubt !== undefined || posts.some(({ from }) => isOf(from, sender))) return true;
    return (
      mayHave(await agent.pendingThread(own, id, signal)) || agent.isJobOpen({ to: agentNamed(other), id }, { signal })
    );
  };
  if (await search().catch(() => true)) return [];
  if (other !== undefined && !isDigits && (await mayHaveLost(agent, other, signal)))
    return [`this reply may answer nothing: no ${between(other)} has the ${idText(id)}, but older posts may be gone`];
  const what = other === undefined ? `post that you can read on ${channel}` : between(other);
  const advice = isDigits ? `A post's number is written '#${id}', in quotes.` : 'Check the id and the recipient.';
  throw new Plane3Error('reply.no-id', { id, what, advice });
}

/** Whether the history may have lost a direct post of `other` to this agent. */
async function mayHaveLost(agent: Agent, other: string, signal: AbortSignal): Promise<boolean> {
  const posts = { channel: directChannel(agent.principal), from: agentNamed(other) };
  const trimmed = await agent
    .historySource({ signal })
    .askTrimmed(posts)
    .catch(() => undefined);
  return trimmed?.olderMayBeGone ?? true;
}

const NAME_IT = 'a post with @name in its text is for that agent';

/**
 * Picks the author among the posts that have the id. On a shared channel, the agent's own posts and the replies to that id count
 * only if there is no other post.
 * @param candidates Oldest first. Only the last one of each author counts.
 * @throws Plane3Error `reply.which-post` if posts of several authors count on a shared channel.
 */
function targetOf({ principal }: Agent, channel: string, id: string, candidates: readonly Candidate[]): ReplyTarget {
  const isShared = recipientOf(channel) === undefined;
  const originals = candidates.filter(({ replyTo }) => replyTo !== id);
  const others = originals.filter(({ from }) => from !== principal);
  const counted = (isShared && [others, originals].find(({ length }) => length > 0)) || candidates;
  const meant = [...new Map(counted.map((post) => [post.from, post])).values()];
  if (isShared && meant.length > 1) {
    const posts = meant.map(({ seq, from }) => `${seq === null ? 'one' : `#${seq}`} from ${from}`).join(', ');
    throw new Plane3Error('reply.which-post', { id, channel, posts });
  }
  const author = meant.length === 1 ? meant[0]?.from : undefined;
  return { replyTo: id, posts: meant.flatMap(({ msg }) => msg ?? []), author, warnings: [] };
}

/**
 * Returns the posts oldest first. The daemon searches from the oldest post on, and most replies answer a recent one. So if it needs
 * several pages, the newest posts are read too. If the signal ends a search that has found a post, the rest is not read.
 */
async function postsWithId(
  agent: Agent,
  channel: string,
  id: string,
  signal: AbortSignal,
): Promise<{ posts: Candidate[]; doubt?: string | undefined }> {
  const found: Item[] = [];
  let doubt: string | undefined;
  const keep = ({ items }: { items: readonly Item[] }): void => {
    found.push(...items.filter(({ msg }) => msg.id === id));
  };
  try {
    for (let after = 0, more = true; more;) {
      const page = await agent.thread(channel, id, { after, signal });
      keep(page);
      if (page.omitted?.length) doubt = 'a post is too large to be read';
      if (after === 0 && page.more) keep(await agent.history(channel, { signal }));
      ({ after, more } = page);
    }
  } catch (error) {
    if (found.length === 0) throw error;
    doubt = whyUnread(error, signal);
  }
  return { posts: found.sort((a, b) => a.seq - b.seq).map(candidateOf), doubt };
}

const whyUnread = (error: unknown, signal: AbortSignal): string =>
  signal.aborted ? `the delivery daemon has not found it within ${DAEMON_WAIT_MS / 1_000} s` : messageOf(error);

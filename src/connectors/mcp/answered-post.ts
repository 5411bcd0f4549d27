/** Finds the post that a model's reply answers, among those that the server has shown and in the history. */
import { type Agent, type Message, Plane3Error } from '../../client/client.ts';
import { isNamed } from '../../domain/client/agent-names.ts';
import { directChannel, isDirectChannelOf, markOf, recipientOf } from '../../domain/client/direct.ts';
import type { ReplyTarget } from '../replies/pick-author.ts';
import { replyTarget } from '../replies/reply-target.ts';
import { type Destination, destinationOf, type GivenDestination } from './destination.ts';
import type { McpInbox } from './inbox.ts';
import type { Item } from './keeper.ts';
import { quotedId } from './spelled-ids.ts';

export interface AnsweredPost extends Omit<ReplyTarget, 'posts'> {
  /** Where the reply goes. */
  readonly where: Destination;
  /** Undefined if the post was not found. The reply then has only `replyTo`, and perhaps `author`, to go by. */
  readonly message?: Message | undefined;
  /** Set if `inbox` has shown the post. */
  readonly item?: Item | undefined;
}

/**
 * @param typed The post's id, receipt or number.
 * @throws as `replyTarget`, `destinationOf` and `ShownPosts.directPost`; Plane3Error `mcp.which-post`.
 */
export async function answeredPost(
  agent: Agent,
  { shown, explicit }: McpInbox,
  typed: string,
  given: GivenDestination,
): Promise<AnsweredPost> {
  const { name, ...meant } =
    given.to || given.channel ? { ...given, name: typed } : await shown.directPost(agent, typed);
  const where = destinationOf(meant);
  const [channel, to] = 'to' in where ? [directChannel(agent.principal), where.to] : [where.channel, undefined];

  // On a shared channel, only a receipt needs no search: the history may have another agent's post with the same id.
  const taken = shown.takenAs(channel, name).filter(({ page }) => !to || isNamed(page.from, to));
  const isSettled = taken.length === 1 && (taken[0]?.receipt === name || recipientOf(channel) !== undefined);
  const { posts, ...target }: ReplyTarget = isSettled
    ? { replyTo: name, posts: [], warnings: [] }
    : await replyTarget(agent, channel, name, { to, seen: shown.withId(channel, name), isShown: shown.has(name, to) });

  const items = (target.addendum ? [] : shown.takenAs(channel, target.replyTo)).filter(
    ({ page }) => (!to || (page.direct && isNamed(page.from, to))) && (target.author ?? page.from) === page.from,
  );
  if (items.length > 1 && explicit !== undefined) {
    throw new Plane3Error('mcp.which-post', { count: items.length, id: quotedId(target.replyTo) });
  }
  const item = onlyOf(items);
  const message = item?.head ?? onlyOf(posts.filter((post) => mayBeAnswered(agent, post, to)));
  return { ...target, where, item, message, ...(message && { warnings: [] }) };
}

const onlyOf = <T>(all: readonly T[]): T | undefined => (all.length === 1 ? all[0] : undefined);

/** On a direct channel, a reply can only answer another agent's post to this one. */
function mayBeAnswered({ principal }: Agent, post: Message, to: string | undefined): boolean {
  if (recipientOf(post.channel) === undefined) return true;
  const isReceived = isDirectChannelOf(post.channel, principal) && markOf(post) && post.from.id !== principal;
  return Boolean(isReceived) && (!to || isNamed(post.from.id, to));
}

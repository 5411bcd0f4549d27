/** Finds the sequences of posts that are known only by their ids. */

import { addresseesOf } from '../domain/client/addressed.ts';
import { nameOf } from '../domain/client/agent-names.ts';
import { isDirectChannelOf, markOf } from '../domain/client/direct.ts';
import { type Message, mentionsOf } from '../domain/wire/message.ts';
import { HISTORY_MAX } from '../domain/wire/ops/limits.ts';
import { shortId } from '../services/short-id.ts';
import { type AskHistory, bothSidesOf } from './history.ts';

type Item = { readonly seq: number; readonly msg: Message };

/** The oldest post with this id, so that no later post can take over a thread. It may read the whole history. */
export async function firstWithId(ask: AskHistory, channel: string, id: string): Promise<number | undefined> {
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = await ask({ channel, ids: [shortId(id)], after, limit: 1, ...bothSidesOf(channel) });
    const first = page.items[0] ?? page.omitted?.[0];
    if (first !== undefined) return first.seq;
    after = page.next?.after;
  }
  return undefined;
}

/** A direct post is answered on the channel of its sender. An addendum is on the same channel as the post that it adds to. */
const mayAnswer = (reply: Item, { seq, msg }: Item): boolean =>
  seq < reply.seq &&
  msg.id === reply.msg.replyTo &&
  (msg.channel === reply.msg.channel ||
    (!markOf(reply.msg)?.addendum &&
      isDirectChannelOf(msg.channel, reply.msg.from.id) &&
      isDirectChannelOf(reply.msg.channel, msg.from.id)));

/**
 * Whether a reply answers this post, which is the only one with its id among those that were read. Another agent's post with
 * that id may be older, or gone from the history, so the names that the reply is for have to agree.
 * @param isAllRead Whether the history has no further post with the id.
 */
function isSure({ msg: reply }: Item, { msg }: Item, isAllRead: boolean): boolean {
  const { author } = addresseesOf(reply);
  const names = author === undefined ? mentionsOf(reply) : [author];
  return names.length === 0 ? isAllRead : names.includes(nameOf(msg.from.id)) && (isAllRead || names.length === 1);
}

/**
 * Maps the sequence of each reply in a page to that of the post which it answers, with at most one request. A reply is left out if
 * its post was not read, or if it may answer another post with the same id.
 * @param pattern The channel or pattern that the page was read from.
 */
export async function answeredPosts(
  ask: AskHistory,
  pattern: string,
  items: readonly Item[],
): Promise<Map<number, number>> {
  const replies = items.filter(({ msg }) => msg.replyTo);
  const last = replies.at(-1);
  if (last === undefined) return new Map();
  const channel = replies.every(({ msg }) => msg.channel === last.msg.channel) ? last.msg.channel : pattern;
  const ids = [...new Set(replies.map(({ msg }) => shortId(msg.replyTo ?? '')))];
  const asking = ask({ channel, ids, before: last.seq, limit: HISTORY_MAX, ...bothSidesOf(channel) });
  const found = await asking.catch(() => undefined);
  const isAllRead = found?.more === false && found.omitted === undefined;
  const read = new Map([...items, ...(found?.items ?? [])].map((item) => [item.seq, item]));
  return new Map(
    replies.flatMap((reply) => {
      const [only, other] = [...read.values()].filter((item) => mayAnswer(reply, item));
      return only && !other && isSure(reply, only, isAllRead) ? [[reply.seq, only.seq]] : [];
    }),
  );
}

/** Finds the sequences of posts that are known only by their ids. */
import { directChannel } from '../domain/client/direct.ts';
import type { Message } from '../domain/wire/message.ts';
import { HISTORY_MAX } from '../domain/wire/rail.ts';
import { shortId } from '../services/short-id.ts';
import { type AskHistory, bothSidesOf } from './history.ts';

type Item = { readonly seq: number; readonly msg: Message };

/** The oldest post with this id, so that no later post can take over a thread. It may read the whole history. */
export async function firstWithId(ask: AskHistory, channel: string, id: string): Promise<number | undefined> {
  for (let after: number | undefined = 0; after !== undefined; ) {
    const page = await ask({ channel, ids: [shortId(id)], after, limit: 1, ...bothSidesOf(channel) });
    const first = page.items[0] ?? page.omitted?.[0];
    if (first !== undefined) return first.seq;
    after = page.next?.after;
  }
  return undefined;
}

/** A direct post is answered on the channel of its sender. */
const mayAnswer = (reply: Item, { seq, msg }: Item): boolean =>
  seq < reply.seq &&
  msg.id === reply.msg.replyTo &&
  (msg.channel === reply.msg.channel ||
    (msg.channel === directChannel(reply.msg.from.id) && reply.msg.channel === directChannel(msg.from.id)));

/**
 * Maps the sequence of each reply in a page to that of the post which it answers, with at most one request. A reply is left out if
 * that request does not reach its post, or fails, or if several posts that were read have the id.
 * @param pattern The channel or pattern that the page was read from.
 */
export async function answeredPosts(
  ask: AskHistory,
  pattern: string,
  items: readonly Item[],
): Promise<Map<number, number>> {
  const replies = items.filter(({ msg }) => msg.replyTo);
  const open = replies.filter((reply) => !items.some((item) => mayAnswer(reply, item)));
  const read = new Map(items.map((item) => [item.seq, item]));
  const last = open.at(-1);
  if (last !== undefined) {
    const channel = open.every(({ msg }) => msg.channel === last.msg.channel) ? last.msg.channel : pattern;
    const ids = [...new Set(open.map(({ msg }) => shortId(msg.replyTo ?? '')))];
    const asking = ask({ channel, ids, before: last.seq, limit: HISTORY_MAX, ...bothSidesOf(channel) });
    for (const item of (await asking.catch(() => undefined))?.items ?? []) read.set(item.seq, item);
  }
  return new Map(
    replies.flatMap((reply) => {
      const [only, other] = [...read.values()].filter((item) => mayAnswer(reply, item));
      return only === undefined || other !== undefined ? [] : [[reply.seq, only.seq]];
    }),
  );
}

/** Finds the post that a typed reply names, and warns if there is none. */
import type { Agent } from '../client/client.ts';
import { isHostedChannel } from '../domain/client/addressed.ts';
import { recipientOf } from '../domain/client/direct.ts';
import { messageOf } from '../domain/errors/catalogue.ts';
import { idText } from '../domain/terminal-text.ts';

/** A post's number as `cotal inbox` prints it. */
const NUMBER = /^#([1-9]\d{0,14})$/;

export interface ReplyTarget {
  readonly replyTo: string;
  /** The reply need not wait for these. */
  readonly warnings: Promise<string[]>;
}

/** `#5` means the post of the channel with that number, unless a post has this id. Any other word is an id. */
export async function replyTarget(agent: Agent, channel: string, typed: string): Promise<ReplyTarget> {
  const asTyped = (...warnings: string[]): ReplyTarget => ({ replyTo: typed, warnings: Promise.resolve(warnings) });
  const seq = Number(NUMBER.exec(typed)?.[1]);
  if (Number.isNaN(seq)) return { replyTo: typed, warnings: unknownIdWarnings(agent, channel, typed) };
  try {
    const [thread, page] = await Promise.all([
      agent.wholeThread(channel, typed, 0),
      agent.history(channel, { after: seq - 1, before: seq + 1, limit: 1 }),
    ]);
    if (thread.items.some(({ msg }) => msg.id === typed)) return asTyped();
    const id = page.items[0]?.msg.id;
    if (id) return { ...asTyped(), replyTo: id };
    const why = id === '' ? `post ${typed} has no id` : `the history of ${channel} has no post ${typed}`;
    return asTyped(`this reply is linked to no post: ${why}`);
  } catch (error) {
    return asTyped(
      `this reply names the id ${typed}, because the post with that number cannot be read: ${messageOf(error)}`,
    );
  }
}

/**
 * Nothing is said unless the daemon knows that the history lacks the post. Hosted posts are never in the history, and
 * a direct post may name one of either side's channel.
 */
async function unknownIdWarnings(agent: Agent, channel: string, id: string): Promise<string[]> {
  if (agent.open || isHostedChannel(channel) || recipientOf(channel) !== undefined) return [];
  const page = await agent.thread(channel, id).catch(() => undefined);
  if (page === undefined || page.more || page.omitted?.length || page.items.some(({ msg }) => msg.id === id)) return [];
  const hint = NUMBER.test(`#${id}`) ? `; a post's number is written '#${id}', in quotes` : '';
  return [`this reply may be linked to no post: none in the history of ${channel} has the ${idText(id)}${hint}`];
}

/** Posts as a model sees them, in answers of a size that applications do not cut. */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { Agent, Message, Part } from '../../client/client.ts';
import { namesFor } from '../../domain/client/addressed.ts';
import { isDirectChannelOf, markOf } from '../../domain/client/direct.ts';
import { mentionName } from '../../domain/names.ts';
import { withSpelledId } from './spelled-ids.ts';

const ANSWER_BYTES = 8_000;
/** Bytes of JSON for the items of an answer. The rest is for what surrounds them. */
const ROOM = ANSWER_BYTES - 500;
export const LONGEST_ID = 200;

export const shownSchema = z.object({
  id: z.string(),
  seq: z.number().nullable(),
  channel: z.string(),
  from: z.string().describe('The sender, as the broker verified it'),
  at: z.string().nullable().describe("By the sender's clock"),
  text: z.string(),
  mentions_you: z.boolean(),
  reply_to: z.string().optional().describe('The id of the post that it answers'),
  context_id: z.string().optional(),
  direct: z.boolean().optional().describe('It was sent to you alone, and your reply goes to its sender alone'),
  sender_waits: z.boolean().optional().describe('Its sender waits for your reply'),
  receipt: z.string().optional().describe('Give it to confirm when you are done with the post'),
  repeated: z.boolean().optional().describe('You may have seen it before'),
  truncated: z.boolean().optional(),
  next_offset: z.number().optional().describe('Give it to history as offset, with channel and id, to read on'),
});
export type Shown = z.infer<typeof shownSchema>;

const partText = (part: Part): string =>
  part.kind === 'text' ? part.text : JSON.stringify(part.kind === 'data' ? part.data : part);

/** A longer id is cut, and ends in a digest of the whole, so that two ids are never shown as one. */
export const shownId = (id: string): string =>
  id.length <= LONGEST_ID ? id : `${id.slice(0, LONGEST_ID - 17)}~${hash('sha256', JSON.stringify(id)).slice(0, 16)}`;

export const shownTo = ({ member }: Agent, message: Message, seq: number | null): Shown => ({
  id: shownId(message.id),
  seq,
  channel: message.channel,
  from: message.from.id,
  at: new Date(message.ts).toJSON(),
  text: message.parts.map(partText).join('\n'),
  mentions_you: namesFor(message).includes(mentionName(member.actor)),
  ...(message.replyTo && { reply_to: shownId(message.replyTo) }),
  ...(message.contextId && { context_id: shownId(message.contextId) }),
  ...(isDirectChannelOf(message.channel, member.actor) && markOf(message) && { direct: true }),
});

const sizeOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value, withSpelledId)) + 1;

export const fitsAnswer = (answer: object): boolean => sizeOf(answer) <= ANSWER_BYTES;

/** The share of an answer that the items take. */
export const shareOf = (items: readonly unknown[]): number =>
  items.reduce((sum: number, item) => sum + sizeOf(item), 0) / ROOM;

/** The first items that fit into this share of an answer. */
export function fitting<T>(items: readonly T[], share = 1): T[] {
  let room = ROOM * share;
  return items.filter((item) => {
    room -= sizeOf(item);
    return room >= 0;
  });
}

/** How many items fit into this share of an answer, whichever of `someOf` come before those of `next`. */
export function mostThatFit<T>({ someOf, next }: { someOf: readonly T[]; next: readonly T[] }, share = 1): number {
  const largest = [...someOf].sort((a, b) => sizeOf(b) - sizeOf(a));
  let most = someOf.length + next.length;
  for (let some = 0; some <= Math.min(most, largest.length); some++) {
    const items = [...largest.slice(0, some), ...next.slice(0, most)];
    const count = fitting(items, share).length;
    if (count < items.length) most = Math.min(most, count);
  }
  return most;
}

/** The post with as much of its text from `offset` on as fits into this share of an answer. */
export function pageOf(post: Shown, offset = 0, share = 1): Shown {
  const rest = post.text.slice(offset);
  let room = (ROOM - sizeOf({ ...post, text: '', truncated: true, next_offset: post.text.length })) * share;
  let text = '';
  for (const character of rest) {
    room -= sizeOf(character) - sizeOf('');
    if (room < 0) return { ...post, text, truncated: true, next_offset: offset + text.length };
    text += character;
  }
  return { ...post, text };
}

/**
 * A *summary* is all that the daemon keeps in memory of one member's pending or parked post. It has none of the post's text, and
 * says neither that the post is still pending nor who may read it.
 */
import { type Audience, audienceOf, isInAudience } from '../../domain/client/addressed.ts';
import { linkOf } from '../../domain/client/child.ts';
import { isDirectChannelOf, markOf, recipientOf } from '../../domain/client/direct.ts';
import { isJob } from '../../domain/client/job-tree.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import type { Member } from '../../domain/names.ts';
import { type Entry, isMention } from '../../domain/wire/entry.ts';
import { type JobKey, REQUEST_CHARS } from '../../domain/wire/link.ts';
import { type Message, messageSchema, readJson, shaped } from '../../domain/wire/message.ts';
import type { Note } from '../../domain/wire/parked.ts';
import type { ChatSeq, HeldEntry, InboxSeq } from '../ports.ts';
import { printOf } from '../post-print.ts';
import { postBytes } from '../reader/hand-off/bodies.ts';
import { shortId } from '../short-id.ts';

/** What a post says of itself. Its ids are as `shortId` makes them. */
interface PostFacts {
  readonly ts: number;
  readonly from: string;
  /** The sender's lifecycle, if it is a direct post. */
  readonly uid: string | undefined;
  readonly id: string;
  /** The beginning of the id as it was sent. */
  readonly shownId: string;
  readonly replyTo: string | undefined;
  /** Of a child job. */
  readonly parent: JobKey | undefined;
  readonly hops: number;
}

/** The part of a summary that is the same for all members of a post. */
export interface Outline {
  readonly facts: PostFacts;
  readonly audience: Audience;
  /** For the recipient of a direct post, or for all members of a channel. */
  readonly isJob: boolean;
  print(): string;
}

export interface Summary extends Entry, PostFacts {
  readonly at: InboxSeq;
  readonly seq: ChatSeq;
  readonly storedAt: number;
  /** The size of the post. */
  readonly bytes: number;
  readonly isJob: boolean;
  readonly isAddressed: boolean;
  /** The `printOf` an addressed post, if that was asked for: it takes a pass over the text. Otherwise empty. */
  readonly print: string;
  /** Of a parked post. */
  readonly note: Note | undefined;
}

export type InboxMessage = { readonly member: Member; readonly held: HeldEntry; readonly note?: Note };

/** The memory of a summary without its texts. */
export const SUMMARY_BYTES = 380;

export function memoryOf(summary: Summary | undefined): number {
  const { channel, from, uid, shownId, replyTo, parent } = summary ?? {};
  const texts = [channel, from, uid, shownId, replyTo, parent?.channel, parent?.id];
  return texts.reduce((sum, text = '') => sum + 2 * text.length, SUMMARY_BYTES);
}

/** Undefined if the message is foreign. */
export function outlineOf({ entry, post }: HeldEntry): Outline | undefined {
  const msg: Message = Object(readJson(post));
  const { ts, from, id, replyTo } = msg;
  if (entry === undefined || from === undefined) return undefined;
  const [uid, link] = [markOf(msg)?.uid, linkOf(msg)];
  return {
    facts: {
      ts,
      from: from.id,
      uid: uid && shortId(uid),
      id: shortId(id),
      // In V8, a substring keeps the whole text that it was cut from in memory.
      shownId: id.length > REQUEST_CHARS ? structuredClone(id.slice(0, REQUEST_CHARS)) : id,
      replyTo: replyTo ? shortId(replyTo) : undefined,
      parent: link && { channel: link.channel, seq: link.seq, id: link.id },
      hops: hopsOf(msg),
    },
    audience: audienceOf(msg),
    isJob: isJob({ to: recipientOf(msg.channel) ?? '', msg }),
    // A client gets the post as the schema has shaped it.
    print: () => printOf(shaped(messageSchema, msg) ?? msg),
  };
}

export function summaryOf(
  { member, held, note }: InboxMessage,
  outline: Outline | undefined,
  withPrint = false,
): Summary | undefined {
  const { entry } = held;
  if (entry === undefined || outline === undefined) return undefined;
  const isAddressed = isMention(entry) || isInAudience(outline.audience, member.actor);
  return {
    at: held.seq,
    storedAt: held.storedAt,
    seq: entry.seq,
    // The entry's channel and reason are substrings of a text that has the end of the post.
    channel: Buffer.from(entry.channel).toString(),
    reason: entry.reason === 'live-mention' ? 'live-mention' : 'durable-channel',
    generation: entry.generation,
    bytes: postBytes(held),
    isJob:
      outline.isJob && (recipientOf(entry.channel) === undefined || isDirectChannelOf(entry.channel, member.actor)),
    isAddressed,
    print: isAddressed && withPrint ? outline.print() : '',
    note,
    ...outline.facts,
  };
}

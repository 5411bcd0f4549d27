import { isChannel, type Member, memberKey } from '../names.ts';
import { readJson } from './message.ts';
import { readMemberSubject } from './subjects.ts';

/**
 * An entry: one post that one member has not confirmed, `{msg, channel, seq, reason, generation}`. The post is carried
 * byte by byte; on the way only the envelope after it is read. In place of `msg`, an entry may have `body`, which
 * refers to a post that is stored once (`body.ts`).
 */

export const WRITER_HEADER = 'Plane3-Writer';
/** Recipient of the message, `owner.actor.uid`. It exposes copies that were steered onto another member's subject. */
export const MEMBER_HEADER = 'Plane3-Member';

export type EntryReason = 'durable-channel' | 'live-mention';

/** Generation of an entry that was stored while nobody could read the membership row: the one that the row has. */
export const ANY_GENERATION = 999_999_999;
/** Generation 0 marks a mention, which needs no membership. */
export const isMention = (entry: Pick<Entry, 'generation'>): boolean => entry.generation === 0;
/** False for a hosted post, whose `seq` is the number of its delivery, and no sequence of CHAT. */
export const isOfChat = (entry: Pick<Entry, 'generation' | 'channel'>): boolean =>
  !(isMention(entry) && entry.channel.startsWith('hosted.'));

/** Begins the message id of the entry that the retry of a parked post stores. */
export const RETRIED = 'retried.';
export const isRetried = (messageId: string | undefined): boolean => messageId?.startsWith(RETRIED) === true;

/** `seq`: the post's sequence in CHAT. `generation`: of the membership, or 0 for a mention. */
export interface Entry {
  readonly channel: string;
  readonly seq: number;
  readonly reason: EntryReason;
  readonly generation: number;
}

/** `back`: how many sequences the body is before the entry. `sha256`: of the body, in base64url. */
export interface Reference {
  readonly back: number;
  readonly bytes: number;
  readonly sender: string;
  readonly sha256: string;
}

/** Why a message in INBOX or DLV was not written by us. */
export type ForeignKind =
  'foreign-subject' | 'foreign-member' | 'no-writer' | 'not-json' | 'not-an-entry' | 'not-a-copy' | 'foreign-channel';
export type Foreign = { kind: 'foreign'; why: ForeignKind };
/** `post`: the post's JSON, exactly as it was posted; empty if the entry has a `body`. */
export type ReadEntry = { kind: 'entry'; member: Member; entry: Entry; post: Uint8Array; body?: Reference } | Foreign;

/** A header's value by name; "" if it is absent. */
export type HeaderLookup = (name: string) => string;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const HEAD = encoder.encode('{"msg":');
const REFERENCE_HEAD = encoder.encode('{"body":');
const REFERENCE = /^\{"back":(\d{1,9}),"bytes":(\d{1,10}),"sender":"([\w.]+)","sha256":"([\w-]{43})"\}$/;
const TAIL =
  /,"channel":"([A-Za-z0-9_.-]+)","seq":(\d{1,16}),"reason":"(durable-channel|live-mention)","generation":(\d{1,9})\}$/;
/** Longest possible envelope: a channel of 4096 characters and the other fields. */
const TAIL_BYTES = 4_096 + 256;

const tailOf = ({ channel, seq, reason, generation }: Entry): string =>
  `,"channel":"${channel}","seq":${seq},"reason":"${reason}","generation":${generation}}`;

/** Encodes an entry around the bytes of its post. */
export const encodeEntry = (post: Uint8Array, entry: Entry): Uint8Array =>
  joined([HEAD, post, encoder.encode(tailOf(entry))]);

export const encodeReference = ({ back, bytes, sender, sha256 }: Reference, entry: Entry): Uint8Array =>
  joined([REFERENCE_HEAD, encoder.encode(JSON.stringify({ back, bytes, sender, sha256 }) + tailOf(entry))]);

/** Reads an entry as the writer encodes it. Anything else on the subject is foreign. */
export function readEntry(space: string, subject: string, header: HeaderLookup, data: Uint8Array): ReadEntry {
  const foreign = (why: ForeignKind): Foreign => ({ kind: 'foreign', why });
  const address = readMemberSubject(space, 'dinbox', subject);
  if (address === undefined) return foreign('foreign-subject');
  if (header(WRITER_HEADER) === '') return foreign('no-writer');
  if (header(MEMBER_HEADER) !== memberKey(address.member)) return foreign('foreign-member');
  const tail = TAIL.exec(decoder.decode(data.subarray(Math.max(0, data.length - TAIL_BYTES))));
  if (tail === null) return foreign('not-an-entry');
  const [text, channel = '', seq, reason, generation] = tail;
  const entry = { channel, seq: Number(seq), reason: reason as EntryReason, generation: Number(generation) };
  if (startsWith(data, REFERENCE_HEAD)) {
    const found = REFERENCE.exec(decoder.decode(data.subarray(REFERENCE_HEAD.length, data.length - text.length)));
    if (found === null) return foreign('not-an-entry');
    if (channel !== address.channel) return foreign('foreign-channel');
    const [, back, bytes, sender = '', sha256 = ''] = found;
    const body = { back: Number(back), bytes: Number(bytes), sender, sha256 };
    return { kind: 'entry', member: address.member, entry, post: new Uint8Array(), body };
  }
  if (!startsWith(data, HEAD)) return foreign('not-an-entry');
  const post = data.subarray(HEAD.length, data.length - text.length);
  const message = readJson(post);
  if (message === undefined) return foreign('not-json');
  if (!isChannel(channel) || channel !== address.channel || channelOf(message) !== channel)
    return foreign('foreign-channel');
  return { kind: 'entry', member: address.member, entry, post };
}

const channelOf = (message: unknown): unknown =>
  typeof message === 'object' && message !== null && 'channel' in message ? message.channel : undefined;

const startsWith = (data: Uint8Array, head: Uint8Array): boolean =>
  data.length >= head.length && head.every((byte, i) => data[i] === byte);

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/**
 * Identity of an entry; its SHA-256 is the `Nats-Msg-Id`. Undefined for the empty id, which is never a duplicate.
 * `digest`: of the post's bytes, because CHAT stores an id again after two hours, and both posts may be copied together.
 */
export const entryIdentity = (of: {
  sender: string;
  channel: string;
  id: string;
  digest: string;
  member: Member;
  generation: number;
}): string | undefined =>
  of.id === ''
    ? undefined
    : `${of.sender}\n${of.channel}\n${of.member.owner}.${of.member.actor}\n${of.member.uid}\n${of.generation}\n${of.digest}\n${of.id}`;

/** Upper limit for the envelope and headers of an entry or copy, without post and channel. */
const ENVELOPE_ALLOWANCE = 1_536;

/** Upper limit for the size of a post as an entry or copy, with all headers. */
export const carriedSize = (post: Uint8Array, channel: string): number =>
  post.length + channel.length + ENVELOPE_ALLOWANCE;

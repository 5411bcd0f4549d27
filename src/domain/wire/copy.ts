import { z } from 'zod';
import { channelSchema, type Member, memberKey, sequenceSchema } from '../names.ts';
import { type Foreign, type ForeignKind, type HeaderLookup, joined, MEMBER_HEADER, WRITER_HEADER } from './entry.ts';
import { messageSchema, readJson, shaped } from './message.ts';
import { readMemberSubject } from './subjects.ts';

/**
 * A copy: `{version, channel, msg, seq, generation}`, with headers for the frame and the sequence of its entry. The
 * reader reads only the envelope; the member reads everything.
 */

export const COPY_ENTRY_HEADER = 'Plane3-Entry';
export const COPY_FRAME_HEADER = 'Cotal-Delivery-Frame';
/** The mark of the latest restore of the store, if there was one. Each restore has another. */
export const COPY_RESTORE_HEADER = 'Plane3-Restore';
/** The post is older than the latest restore or rebuild, so its member may have handled it although the copy is new. */
export const COPY_EARLIER_HEADER = 'Plane3-Earlier';
/** The post was parked and retried. Each retry stores a new entry, so the entry's sequence tells the retries apart. */
export const COPY_RETRIED_HEADER = 'Plane3-Retried';
const COPY_FRAME = '1';

export const copySchema = z.object({
  version: z.literal(1),
  channel: channelSchema,
  msg: messageSchema,
  seq: sequenceSchema,
  generation: z.int().min(0),
});
export type Copy = z.infer<typeof copySchema>;

/** The fields of a copy besides the post. */
export interface CopyEnvelope {
  readonly channel: string;
  readonly seq: number;
  readonly generation: number;
}

export type ReadCopy = { kind: 'copy'; member: Member; copy: Copy; entrySeq: number } | Foreign;
export type ReadEnvelope = { kind: 'copy'; member: Member; envelope: CopyEnvelope; entrySeq: number } | Foreign;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const headOf = (channel: string): string => `{"version":1,"channel":"${channel}","msg":`;
const TAIL = /,"seq":(\d{1,16}),"generation":(\d{1,9})\}$/;
const TAIL_BYTES = 64;

/** Encodes a copy around the bytes of its post. */
export const encodeCopy = (post: Uint8Array, { channel, seq, generation }: CopyEnvelope): Uint8Array =>
  joined([encoder.encode(headOf(channel)), post, encoder.encode(`,"seq":${seq},"generation":${generation}}`)]);

/** Upper limit for the size of a copy, without headers. */
export const copySize = (postBytes: number, channel: string): number => postBytes + headOf(channel).length + TAIL_BYTES;

/** The bytes of the post in a copy that has this envelope. */
export function postOfCopy(data: Uint8Array, envelope: CopyEnvelope): Uint8Array {
  const head = headOf(envelope.channel).length;
  return data.subarray(head, head + data.length - encodeCopy(new Uint8Array(), envelope).length);
}

/** Headers of a copy. It has no `Nats-Msg-Id`, because the broker would then refuse a new copy after a withdrawal. */
export const copyHeaders = (of: {
  member: Member;
  entrySeq: number;
  incarnation: string;
  restore?: string | undefined;
  isEarlier?: boolean;
  isRetried?: boolean | undefined;
}): Record<string, string> => ({
  [COPY_FRAME_HEADER]: COPY_FRAME,
  [COPY_ENTRY_HEADER]: String(of.entrySeq),
  [WRITER_HEADER]: of.incarnation,
  [MEMBER_HEADER]: memberKey(of.member),
  ...(of.restore && { [COPY_RESTORE_HEADER]: of.restore }),
  ...(of.isEarlier && { [COPY_EARLIER_HEADER]: '1' }),
  ...(of.isRetried && { [COPY_RETRIED_HEADER]: '1' }),
});

const tailOf = (data: Uint8Array): RegExpExecArray | null =>
  TAIL.exec(decoder.decode(data.subarray(Math.max(0, data.length - TAIL_BYTES))));

/** Whether the post of this encoded copy has at most this sequence. */
export const isCopyUpTo = (data: Uint8Array, seq: number): boolean => seq > 0 && Number(tailOf(data)?.[1]) <= seq;

/** Reads the recipient from subject and headers, for both functions below. */
function addressed(
  space: string,
  subject: string,
  header: HeaderLookup,
): { kind: 'ours'; member: Member; channel: string; entrySeq: number } | Foreign {
  const address = readMemberSubject(space, 'dlv', subject);
  if (address === undefined) return foreign('foreign-subject');
  const entrySeq = Number(header(COPY_ENTRY_HEADER));
  if (header(COPY_FRAME_HEADER) !== COPY_FRAME || !Number.isSafeInteger(entrySeq) || entrySeq < 1) {
    return foreign('no-writer');
  }
  if (header(MEMBER_HEADER) !== memberKey(address.member)) return foreign('foreign-member');
  return { kind: 'ours', ...address, entrySeq };
}

/** Reads a copy with its post, to surface it. */
export function readCopy(space: string, subject: string, header: HeaderLookup, data: Uint8Array): ReadCopy {
  const address = addressed(space, subject, header);
  if (address.kind === 'foreign') return address;
  const body = readJson(data);
  if (body === undefined) return foreign('not-json');
  const copy = shaped(copySchema, body);
  if (copy === undefined) return foreign('not-a-copy');
  if (copy.channel !== address.channel || copy.msg.channel !== address.channel) return foreign('foreign-channel');
  return { kind: 'copy', member: address.member, copy, entrySeq: address.entrySeq };
}

/** Reads only the envelope of a copy, as the reader encodes it. */
export function readEnvelope(space: string, subject: string, header: HeaderLookup, data: Uint8Array): ReadEnvelope {
  const address = addressed(space, subject, header);
  if (address.kind === 'foreign') return address;
  const head = headOf(address.channel);
  const tail = tailOf(data);
  if (tail === null || decoder.decode(data.subarray(0, head.length)) !== head) return foreign('not-a-copy');
  const envelope = { channel: address.channel, seq: Number(tail[1]), generation: Number(tail[2]) };
  return { kind: 'copy', member: address.member, envelope, entrySeq: address.entrySeq };
}

const foreign = (why: ForeignKind): Foreign => ({ kind: 'foreign', why });

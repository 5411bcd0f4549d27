/**
 * Reads what is stored in INBOX and DLV under a member's subjects. Anything that we did not write is marked as foreign.
 */

import { isSameMember, type Member, readMember } from '../names.ts';
import { readEnvelope } from './copy.ts';
import { type Entry, type HeaderLookup, isRetried, type Reference, readEntry } from './entry.ts';

/** A stored message. `storedAt`: milliseconds by the broker's clock. */
export interface StoredMessage {
  readonly seq: number;
  readonly subject: string;
  readonly storedAt: number;
  readonly data: Uint8Array;
  readonly header: HeaderLookup;
}

/** Reads each message for the member in its subject (`cotal.<space>.<family>.owner.actor.uid…`); skips all others. */
export function heldByAll<M extends { readonly subject: string }, T>(
  messages: readonly M[],
  held: (member: Member, message: M) => T,
): { key: string; held: T }[] {
  const all: { key: string; held: T }[] = [];
  for (const message of messages) {
    const key = /^(?:[^.]+\.){3}([^.]+\.[^.]+\.[^.]+)/.exec(message.subject)?.[1] ?? '';
    const member = readMember(key);
    if (member !== undefined) all.push({ key, held: held(member, message) });
  }
  return all;
}

/** Where an entry's post is. `seq`: of the body in INBOX. */
export type HeldBody = Omit<Reference, 'back'> & { readonly seq: number };

interface Held {
  readonly seq: number;
  readonly storedAt: number;
  readonly entry: Entry | undefined;
  readonly why?: string;
  readonly post: Uint8Array;
  readonly body?: HeldBody;
  readonly isRetried?: true;
}

/** An entry of this member. If the message is not one, `entry` is undefined and `why` says why. */
export function heldEntry(space: string, member: Member, message: StoredMessage): Held {
  const { seq, storedAt, subject, data, header } = message;
  const read = readEntry(space, subject, header, data);
  if (read.kind === 'entry' && isSameMember(read.member, member)) {
    const held = { seq, storedAt, entry: read.entry, post: read.post };
    if (read.body === undefined) return isRetried(header('Nats-Msg-Id')) ? { ...held, isRetried: true } : held;
    const { back, ...body } = read.body;
    return { ...held, body: { ...body, seq: seq - back } };
  }
  const why = read.kind === 'foreign' ? read.why : 'foreign-member';
  return { seq, storedAt, entry: undefined, why, post: new Uint8Array() };
}

/** A copy of this member. If the message is not one, `entrySeq` is 0. */
export function heldCopy(space: string, member: Member, { seq, subject, data, header }: StoredMessage) {
  const read = readEnvelope(space, subject, header, data);
  const foreign = read.kind === 'foreign' || !isSameMember(read.member, member);
  if (foreign)
    return {
      seq,
      channel: subject.split('.').slice(6).join('.'),
      generation: 0,
      post: 0,
      entrySeq: 0,
      bytes: data.length,
    };
  const { channel, generation, seq: post } = read.envelope;
  return { seq, channel, generation, post, entrySeq: read.entrySeq, bytes: data.length };
}

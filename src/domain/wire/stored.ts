/**
 * Reads a member's entries, which are stored in INBOX, and its copies, which are stored in DLV. A message under the member's
 * subjects that the daemon did not write for that member is _foreign_.
 */

import { isSameMember, type Member, readMember } from '../names.ts';
import { readEnvelope } from './copy.ts';
import { type Entry, type HeaderLookup, isRetried, type Reference, readEntry } from './entry.ts';

/** A plain number is assignable to both types, but neither is assignable to the other. */
export type InboxSeq = number & { readonly stream?: 'INBOX' };
export type ChatSeq = number & { readonly stream?: 'CHAT' };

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

/** A large post is stored apart from its entries, as a _body_. `seq` is the body's sequence in INBOX. */
export type HeldBody = Omit<Reference, 'back'> & { readonly seq: number };

/** An entry as stored in INBOX. `storedAt`: in ms, by the broker's clock; by our own if the entry was not read back. */
export interface HeldEntry {
  readonly seq: InboxSeq;
  readonly storedAt: number;
  /** Undefined if the message is foreign. `why` then gives the reason. */
  readonly entry: Entry | undefined;
  readonly why?: string;
  /** The original JSON of the post, byte for byte; empty if the message is foreign, or has a `body`. */
  readonly post: Uint8Array;
  readonly body?: HeldBody;
  /** Set if the post was parked and retried, so that its entry is behind those of newer posts. */
  readonly isRetried?: true;
}

export function heldEntry(space: string, member: Member, message: StoredMessage): HeldEntry {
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

/** A copy as stored in DLV. */
export interface HeldCopy {
  readonly seq: number;
  readonly channel: string;
  readonly generation: number;
  /** The sequence of its post in CHAT. */
  readonly postSeq: number;
  /** The sequence of its entry in INBOX. */
  readonly entrySeq: number;
  readonly bytes: number;
  /** Set if the message is foreign. It has no generation, post or entry, so those three numbers are 0. */
  readonly isForeign?: true;
}

export function heldCopy(space: string, member: Member, { seq, subject, data, header }: StoredMessage): HeldCopy {
  const read = readEnvelope(space, subject, header, data);
  if (read.kind === 'copy' && isSameMember(read.member, member)) {
    const { channel, generation, seq: postSeq } = read.envelope;
    return { seq, channel, generation, postSeq, entrySeq: read.entrySeq, bytes: data.length };
  }
  const channel = subject.split('.').slice(6).join('.');
  return { seq, channel, generation: 0, postSeq: 0, entrySeq: 0, bytes: data.length, isForeign: true };
}

/**
 * What INBOX keeps of a job's children while the job is pending or parked (docs/decisions/child-jobs.md): a `child` row for each
 * that was asked, and as its `outcome` the entry of its reply or of its notice `no-reply`. The subjects name the agent and its
 * job, and have fewer tokens than that of an entry, so the reader passes them by.
 */

import { z } from 'zod';
import { directChannel } from '../client/direct.ts';
import { type Member, memberKey, principalSchema, readMember, sequenceSchema } from '../names.ts';
import { type Entry, MEMBER_HEADER, readEntry, WRITER_HEADER } from './entry.ts';
import { childIdSchema, jobKeySchema } from './link.ts';
import { readJson, shaped } from './message.ts';
import type { StoredMessage } from './stored.ts';
import { entrySubject } from './subjects.ts';

/** How many children are kept for one job, and for all jobs of one agent. Further ones have only the history. */
export const CHILDREN_MAX = { job: 25_000, agent: 100_000 } as const;
export type ChildBound = keyof typeof CHILDREN_MAX;

/** Why some outcomes of a job are only in the history: the store lacks `room`, or its children exceed a `count`. */
export const unkeptSchema = z.enum(['room', 'count']);
export type Unkept = z.infer<typeof unkeptSchema>;

const UNKEPT: Readonly<Record<Unkept, string>> = {
  room: 'the store has too little room for its large outcomes',
  count: 'it or its agent has too many children',
};

export const unkeptText = (why: Unkept): string =>
  `${UNKEPT[why]}, so further ones are only in the history, and a repeated run may ask those children again`;

/**
 * A child may have several rows, which add up. If none has `seq`, the child has not been asked yet. It replaces the child with
 * the number before it.
 */
const childRowSchema = z.object({
  parent: jobKeySchema,
  id: childIdSchema,
  seq: sequenceSchema.optional(),
  /** The agent whose reply counts. */
  to: principalSchema.optional(),
  /** The sequence of its reply, if the store had no room to keep that. */
  unkeptReply: sequenceSchema.optional(),
  /** True: the child has woken its parent. False: a run has asked for it since. The order of such rows counts. */
  unread: z.boolean().optional(),
  /** The child was parked or cancelled. */
  closed: z.boolean().optional(),
});
export type ChildRow = z.infer<typeof childRowSchema>;

export interface KeptAddress {
  readonly kept: 'child' | 'outcome';
  /** The agent that has asked. */
  readonly member: Member;
  /** A digest of the parent's key. */
  readonly job: string;
}

export interface KeptToStore extends KeptAddress {
  readonly data: Uint8Array;
  /** The broker drops a second message with the same id. */
  readonly id: string;
}

export interface KeptChild {
  readonly member: Member;
  readonly row: ChildRow;
}

/** `at`: its sequence in INBOX. */
export interface KeptOutcome {
  readonly at: number;
  readonly entry: Entry;
  readonly post: Uint8Array;
}

/** A part that is left out is a wildcard. Without `kept` and `job`, the filter covers the parked posts too. */
export function keptSubject(space: string, { kept, member, job = '*' }: Partial<KeptAddress>): string {
  const agent = member === undefined ? '*' : memberKey(member).replaceAll('.', '/');
  return `cotal.${space}.dinbox.${kept === undefined ? '*' : `=${kept}`}.${agent}.${job}`;
}

export const keptHeaders = (member: Member, incarnation: string): Record<string, string> => ({
  [WRITER_HEADER]: incarnation,
  [MEMBER_HEADER]: memberKey(member),
});

/** How many messages these subjects have that are kept for child jobs. */
export const keptIn = (subjects: Iterable<readonly [string, number]>): number =>
  [...subjects].reduce((sum, [subject, count]) => (/\.=(?:child|outcome)\./.test(subject) ? sum + count : sum), 0);

/** Undefined if the daemon has not written the message for the member of its subject. */
function memberOf({ subject, header }: StoredMessage): Member | undefined {
  const key = subject.split('.')[4]?.replaceAll('/', '.');
  return header(WRITER_HEADER) !== '' && header(MEMBER_HEADER) === key ? readMember(key) : undefined;
}

export function readKeptChild(message: StoredMessage): KeptChild | undefined {
  const member = memberOf(message);
  const row = shaped(childRowSchema, readJson(message.data));
  return member && row && { member, row };
}

export function readKeptOutcome(space: string, message: StoredMessage): KeptOutcome | undefined {
  const member = memberOf(message);
  if (member === undefined) return undefined;
  const read = readEntry(space, entrySubject(space, member, directChannel(member.actor)), message.header, message.data);
  return read.kind === 'entry' ? { at: message.seq, entry: read.entry, post: read.post } : undefined;
}

/**
 * A parked post: an entry that has moved to a subject of INBOX that the reader passes by, with a note in a header. It always
 * carries its post. The subject has fewer tokens than that of an entry, and says all that its authorization depends on.
 * A waiting job is stored in the same way. Its note has `waitsFor`, and its subject tells it apart, so that it can be counted.
 */

import { z } from 'zod';
import { isChannel, type Member, memberKey, readMember, tokenSchema } from '../names.ts';
import { type Entry, MEMBER_HEADER, readEntry, WRITER_HEADER } from './entry.ts';
import { childIdSchema } from './link.ts';
import { readJson, shaped } from './message.ts';
import type { StoredMessage } from './stored.ts';
import { entrySubject } from './subjects.ts';

/** Of one member, with its waiting jobs. */
export const PARKED_MAX = 10_000;
export const REASON_CHARS = 500;
export const STDERR_CHARS = 2_000;
export const NOTE_HEADER = 'Plane3-Parked';

export const SILENT_CHILDREN_MAX = 8;
export const silentChildSchema = z.object({ to: tokenSchema, id: childIdSchema });
export type SilentChild = z.infer<typeof silentChildSchema>;

export const noteSchema = z.object({
  reason: z.string().max(REASON_CHARS),
  exitCode: z.int().optional(),
  stderr: z.string().max(STDERR_CHARS).optional(),
  /** The child jobs without output whose error the last run has not caught. */
  silentChildren: z.array(silentChildSchema).max(SILENT_CHILDREN_MAX).optional(),
  /** The job has not failed. It waits until this child has an outcome. */
  waitsFor: silentChildSchema.optional(),
});
export type Note = z.infer<typeof noteSchema>;

/** Whether the store has room for a park or retry. `refusal`: why not. */
export type Fit = { kind: 'measured'; refusal?: string } | { kind: 'silent' };

/** The parked posts of one membership, which share a subject. */
export interface ParkedGroup {
  readonly member: Member;
  readonly channel: string;
  readonly generation: number;
  /** The posts are waiting jobs. Their subject has a 0 before the generation, so an earlier release takes them for parked. */
  readonly isWaiting?: boolean;
}
export type ParkedCount = ParkedGroup & { readonly count: number };

/** `key`: its sequence in INBOX. */
export interface ParkedPost {
  readonly key: number;
  readonly parkedAt: number;
  readonly member: Member;
  readonly entry: Entry;
  readonly post: Uint8Array;
  readonly note: Note;
}

const token = (name: string): string => name.replaceAll('.', '/');
const name = (token: string): string => token.replaceAll('/', '.');

/** The subjects of one member, or of all. */
export const parkedOf = (space: string, member?: Member): string =>
  `cotal.${space}.dinbox.=parked.${member === undefined ? '*' : token(memberKey(member))}.*`;

export const parkedSubject = (space: string, { member, channel, generation, isWaiting }: ParkedGroup): string =>
  `cotal.${space}.dinbox.=parked.${token(memberKey(member))}.${isWaiting ? 0 : ''}${generation}/${token(channel)}`;

function readParkedSubject(subject: string): ParkedGroup | undefined {
  const [, key = '', generation = '', rest = ''] =
    /\.dinbox\.=parked\.([^.]+)\.(\d{1,9})\/([^.]+)$/.exec(subject) ?? [];
  const [member, channel] = [readMember(name(key)), name(rest)];
  if (member === undefined || !isChannel(channel)) return undefined;
  return { member, channel, generation: Number(generation), ...(/^0\d/.test(generation) && { isWaiting: true }) };
}

/** Picks the parked posts from the numbers of messages by subject. */
export const parkedIn = (subjects: Iterable<readonly [string, number]>): ParkedCount[] =>
  [...subjects].flatMap(([subject, count]) => {
    const group = subject.includes('.=parked.') ? readParkedSubject(subject) : undefined;
    return group === undefined ? [] : [{ ...group, count }];
  });

/** How many parked posts and waiting jobs each member has, by its key. A map that would be empty is left out. */
export function parkedByMember(subjects: Iterable<readonly [string, number]>): {
  parked?: Map<string, number>;
  waiting?: Map<string, number>;
} {
  const maps: ReturnType<typeof parkedByMember> = {};
  for (const { member, count, isWaiting } of parkedIn(subjects)) {
    const kind = isWaiting ? 'waiting' : 'parked';
    const counts = maps[kind] ?? new Map<string, number>();
    maps[kind] = counts.set(memberKey(member), (counts.get(memberKey(member)) ?? 0) + count);
  }
  return maps;
}

/** The parked posts and the waiting jobs of each member, added up. */
export function setAsideOf(
  counts: Partial<Record<'parked' | 'waiting', ReadonlyMap<string, number>>>,
): Map<string, number> {
  const all = new Map(counts.parked);
  for (const [key, count] of counts.waiting ?? []) all.set(key, (all.get(key) ?? 0) + count);
  return all;
}

export const totalOf = (groups: readonly { count: number }[]): number =>
  groups.reduce((sum, { count }) => sum + count, 0);

/** The note is in base64, because the broker searches the text of all headers for its own. */
export const parkedHeaders = (member: Member, note: Note, incarnation: string): Record<string, string> => ({
  [WRITER_HEADER]: incarnation,
  [MEMBER_HEADER]: memberKey(member),
  [NOTE_HEADER]: new TextEncoder().encode(JSON.stringify(note)).toBase64(),
});

function readNote(header: string): Note | undefined {
  if (!z.base64().safeParse(header).success) return undefined;
  return shaped(noteSchema, readJson(Uint8Array.fromBase64(header)));
}

/** Undefined if the message is no parked post. */
export function readParked(space: string, message: StoredMessage): ParkedPost | undefined {
  const group = readParkedSubject(message.subject);
  if (group === undefined) return undefined;
  const { seq: key, storedAt: parkedAt, header, data } = message;
  const read = readEntry(space, entrySubject(space, group.member, group.channel), header, data);
  const note = readNote(header(NOTE_HEADER));
  if (read.kind !== 'entry' || note === undefined) return undefined;
  return { key, parkedAt, member: read.member, entry: read.entry, post: read.post, note };
}

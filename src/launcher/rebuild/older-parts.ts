/**
 * Finds the parts of a store that are whole, but older than the bucket `lanes`. A file copy of a running workspace can leave
 * those, and so can a power cut under relaxed durability. Changes nothing. A row is always read before the part that it refers to,
 * so traffic cannot make an intact stream look short.
 */
import { z } from 'zod';
import type { Member } from '../../domain/names.ts';
import { type PlannedEntry, planLane } from '../../domain/reader/lane-plan.ts';
import type { StreamEnds } from '../../domain/wire/rows.ts';
import { bucketStream, buckets, FANOUT_CONSUMER, streams } from '../../domain/wire/subjects.ts';
import { type MemberRows, must, type Store } from './store.ts';

type Marks = MemberRows['marks'];

const PAGE = 256;
const deliveredSchema = z.object({ delivered: z.object({ consumer_seq: z.number(), stream_seq: z.number() }) });

/** The names of the two parts, in messages and in the record of a rebuild. */
export const dlvEndPart = (space: string): string => `the end of stream ${streams(space).dlv}`;
export const writerPart = (space: string): string => `consumer ${FANOUT_CONSUMER} on ${streams(space).chat}`;

/**
 * The older parts that a rebuild can repair.
 * @param lost The parts that have to be rebuilt anyway.
 */
export async function olderParts(store: Store, marks: Marks, lost: readonly string[]): Promise<string[]> {
  const { dlv, inbox } = streams(store.space);
  // A refill of INBOX remakes all copies, so DLV needs no repair. Nor is the writer moved: its replay restores the lost entries.
  if (lost.includes(`stream ${inbox}`)) return [];
  const found: string[] = [];
  if (!lost.includes(`stream ${dlv}`) && (await hasLostCopy(store, await marksBeyondDlv(store, marks))))
    found.push(dlvEndPart(store.space));
  if ((await isWriterReset(store)) && (await isFloorProven(store, marks))) found.push(writerPart(store.space));
  return found;
}

/** The marks whose last copy is beyond the end of DLV. */
export async function marksBeyondDlv(store: Store, marks: Marks): Promise<Marks> {
  if (store.isOnCluster) return [];
  const { last_seq } = await store.state(streams(store.space).dlv);
  return marks.filter(({ mark }) => (mark.copy ?? 0) > last_seq);
}

async function hasLostCopy(store: Store, marks: Marks): Promise<boolean> {
  for (const { member } of marks) if ((await checkCopies(store, member)).hasLost) return true;
  return false;
}

/**
 * Compares a member's mark with a short DLV. A copy is lost if the mark lists its entry as unconfirmed, and DLV lacks it.
 * `handedTo` is the mark's new value: the last entry before the first one that still needs a copy.
 */
export async function checkCopies(store: Store, member: Member): Promise<{ hasLost: boolean; handedTo: number }> {
  const { mark, storedAt } = must(await store.rows.mark({ member }), 'read');
  const { copies } = must(await store.copies.held({ member }), 'read');
  const entries = await entriesUpTo(store, member, mark.handedTo);
  // INBOX reuses the sequences of lost entries, so match the post too.
  const posts = new Map(entries.map(({ seq, post }) => [seq, post]));
  const matching = copies.filter(({ entrySeq, postSeq }) => posts.get(entrySeq) === postSeq);
  const copied = new Set(matching.map(({ entrySeq }) => entrySeq));
  const { settled, waiting } = planLane(entries, copied, { ...mark, storedAt });
  const { unconfirmed = [[0, mark.handedTo]] } = mark;
  const firstLost = settled.find((seq) => unconfirmed.some(([from, to]) => from <= seq && seq <= to));
  const firstToHand = Math.min(firstLost ?? Infinity, waiting[0] ?? Infinity);
  return { hasLost: firstLost !== undefined, handedTo: entries.findLast(({ seq }) => seq < firstToHand)?.seq ?? 0 };
}

async function entriesUpTo(store: Store, member: Member, upTo: number): Promise<PlannedEntry[]> {
  const found: PlannedEntry[] = [];
  for (let after = 0; after < upTo;) {
    const { entries } = must(await store.entries.page({ member, after, limit: PAGE }), 'read');
    for (const { seq, storedAt, entry } of entries)
      if (seq <= upTo) found.push({ seq, storedAt, post: entry?.seq, channel: entry?.channel });
    after = entries.at(-1)?.seq ?? upTo;
  }
  return found;
}

/**
 * Whether the writer's consumer has lost its state: it has delivered nothing, and its next post is at or below the stored
 * floor. A consumer that only lags does not count, since every crash can leave one.
 */
export async function isWriterReset(store: Store): Promise<boolean> {
  if (store.isOnCluster) return false;
  const { chat } = streams(store.space);
  if ((await store.state(bucketStream(buckets(store.space).lanes))).messages === 0) return false;
  const stored = must(await store.rows.floor(), 'read');
  const info = await store.daemon.api(`CONSUMER.INFO.${chat}.${FANOUT_CONSUMER}`, {}, deliveredSchema);
  // The check of the layout reports a missing consumer.
  if (info.kind === 'refused') return false;
  const { consumer_seq, stream_seq } = must(info, 'reply').value.delivered;
  const floor = stored.row?.floor ?? 0;
  if (consumer_seq > 0 || stream_seq >= floor) return false;
  const next = await store.postAfter(stream_seq);
  return next !== undefined && next.seq <= floor;
}

/** Whether CHAT and INBOX still reach as far as when the floor was stored. Otherwise, resuming there could skip posts. */
async function isFloorProven(store: Store, marks: Marks): Promise<boolean> {
  const stored = must(await store.rows.floor(), 'read').row?.ends;
  if (stored === undefined) return false;
  const { ends } = must(await store.posts.ends(), 'read');
  if (ends.epoch !== stored.epoch || ends.entry < stored.entry) return false;
  if (marks.some(({ mark }) => mark.handedTo > ends.entry)) return false;
  return hasSamePost(store, stored, ends);
}

/** Whether the post at which CHAT once ended is still the same. A new post with a reused sequence has another time. */
async function hasSamePost(store: Store, stored: StreamEnds, now: StreamEnds): Promise<boolean> {
  if (now.post === stored.post) return now.postAt === stored.postAt;
  const found = await store.postAfter(stored.post - 1);
  return found?.seq === stored.post && found.storedAt === stored.postAt;
}

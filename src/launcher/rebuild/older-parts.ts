/**
 * Finds the parts of a store that are whole, but older than the bucket `lanes`. A file copy of a running workspace can leave
 * those, and so can a power cut under relaxed durability. Changes nothing, and holds while the mesh is in use: a row is
 * always read before the part that it refers to.
 */
import { z } from 'zod';
import type { LaneMark, StreamEnds } from '../../domain/wire/rows.ts';
import { FANOUT_CONSUMER, streams } from '../../domain/wire/subjects.ts';
import { type MemberRows, must, type Store } from './store.ts';

const deliveredSchema = z.object({ delivered: z.object({ consumer_seq: z.number(), stream_seq: z.number() }) });

/** The names of the two parts, in messages and in the record of a rebuild. */
export const dlvEndPart = (space: string): string => `the end of stream ${streams(space).dlv}`;
export const writerPart = (space: string): string => `consumer ${FANOUT_CONSUMER} on ${streams(space).chat}`;

/** @param lost The parts that have to be rebuilt anyway. */
export async function olderParts(store: Store, { marks }: MemberRows, lost: readonly string[]): Promise<string[]> {
  if (store.isOnCluster) return [];
  const { dlv, inbox } = streams(store.space);
  const found: string[] = [];
  const lacksCopies = await testForLostCopies(store);
  if (!lost.includes(`stream ${dlv}`) && marks.some(({ mark }) => lacksCopies(mark)))
    found.push(dlvEndPart(store.space));
  // A reset writer that is left alone fans the history out again. That repeats finished posts, but it also restores every
  // entry that INBOX has lost.
  if (!lost.includes(`stream ${inbox}`) && (await isWriterReset(store)) && (await isFloorProven(store, marks)))
    found.push(writerPart(store.space));
  return found;
}

/** Returns a test of whether DLV ends before the last copy that a mark names. */
export async function testForLostCopies(store: Store): Promise<(mark?: LaneMark) => boolean> {
  const { last_seq } = await store.state(streams(store.space).dlv);
  return (mark) => (mark?.copy ?? 0) > last_seq;
}

/**
 * Whether the writer's consumer has lost its state: it has delivered nothing, and its next post is at or below the stored
 * floor. A consumer that only lags does not count, since every crash can leave one.
 */
export async function isWriterReset(store: Store): Promise<boolean> {
  if (store.isOnCluster) return false;
  const { chat } = streams(store.space);
  const stored = await store.rows.floor();
  const info = await store.daemon.api(`CONSUMER.INFO.${chat}.${FANOUT_CONSUMER}`, {}, deliveredSchema);
  // The check of the layout reports a missing bucket or consumer.
  if (stored.kind !== 'read' || info.kind === 'refused') return false;
  const { consumer_seq, stream_seq } = must(info, 'reply').value.delivered;
  const floor = stored.row?.floor ?? 0;
  if (consumer_seq > 0 || stream_seq >= floor) return false;
  const next = await store.postAfter(stream_seq);
  return next !== undefined && next.seq <= floor;
}

/** Whether CHAT and INBOX still reach as far as when the floor was stored. Otherwise, resuming there could skip posts. */
async function isFloorProven(store: Store, marks: MemberRows['marks']): Promise<boolean> {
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

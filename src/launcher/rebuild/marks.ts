/**
 * Writes the members' marks in a rebuild or a restore (`domain/wire/rows.ts`). A refill of INBOX gives a member every post
 * above its mark's `post`. So a `post` that is too high loses pending posts, and one that is too low repeats finished ones.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import { readEnvelope } from '../../domain/wire/copy.ts';
import { isOfChat, readEntry } from '../../domain/wire/entry.ts';
import type { LaneMark } from '../../domain/wire/rows.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { grantedMembers } from './agents.ts';
import { must, type Store } from './store.ts';

/** One unreadable message must not keep a rebuild or a restore from ending. */
const READABLE = { endsAtDamage: true };

/** An entry or a copy: its member's key, the entry's sequence in INBOX, and the post's in CHAT. */
interface Pending {
  readonly key: string;
  readonly entrySeq: number;
  readonly post: number;
}

/** Has the reader hand off every entry that has no copy. Below a mark, such an entry would count as confirmed. */
export async function resetMarks(store: Store, post: 'keep' | 'forget'): Promise<void> {
  for (const { member, mark } of await store.marks())
    await writeMark(store, member, post === 'keep' ? { post: mark.post } : {});
}

/**
 * Prepares the refill of a damaged INBOX when copies or marks are lost too. Nothing says any more what a member has finished,
 * so the posts before its oldest entry or copy count as finished.
 */
export async function lowerMarks(store: Store): Promise<void> {
  const floor = await fannedOutTo(store);
  const finishedTo = new Map<string, number>();
  for (const source of [entriesOf, copiesOf]) {
    for await (const { key, post } of source(store))
      finishedTo.set(key, Math.min(finishedTo.get(key) ?? floor, post - 1));
  }
  for (const [key, { member, mark }] of await membersOf(store))
    await writeMark(store, member, { post: Math.min(mark?.post ?? floor, finishedTo.get(key) ?? floor) });
}

/**
 * Derives every member's mark from an INBOX that has all pending posts. `post` is set just below the oldest one without a copy.
 * @param isRefilled Does not lower the field `post` if it is at or below the writer's floor, so that a repeated refill adds no finished posts.
 * @param only Maps a member's key to its new `handedTo`. The marks of other members stay unchanged.
 */
export async function restoreMarks(
  store: Store,
  { isRefilled = false, only }: { isRefilled?: boolean; only?: ReadonlyMap<string, number> } = {},
): Promise<void> {
  const floor = await fannedOutTo(store);
  const copied = new Set<string>();
  for await (const { key, entrySeq, post } of copiesOf(store)) copied.add(`${key} ${entrySeq} ${post}`);
  const waiting = new Map<string, { after: number; lastEntry: number }>();
  for await (const { key, entrySeq, post } of entriesOf(store)) {
    if (copied.has(`${key} ${entrySeq} ${post}`) || entrySeq <= (only?.get(key) ?? 0)) continue;
    waiting.set(key, { after: Math.min(waiting.get(key)?.after ?? floor, post - 1), lastEntry: entrySeq });
  }
  for (const [key, { member, mark }] of await membersOf(store)) {
    if (only !== undefined && !only.has(key)) continue;
    const { after = floor, lastEntry } = waiting.get(key) ?? {};
    const old = mark?.post ?? 0;
    await writeMark(store, member, {
      handedTo: only?.get(key) ?? 0,
      post: isRefilled && old <= floor ? Math.max(old, after) : after,
      ...(lastEntry !== undefined && { rebuilt: { lastEntry, post: floor } }),
    });
  }
}

async function writeMark(store: Store, member: Member, fields: Partial<LaneMark>): Promise<void> {
  must(await store.rows.writeMark({ member, mark: { handedTo: 0, ...fields } }), 'stored');
}

/** The writer has stored the entries of all posts up to this sequence. */
export async function fannedOutTo(store: Store): Promise<number> {
  const { floor, position, unsettled } = must(await store.posts.consumerInfo(), 'info');
  const { last_seq } = await store.state(streams(store.space).chat);
  // A new consumer may report a floor of 0. If it has no unacknowledged posts, its position is the true floor.
  return Math.min(unsettled === 0 ? position : floor, last_seq);
}

/** The members that have a grant or a mark, by key. */
async function membersOf(store: Store): Promise<Map<string, { member: Member; mark?: LaneMark }>> {
  const granted = (await grantedMembers(store)).map((member) => ({ member }));
  return new Map([...granted, ...(await store.marks())].map((each) => [memberKey(each.member), each]));
}

async function* entriesOf(store: Store): AsyncGenerator<Pending> {
  for await (const { seq, subject, header, data } of store.messages(streams(store.space).inbox, READABLE)) {
    const read = readEntry(store.space, subject, header, data);
    if (read.kind === 'entry' && isOfChat(read.entry))
      yield { key: memberKey(read.member), entrySeq: seq, post: read.entry.seq };
  }
}

async function* copiesOf(store: Store): AsyncGenerator<Pending> {
  for await (const { subject, header, data } of store.messages(streams(store.space).dlv, READABLE)) {
    const read = readEnvelope(store.space, subject, header, data);
    if (read.kind === 'copy' && isOfChat(read.envelope))
      yield { key: memberKey(read.member), entrySeq: read.entrySeq, post: read.envelope.seq };
  }
}

/**
 * Counts a member's pending posts in a deep backlog (`deep-backlog.ts`). A purge there may change the member's number of
 * entries by thousands at any moment, so a count begins behind the entries that wait for it. They are read only
 * to find their end, while the member's state is unknown.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import type { Entries, HeldEntry } from '../ports.ts';
import { allAnswered, answered } from '../silence.ts';
import type { OwedPorts } from './owed-ports.ts';
import { stillPending } from './still-pending.ts';

type Pages = Pick<Entries, 'page'>;
type Outline = Pick<HeldEntry, 'seq' | 'storedAt' | 'entry'>;

/**
 * The sequence of the last confirmed entry before the member's first pending one, for a member whose state the reader has
 * not recovered yet, as after a restart. 0 if there is none, or if the state is known.
 */
export async function waitingToInStore(ports: OwedPorts, member: Member): Promise<number> {
  const { entries, copies, rows, members } = ports;
  const { isKnown, isInDeepBacklog } = members.of(memberKey(member));
  if (isKnown || !isInDeepBacklog) return 0;
  const oldest = { member, after: 0, limit: 1 };
  const [first, copied] = await allAnswered([entries.page(oldest), copies.page(oldest)]);
  const firstCopied = copied.copies[0]?.entrySeq ?? Number.POSITIVE_INFINITY;
  // Most such members are only away.
  if ((first.entries[0]?.seq ?? firstCopied) >= firstCopied) return 0;
  const { handedTo, withheld = [] } = answered(await rows.mark({ member })).mark;
  const end = Math.min(firstCopied, handedTo + 1, ...withheld.map(([, from]) => from));
  const front = await entriesBelow(ports, member, end);
  if (front.length === 0) return 0;
  const pending = await stillPending(ports, member, front);
  const firstPending = front.find(({ seq }) => pending.has(seq))?.seq ?? end;
  return front.findLast(({ seq }) => seq < firstPending)?.seq ?? 0;
}

/** The sequences of all the member's entries that are confirmed, by its mark and its copies in the store. */
export async function confirmedInStore(ports: OwedPorts, member: Member, after = 0): Promise<number[]> {
  const { handedTo } = answered(await ports.rows.mark({ member })).mark;
  const handed = await entriesBelow(ports, member, handedTo + 1, after);
  if (handed.length === 0) return [];
  const pending = await stillPending(ports, member, handed);
  return handed.flatMap(({ seq }) => (pending.has(seq) ? [] : seq));
}

/** The settled entries above a sequence, as they were last known. A removal may have taken some, so see `countBeside`. */
export async function settledAbove(ports: OwedPorts, member: Member, after: number): Promise<number[]> {
  const state = ports.members.find(memberKey(member));
  const known = state?.lastSettled.all.filter((seq) => seq > after) ?? [];
  // The state does not hear the confirmation of a copy that a review has begun to take back.
  return state?.isReviewDue ? known.concat(await confirmedInStore(ports, member, after)) : known;
}

/** The member's entries below a sequence, without their posts. */
async function entriesBelow({ entries, window }: OwedPorts, member: Member, end: number, from = 0): Promise<Outline[]> {
  const below: Outline[] = [];
  for (let after = from; after + 1 < end; ) {
    const page = answered(await entries.page({ member, after, limit: window }));
    for (const { seq, storedAt, entry } of page.entries) if (seq < end) below.push({ seq, storedAt, entry });
    if (!page.more) break;
    after = page.entries.at(-1)?.seq ?? end;
  }
  return below;
}

/** How many pending entries the member has above the sequence `after`, and the oldest of them. */
export async function pendingBehind(
  ports: OwedPorts,
  member: Member,
  after: number,
): Promise<{ count: number; oldest: HeldEntry | undefined }> {
  const settled = new Set(await settledAbove(ports, member, after));
  const [page, later] = await countBeside(ports, member, [...settled], async () => {
    const read = answered(await ports.entries.page({ member, after, limit: settled.size + 1 }));
    return { ...read, seenTo: read.more ? (read.entries.at(-1)?.seq ?? after) : Number.POSITIVE_INFINITY };
  });
  const pending = page.entries.filter(({ seq }) => !settled.has(seq));
  // Large entries may fill the page before it reaches a pending one.
  const oldest = pending[0] ?? (page.more ? page.entries.at(-1) : undefined);
  return { count: pending.length + Math.max(0, (page.left ?? 0) - later.length), oldest };
}

/**
 * Returns a count of entries, and the settled ones above its `seenTo` that it includes. Those are read afterwards. If one is
 * gone by then, nobody can tell whether it was counted, so the count is repeated without it.
 */
export async function countBeside<Count extends { readonly seenTo: number }>(
  ports: OwedPorts,
  member: Member,
  settled: readonly number[],
  count: () => Promise<Count>,
): Promise<[Count, HeldEntry[]]> {
  const counted = await count();
  const unseen = new Set(settled.filter((seq) => seq > counted.seenTo));
  const found: HeldEntry[] = [];
  for (let left = [...unseen].sort((a, b) => a - b); left.length > 0; ) {
    const read = answered(await ports.entries.at({ member, seqs: left }));
    if (read.kind !== 'read') return [counted, []];
    found.push(...read.entries.filter(({ seq }) => unseen.has(seq)));
    left = left.filter((seq) => seq > read.readTo);
  }
  const there = found.map(({ seq }) => seq);
  return found.length === unseen.size ? [counted, found] : countBeside(ports, member, there, count);
}

/** For each of these channels, how many entries the member has above the sequence `after`. */
export async function countBehind(
  entries: Pages,
  { member, channels, after }: { member: Member; channels: Iterable<string>; after: number },
): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  for (const channel of channels) {
    const page = answered(await entries.page({ member, channel, after, limit: 1 }));
    counts.set(channel, page.entries.length + (page.left ?? 0));
  }
  return counts;
}

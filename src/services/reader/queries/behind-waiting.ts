/**
 * Counts a member's pending posts in a deep backlog (`deep-backlog.ts`). A purge there may change the member's number of
 * entries by thousands at any moment, so a count begins behind the entries that wait for it. They are read only
 * to find their end, while the member's state is unknown.
 */
import { type Member, memberKey } from '../../../domain/names.ts';
import type { Entries, HeldEntry } from '../../ports.ts';
import { allAnswered, answered } from '../../silence.ts';
import type { MemberState } from '../members/member-state.ts';
import type { OwedPorts } from './owed-ports.ts';
import { stillPending } from './peek.ts';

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
export async function confirmedInStore(ports: OwedPorts, member: Member): Promise<number[]> {
  const { handedTo } = answered(await ports.rows.mark({ member })).mark;
  const handed = await entriesBelow(ports, member, handedTo + 1);
  if (handed.length === 0) return [];
  const pending = await stillPending(ports, member, handed);
  return handed.flatMap(({ seq }) => (pending.has(seq) ? [] : seq));
}

/** The member's entries below a sequence, without their posts. */
async function entriesBelow({ entries, window }: OwedPorts, member: Member, end: number): Promise<Outline[]> {
  const below: Outline[] = [];
  for (let after = 0; after + 1 < end; ) {
    const page = answered(await entries.page({ member, after, limit: window }));
    for (const { seq, storedAt, entry } of page.entries) if (seq < end) below.push({ seq, storedAt, entry });
    if (!page.more) break;
    after = page.entries.at(-1)?.seq ?? end;
  }
  return below;
}

export async function pendingBehindWaiting(
  entries: Pages,
  { member, settled }: { member: Member; settled: Pick<MemberState['settled'], 'waitingTo' | 'all'> },
): Promise<{ count: number; oldest: HeldEntry | undefined }> {
  const after = settled.waitingTo;
  const confirmed = new Set(settled.all.filter((seq) => seq > after));
  const page = answered(await entries.page({ member, after, limit: confirmed.size + 1 }));
  const pending = page.entries.filter(({ seq }) => !confirmed.has(seq));
  const last = page.more ? page.entries.at(-1) : undefined;
  const later = [...confirmed].filter((seq) => last !== undefined && seq > last.seq);
  // Large entries may fill the page before it reaches a pending one.
  return { count: pending.length + Math.max(0, (page.left ?? 0) - later.length), oldest: pending[0] ?? last };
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

/**
 * Counts a member's pending posts in a deep backlog (`deep-backlog.ts`). A purge there may change the member's number of
 * entries by thousands at any moment, so a count begins behind the entries that wait for it, and reads none of them.
 */
import type { Entries, HeldEntry } from '../../ports.ts';
import { answered } from '../../silence.ts';
import type { MemberState } from '../members/member-state.ts';

type Pages = Pick<Entries, 'page'>;

export async function pendingBehindWaiting(
  entries: Pages,
  { member, settled }: MemberState,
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
  { member, channels, after }: { member: MemberState['member']; channels: Iterable<string>; after: number },
): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  for (const channel of channels) {
    const page = answered(await entries.page({ member, channel, after, limit: 1 }));
    counts.set(channel, page.entries.length + (page.left ?? 0));
  }
  return counts;
}

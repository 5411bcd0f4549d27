/**
 * Pages and counts of INBOX, corrected for the entries that are confirmed but not yet removed. In a deep backlog
 * (`removal/schedule.ts`) a purge may take thousands of those at any moment, so reads begin behind the entries that wait for it.
 */
import { type Member, memberKey } from '../../domain/names.ts';
import type { Entries, HeldEntry, InboxSeq } from '../ports.ts';
import type { Members } from '../reader/members/members.ts';
import { allAnswered, answered } from '../silence.ts';
import type { OwedCounts } from '../writer/owed.ts';
import { type OwedPorts, type Placed, placeOf, stillPending } from './still-pending.ts';

/** A member's entries that are still in INBOX, but not pending: all up to the sequence `upTo`, and `seqs`. */
type Confirmed = { readonly upTo: InboxSeq; readonly seqs: readonly InboxSeq[] };

type Included = Partial<Placed> & { readonly at: InboxSeq };

/** `read`: all entries of the page, with the confirmed ones. `left`: how many follow, confirmed or not. */
type PendingPage = { entries: HeldEntry[]; read: HeldEntry[]; more: boolean; left: number };

/** What the reader's memory says. */
function confirmedOf({ members }: OwedPorts, key: string): Confirmed {
  const state = members.known(key);
  return { upTo: state?.settled.waitingTo ?? 0, seqs: state?.collected ?? [] };
}

/** The same, also while the member's state is recovered or reviewed. A removal may have taken some of the `seqs` already. */
export async function readConfirmed(ports: OwedPorts, member: Member): Promise<Confirmed> {
  const waiting = await waitingInStore(ports, member);
  const upTo = waiting.at(-1) ?? confirmedOf(ports, memberKey(member)).upTo;
  const state = ports.members.find(memberKey(member));
  const seqs = waiting.concat(state?.lastSettled.all ?? []);
  // The state does not hear the confirmation of a copy that a review has begun to take back.
  return { upTo, seqs: state?.isReviewDue ? seqs.concat(await confirmedInStore(ports, member, upTo)) : seqs };
}

/** How many of these members' `stored` entries are pending, without a read. */
export const estimatePending = (ports: OwedPorts, keys: readonly string[], stored: number): number =>
  keys.reduce((left, key) => Math.max(0, left - confirmedOf(ports, key).seqs.length), stored);

export function withoutConfirmed<T extends Placed>(ports: OwedPorts, key: string, entries: readonly T[]): T[] {
  const confirmed = new Set(confirmedOf(ports, key).seqs);
  return entries.filter(({ at }) => !confirmed.has(at));
}

/** The member's next `limit` pending entries or more, unless large ones fill the page before. */
export async function pendingPage(
  ports: OwedPorts,
  of: Parameters<Entries['page']>[0],
  confirmed: Confirmed = confirmedOf(ports, memberKey(of.member)),
): Promise<PendingPage> {
  const after = Math.max(of.after, confirmed.upTo);
  const above = new Set(confirmed.seqs.filter((seq) => seq > after));
  const page = answered(await ports.entries.page({ ...of, after, limit: of.limit + above.size }));
  const entries = page.entries.filter(({ seq }) => !above.has(seq));
  return { entries, read: page.entries, more: page.more, left: page.left ?? 0 };
}

/**
 * How many of a member's entries above `after` are pending. If the `oldest` is not on the first page, a confirmed one stands in.
 * @param stored The leader's recent count of all its entries. A page that disagrees may come from a replica that is behind.
 */
export async function countPending(
  ports: OwedPorts,
  member: Member,
  after: InboxSeq,
  stored?: number,
): Promise<{ count: number; oldest: HeldEntry | undefined }> {
  const confirmed = await readConfirmed(ports, member);
  const [{ page, last }, later] = await countBeside(ports, member, confirmed.seqs, async () => {
    const page = await pendingPage(ports, { member, after, limit: 1 }, confirmed);
    const last = page.more ? page.read.at(-1) : undefined;
    return { page, last, after: last?.seq ?? Number.POSITIVE_INFINITY, untouched: untouchedOf(ports, member) };
  });
  const [count, oldest] = [page.entries.length + Math.max(0, page.left - later.length), page.entries[0] ?? last];
  const agrees = stored === undefined || (count <= stored && stored <= count + confirmed.seqs.length);
  if (agrees || confirmed.upTo > 0) return { count, oldest };
  const [{ counts }, included] = await countBeside(ports, member, confirmed.seqs, async () => ({
    ...answered(await ports.entries.counts({ member })),
    after,
    untouched: untouchedOf(ports, member),
  }));
  return { count: (counts.get(memberKey(member)) ?? 0) - included.length, oldest };
}

/** How many pending entries the member has on each channel, from the subjects of INBOX. */
export async function countByChannel(ports: OwedPorts, member: Member): Promise<Map<string, number>> {
  const { upTo, seqs } = await readConfirmed(ports, member);
  const [{ counts }, included] = await countBeside(ports, member, seqs, async () => {
    const counts = new Map(answered(await ports.entries.counts({ member })).channels);
    // Counting behind the waiting entries takes a request for each channel, and senders choose how many channels there are.
    const after = counts.size > ports.window ? 0 : upTo;
    for (const channel of after > 0 ? counts.keys() : []) {
      const page = answered(await ports.entries.page({ member, channel, after, limit: 1 }));
      counts.set(channel, page.entries.length + (page.left ?? 0));
    }
    return { counts, after };
  });
  for (const { channel } of included) if (channel) counts.set(channel, (counts.get(channel) ?? 0) - 1);
  return counts;
}

/** The confirmed entries whose removal has not begun. */
function untouchedOf({ members }: OwedPorts, member: Member): Set<InboxSeq> {
  const state = members.known(memberKey(member));
  return new Set(state?.isReviewDue || state?.schedule.isRefused ? [] : state?.settled.seqs);
}

/**
 * Returns a count of the entries above its `after`, and the confirmed ones that it includes. Those are read afterwards,
 * unless it knows them as `untouched`. If one is gone by then, nobody can tell whether it was counted, so the count is repeated.
 */
async function countBeside<Count extends { after: InboxSeq; untouched?: Set<InboxSeq> }>(
  ports: OwedPorts,
  member: Member,
  confirmed: readonly InboxSeq[],
  count: () => Promise<Count>,
): Promise<[Count, Included[]]> {
  const counted = await count();
  const above = [...new Set(confirmed)].filter((seq) => seq > counted.after);
  const found: Included[] = above.flatMap((at) => (counted.untouched?.has(at) ? { at } : []));
  const seqs = new Set(above.filter((at) => !counted.untouched?.has(at)));
  for (let left = [...seqs].sort((a, b) => a - b); left.length > 0;) {
    const read = answered(await ports.entries.at({ member, seqs: left }));
    if (read.kind !== 'read') return [counted, found];
    found.push(...read.entries.filter(({ seq }) => seqs.has(seq)).map(placeOf));
    left = left.filter((seq) => seq > read.readTo);
  }
  const there = found.map(({ at }) => at);
  return found.length === above.length ? [counted, found] : countBeside(ports, member, there, count);
}

/** How many confirmed entries all members have, and a sequence of INBOX up to which none has a pending one. */
export function settledOfAll({ members, owed }: { members: Members; owed: OwedCounts }): {
  count: number;
  upTo: number;
} {
  const count = members.settledCount;
  if (count === 0) return { count, upTo: 0 };
  const keys = new Set([...owed.members, ...members.states.map(({ key }) => key)]);
  const ends = [...keys].flatMap((key) => {
    const state = members.known(key);
    if (state === undefined) return 0;
    return state.copies.size > 0 || owed.of(key) > state.settled.count ? state.settledTo : [];
  });
  return { count, upTo: ends.reduce((least, end) => Math.min(least, end), ends[0] ?? 0) };
}

/**
 * The sequences of the confirmed entries before the member's first pending one, for a member whose state the reader has
 * not recovered yet, as after a restart. None if the state is known.
 */
async function waitingInStore(ports: OwedPorts, member: Member): Promise<InboxSeq[]> {
  const { entries, copies, rows, members } = ports;
  const { isKnown, isInDeepBacklog } = members.of(memberKey(member));
  if (isKnown || !isInDeepBacklog) return [];
  const oldest = { member, after: 0, limit: 1 };
  const [first, copied] = await allAnswered([entries.page(oldest), copies.page(oldest)]);
  const firstCopied = copied.copies[0]?.entrySeq ?? Number.POSITIVE_INFINITY;
  // Most such members are only away.
  if ((first.entries[0]?.seq ?? firstCopied) >= firstCopied) return [];
  const { handedTo, withheld = [] } = answered(await rows.mark({ member })).mark;
  const end = Math.min(firstCopied, handedTo + 1, ...withheld.map(([, from]) => from));
  const front = await entriesBelow(ports, member, end);
  const pending = await stillPending(ports, member, front);
  const firstPending = front.find(({ at }) => pending.has(at))?.at ?? end;
  return front.flatMap(({ at }) => (at < firstPending ? at : []));
}

/** The sequences of all the member's entries that are confirmed, by its mark and its copies in the store. */
export async function confirmedInStore(ports: OwedPorts, member: Member, after = 0): Promise<number[]> {
  const { handedTo } = answered(await ports.rows.mark({ member })).mark;
  const handed = await entriesBelow(ports, member, handedTo + 1, after);
  const pending = await stillPending(ports, member, handed);
  return handed.flatMap(({ at }) => (pending.has(at) ? [] : at));
}

/** The member's entries below a sequence, without their posts. */
async function entriesBelow({ entries, window }: OwedPorts, member: Member, end: number, from = 0): Promise<Placed[]> {
  const below: Placed[] = [];
  for (let after = from; after + 1 < end;) {
    const page = answered(await entries.page({ member, after, limit: window }));
    for (const held of page.entries) if (held.seq < end) below.push(placeOf(held));
    if (!page.more) break;
    after = page.entries.at(-1)?.seq ?? end;
  }
  return below;
}

/** What the reader's memory says of a member's entries that are confirmed, but not yet removed. */
import { type Member, memberKey } from '../../domain/names.ts';
import type { Members } from '../reader/members/members.ts';
import type { OwedCounts } from '../writer/owed.ts';
import type { OwedPorts } from './owed-ports.ts';

type Ports = Pick<OwedPorts, 'members'>;

/** Entries that are no longer pending, but still in the store. */
export const collectedOf = ({ members }: Ports, key: string): ReadonlySet<number> =>
  new Set(members.known(key)?.collected);

/** The member has no pending entry up to this sequence, and those that it has there wait for a purge. 0 if none waits. */
export const waitingToOf = ({ members }: Ports, member: Member): number =>
  members.known(memberKey(member))?.settled.waitingTo ?? 0;

/** How many such entries all members have, and a sequence of INBOX up to which none has a pending one. */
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

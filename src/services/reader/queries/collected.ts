/** What the reader's memory says of a member's entries that are confirmed, but not yet removed. */
import { type Member, memberKey } from '../../../domain/names.ts';
import type { OwedPorts } from './owed-ports.ts';

type Ports = Pick<OwedPorts, 'members'>;

/** Entries that are no longer pending, but still in the store. */
export const collectedOf = ({ members }: Ports, key: string): ReadonlySet<number> =>
  new Set(members.known(key)?.collected);

/** The member has no pending entry up to this sequence, and those that it has there wait for a purge. 0 if none waits. */
export const waitingToOf = ({ members }: Ports, member: Member): number =>
  members.known(memberKey(member))?.settled.waitingTo ?? 0;

/** Confirms a post that its member has had without a pull. A pull would take the earlier posts too. */
import { type Member, memberKey } from '../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import { type OwedPorts, owedTo } from './owed-answers.ts';
import type { ParkingPorts } from './parking.ts';

export interface ConfirmPorts extends OwedPorts, Pick<ParkingPorts, 'parkedCopies'> {
  /** Whether the writer has stored the entries of this post. */
  isRouted(seq: number): boolean;
}

export async function confirmPost(
  ports: ConfirmPorts,
  member: Member,
  { seq }: ArgsOf<'confirmPost'>,
): Promise<DataOf<'confirmPost'> | 'silent'> {
  if (!ports.isRouted(seq)) return { again: true };
  // The counts first: if no entry waited for its copy then, the list is final.
  const owed = await owedTo(ports, member);
  const held = await ports.copies.held({ member });
  if (owed === 'silent' || held.kind === 'silent') return 'silent';
  const own = held.copies.filter(({ post }) => post === seq);
  for (const copy of own) {
    if ((await ports.parkedCopies.remove({ member, seq: copy.seq })).kind !== 'removed') return 'silent';
  }
  const isFull = owed.handedOff >= ports.window || ports.members.known(memberKey(member))?.isHeldBack === true;
  return { again: own.length === 0 && owed.pending > owed.handedOff && !isFull };
}

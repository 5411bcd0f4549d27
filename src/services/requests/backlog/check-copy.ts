/** Tells a member whether a post that it works on is still its own. If its grant or membership cannot be read, it is. */
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { knownCopies } from '../../pending/known-copies.ts';
import { pageOf, readAt } from '../../pending/read-at.ts';
import type { HeldCopy } from '../../ports.ts';
import { Access, postRefOf } from '../../reader/access/access.ts';
import { answered } from '../../silence.ts';
import type { PeriodParts } from '../period-parts.ts';

export async function checkCopy(
  ports: PeriodParts,
  member: Member,
  copy: ArgsOf<'checkCopy'>,
): Promise<DataOf<'checkCopy'>> {
  const checked = await checkCopies(ports, member, { copies: [copy] });
  return { pending: checked.pending[0] === true };
}

export async function checkCopies(
  ports: PeriodParts,
  member: Member,
  { copies }: ArgsOf<'checkCopies'>,
): Promise<DataOf<'checkCopies'>> {
  const found = await findCopies(ports, member, copies);
  return { pending: found.pending };
}

/** A member can get a copy before its state has it, so only the store can say that a copy is missing. */
export async function findCopies(
  ports: PeriodParts,
  member: Member,
  copies: ArgsOf<'checkCopies'>['copies'],
): Promise<{ pending: boolean[]; held: HeldCopy[] }> {
  const known = await knownCopies(ports, member);
  const there = new Map<number, HeldCopy>(known === 'unknown' ? [] : known.map((copy) => [copy.seq, copy]));
  const missing = (): number[] => copies.flatMap(({ copySeq }) => (there.has(copySeq) ? [] : copySeq));
  await readAt(
    missing(),
    async (range) => pageOf(answered(await ports.copies.page({ member, ...range })).copies),
    (copy) => there.set(copy.seq, copy),
  );
  // If the store has more copies than the state, a missing one may be there but damaged.
  const held = known === 'unknown' && missing().length > 0 ? answered(await ports.copies.held({ member })) : undefined;
  const asked = copies.flatMap(({ copySeq }) => there.get(copySeq) ?? []);
  const access = answered(await Access.read(ports.rows, member, asked.map(postRefOf)));
  const pending = copies.map(({ copySeq, seq }) => {
    const copy = there.get(copySeq);
    if (copy === undefined) return held?.damaged === true;
    return copy.postSeq === seq && !access.mustTakeBack(postRefOf(copy));
  });
  return { pending, held: asked };
}

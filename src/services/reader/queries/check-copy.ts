/** Tells a member whether a post that it works on is still its own. If its grant or membership cannot be read, it is. */
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { HeldCopy, Rows } from '../../ports.ts';
import { Access, postRefOf } from '../access/access.ts';
import { type CopiesPorts, knownCopies } from './known-copies.ts';
import { pageOf, readAt } from './read-at.ts';

type Ports = CopiesPorts & { readonly rows: Rows };

export async function checkCopy(
  ports: Ports,
  member: Member,
  copy: ArgsOf<'checkCopy'>,
): Promise<DataOf<'checkCopy'> | 'silent'> {
  const checked = await checkCopies(ports, member, { copies: [copy] });
  return checked === 'silent' ? checked : { pending: checked.pending[0] === true };
}

export async function checkCopies(
  ports: Ports,
  member: Member,
  { copies }: ArgsOf<'checkCopies'>,
): Promise<DataOf<'checkCopies'> | 'silent'> {
  const found = await findCopies(ports, member, copies);
  return found === 'silent' ? found : { pending: found.pending };
}

/** A member can get a copy before its state has it, so only the store can say that a copy is missing. */
export async function findCopies(
  ports: Ports,
  member: Member,
  copies: ArgsOf<'checkCopies'>['copies'],
): Promise<{ pending: boolean[]; held: HeldCopy[] } | 'silent'> {
  const known = await knownCopies(ports, member);
  if (known === 'silent') return known;
  const there = new Map<number, HeldCopy>(known === 'unknown' ? [] : known.map((copy) => [copy.seq, copy]));
  const missing = (): number[] => copies.flatMap(({ copySeq }) => (there.has(copySeq) ? [] : copySeq));
  const read = await readAt(
    missing(),
    async (range) => {
      const page = await ports.copies.page({ member, ...range });
      return page.kind === 'silent' ? 'silent' : pageOf(page.copies);
    },
    (copy) => there.set(copy.seq, copy),
  );
  if (read === 'silent') return read;
  // If the store has more copies than the state, a missing one may be there but damaged.
  const held = known === 'unknown' && missing().length > 0 ? await ports.copies.held({ member }) : undefined;
  if (held?.kind === 'silent') return 'silent';
  const asked = copies.flatMap(({ copySeq }) => there.get(copySeq) ?? []);
  const access = await Access.read(ports.rows, member, asked.map(postRefOf));
  if (access === 'silent') return 'silent';
  const pending = copies.map(({ copySeq, seq }) => {
    const copy = there.get(copySeq);
    if (copy === undefined) return held?.damaged === true;
    return copy.post === seq && !access.mustTakeBack(postRefOf(copy));
  });
  return { pending, held: asked };
}

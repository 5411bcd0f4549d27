/** Tells a member whether a post that it works on is still its own. If its grant or membership cannot be read, it is. */
import type { Member } from '../../domain/names.ts';
import { readEnvelope } from '../../domain/wire/copy.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import type { Copies } from '../ports.ts';
import { loadAuthorizer, postRefOf } from './authorize.ts';
import type { ParkingPorts } from './parking.ts';

export async function checkCopy(
  { parked, rows, space }: ParkingPorts,
  member: Member,
  { copySeq, seq }: ArgsOf<'checkCopy'>,
): Promise<DataOf<'checkCopy'> | 'silent'> {
  const found = await parked.copy({ member, seq: copySeq });
  if (found.kind === 'silent') return 'silent';
  const read = found.copy && readEnvelope(space, found.copy.subject, found.copy.header, found.copy.data);
  if (read?.kind !== 'copy' || read.envelope.seq !== seq) return { pending: false };
  const authorizer = await loadAuthorizer(rows, member, [read.envelope]);
  if (authorizer.kind === 'silent') return 'silent';
  return { pending: !['refuse', 'retired'].includes(authorizer.disposition(read.envelope).kind) };
}

/** Reads all copies of the member at once. While some are damaged, a missing one may still be there. */
export async function checkCopies(
  ports: Pick<ParkingPorts, 'rows'> & { copies: Copies },
  member: Member,
  { copies }: ArgsOf<'checkCopies'>,
): Promise<DataOf<'checkCopies'> | 'silent'> {
  const held = await ports.copies.held({ member });
  if (held.kind === 'silent') return 'silent';
  const authorizer = await loadAuthorizer(ports.rows, member, held.copies.map(postRefOf));
  if (authorizer.kind === 'silent') return 'silent';
  const bySeq = new Map(held.copies.map((copy) => [copy.seq, copy]));
  const pending = copies.map(({ copySeq, seq }) => {
    const copy = bySeq.get(copySeq);
    if (copy === undefined) return held.damaged === true;
    return copy.post === seq && !['refuse', 'retired'].includes(authorizer.disposition(postRefOf(copy)).kind);
  });
  return { pending };
}

/** Tells a member whether a post that it works on is still its own. Unknown rows withdraw nothing. */
import type { Member } from '../../domain/names.ts';
import { readEnvelope } from '../../domain/wire/copy.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import { loadAuthorizer } from './authorize.ts';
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

/**
 * Handles parked orphans: child jobs whose parent has ended. The answer to `listParked` marks them as orphans, and retrying one
 * drops it instead of making it pending again.
 */
import { linkOf } from '../../../domain/client/child.ts';
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import type { Answer } from '../../reader/access/released.ts';
import { shortId } from '../../short-id.ts';
import type { RequestPorts } from '../operation.ts';
import { areOrphans } from './orphans.ts';
import { listParked } from './parking.ts';
import { parkedJob } from './silent-children.ts';

export async function listWithOrphans(
  ports: RequestPorts,
  member: Member,
  args: ArgsOf<'listParked'>,
): Promise<Answer<'listParked'>> {
  const page = await listParked(ports, member, args);
  const children = page.items.filter(({ msg }) => msg !== undefined && linkOf(msg) !== undefined);
  const jobs = children.map(({ channel, seq, msg }) => ({ member, channel, seq, id: shortId(msg?.id ?? '') }));
  const orphans = await areOrphans(ports, jobs);
  const marked = new Set(children.filter((_, position) => orphans[position]));
  return { ...page, items: page.items.map((item) => (marked.has(item) ? { ...item, orphan: true } : item)) };
}

export async function isParkedOrphan(ports: RequestPorts, member: Member, key: number): Promise<boolean> {
  const job = await parkedJob(ports, member, key);
  return job?.parent !== undefined && (await areOrphans(ports, [{ ...job, member }])).includes(true);
}

/**
 * Answers `checkChildren`: says whether the child jobs that the caller has received are still wanted. A child is wanted if the
 * caller's copy of it is still stored, and its parent and all further ancestors are pending or parked.
 */
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { findCopies } from '../../reader/queries/check-copy.ts';
import type { Aside } from '../rails/read-turns.ts';
import { checkJobs } from './orphans.ts';

type Ports = Parameters<typeof findCopies>[0] & Parameters<typeof checkJobs>[0];

export async function checkChildren(
  ports: Ports,
  member: Member,
  { children }: ArgsOf<'checkChildren'>,
  aside: Aside,
): Promise<DataOf<'checkChildren'>> {
  const copies = await findCopies(ports, member, children);
  const jobs = children.filter((_, at) => copies.pending[at]);
  const checked = await checkJobs(ports, member, { jobs }, aside, ports.record.ofCopies(member, copies.held));
  const standings = new Map(jobs.map((job, at) => [job, checked.standings[at] ?? 'unknown']));
  return { standings: children.map((child) => standings.get(child) ?? 'unwanted') };
}

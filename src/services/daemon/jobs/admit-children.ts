/** Tells a run what is known of the children that it is about to ask, and keeps a place for the new ones. */

import type { Member } from '../../../domain/names.ts';
import { type ChildId, childId, readChildId } from '../../../domain/wire/link.ts';
import type { Admission, ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { ChildIndex } from '../../children/child-index.ts';
import { childRow } from '../../children/keep.ts';
import { unstored } from '../../reader/parking/parking.ts';
import { type ListingPorts, readListed } from '../../reader/queries/listed-posts.ts';
import type { Aside } from '../rails/read-turns.ts';
import { briefly } from '../rails/short-waits.ts';
import type { ChildSweep } from './child-sweep.ts';
import { checkJobs, type OrphanPorts } from './orphans.ts';
import type { StatePorts } from './post-states.ts';

export interface AdmissionPorts extends OrphanPorts, Pick<StatePorts, 'cancelled'> {
  readonly children: ChildIndex;
  readonly sweep: ChildSweep;
}

type Wanted = ArgsOf<'admitChildren'>['children'][number];

export async function admitChildren(
  ports: AdmissionPorts,
  member: Member,
  { children }: ArgsOf<'admitChildren'>,
  aside: Aside,
): Promise<DataOf<'admitChildren'>> {
  const jobs = children.map(({ parent }) => parent);
  // The agent's places may be taken by jobs that have ended.
  if (jobs.some((job) => ports.children.boundOf(member, job) === 'agent'))
    await aside(briefly(ports, ports.sweep.run()));
  const checked = await checkJobs(ports, member, { jobs }, aside);
  const admissions = children.map((child, position): Admission => {
    return checked.standings[position] === 'unwanted' ? { state: 'unwanted' } : admit(ports, member, child);
  });
  return { admissions };
}

function admit({ children, sweep, isRouted }: AdmissionPorts, member: Member, wanted: Wanted): Admission {
  const { parent, id, onlyKnown } = wanted;
  const known = children.latest(member, id);
  if (onlyKnown && (known === undefined || known.parent !== children.parent(member, parent))) return { state: 'none' };
  if (known !== undefined) return { state: 'known', number: known.number, seq: known.seq, to: known.to };
  const bound = children.boundOf(member, parent);
  if (bound !== undefined) return { state: 'full', bound };
  children.add(member, { parent, id });
  sweep.noteAdmitted();
  // A sequence that the writer has not reached is from a lost CHAT.
  return children.isComplete(parent) && isRouted(parent.seq) ? { state: 'new' } : { state: 'known', number: 1 };
}

/**
 * Has the next run of a parked job ask anew for the children whose lack of output has parked it. It can be repeated.
 * @throws Plane3Error `park.refused`.
 */
export async function replaceSilentChildren(
  ports: ListingPorts & Pick<AdmissionPorts, 'children'>,
  member: Member,
  key: number,
): Promise<void> {
  const page = await readListed(ports, { member, state: 'parked' }, { after: key - 1, limit: 1 });
  const parent = page.posts.find(({ at }) => at === key);
  if (parent === undefined) return;
  for (const silent of parent.silentChildren ?? []) {
    const { stem, number } = readChildId(silent.id) as ChildId;
    const id = childId({ stem, number: number + 1 });
    const child = ports.children.add(member, { parent, id });
    if (child === undefined) continue;
    const stored = await ports.entries.storeAll({ entries: [childRow(child.parent, { id })] });
    if (stored.kind !== 'stored' && stored.kind !== 'duplicate') throw unstored(stored);
  }
}

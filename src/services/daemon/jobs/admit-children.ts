/**
 * Answers `admitChildren`, which a running job sends before it asks child jobs. The answer says which of them were asked
 * before. New children are added to the index.
 */

import type { Member } from '../../../domain/names.ts';
import { type ChildId, type JobKey, readChildId } from '../../../domain/wire/link.ts';
import type { Admission, ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { ChildIndex } from '../../children/child-index.ts';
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

/** The answer if it is unknown whether a child was asked before. It makes the client search the history for that child. */
const MAY_BE_ASKED: Admission = { state: 'known', number: 1 };

export async function admitChildren(
  ports: AdmissionPorts,
  member: Member,
  { children }: ArgsOf<'admitChildren'>,
  aside: Aside,
): Promise<DataOf<'admitChildren'>> {
  const jobs = children.map(({ parent }) => parent);
  // Jobs that have ended may still count against the agent's limit of children, so sweep them first if the limit is reached.
  const index = ports.children;
  const meetsBound = (job: JobKey): boolean =>
    index.boundOf(member, job) === 'agent' && index.parent(member, job)?.unkept !== 'count';
  if (jobs.some(meetsBound)) await aside(briefly(ports, ports.sweep.run()));
  const checked = await checkJobs(ports, member, { jobs }, aside);
  const admissions = children.map((child, position): Admission => {
    return checked.standings[position] === 'unwanted' ? { state: 'unwanted' } : admit(ports, member, child);
  });
  return { admissions };
}

function admit({ children, sweep, isRouted }: AdmissionPorts, member: Member, wanted: Wanted): Admission {
  const { parent, id, onlyKnown } = wanted;
  const known = children.latest(member, id);
  const job = children.parent(member, parent);
  if (onlyKnown && known === undefined && job?.unkept === 'count') {
    const { stem, number } = readChildId(id) as ChildId;
    // A job that is a child itself may use its own id as the id of a step. That id does not refer to one of its children.
    return stem === readChildId(parent.id)?.stem ? { state: 'none' } : { state: 'known', number };
  }
  if (onlyKnown && (known === undefined || known.parent !== job)) return { state: 'none' };
  if (known !== undefined) return { state: 'known', number: known.number, seq: known.seq, to: known.to };
  if (children.passesOver(member, parent, parent.seq)) return MAY_BE_ASKED;
  children.add(member, { parent, id });
  sweep.noteAdmitted();
  // A parent whose sequence the writer has not reached dates from before CHAT was lost, so it may have children that are not
  // indexed.
  return children.isComplete(member, parent) && isRouted(parent.seq) ? { state: 'new' } : MAY_BE_ASKED;
}

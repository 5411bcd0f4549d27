/**
 * Finds the "silent" children of a parked job: the child jobs that ended without output. It can give them new ids, so that the
 * job's next run posts them again. Each function here is safe to repeat.
 */
import { nameOf } from '../../../domain/client/agent-names.ts';
import type { Member } from '../../../domain/names.ts';
import { type ChildId, childId, readChildId } from '../../../domain/wire/link.ts';
import { NAMED_MAX } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { hasOutcome, type ParentJob } from '../../children/child-index.ts';
import { childRow } from '../../children/keep.ts';
import type { Summary } from '../../pending/summary.ts';
import type { InboxSeq } from '../../ports.ts';
import type { RequestPorts } from '../operation.ts';
import { childStates } from './child-states.ts';
import { unstored } from './parking.ts';

export async function parkedJob(ports: RequestPorts, member: Member, key: InboxSeq): Promise<Summary | undefined> {
  const page = await ports.pending.loader.page({ member, state: 'parked' }, { after: key - 1, limit: 1 });
  return page.items.find(({ at }) => at === key);
}

const nextId = ({ stem, number }: ChildId): string => childId({ stem, number: number + 1 });

/**
 * Gives each of the `silent` children a new id, by storing a row for it in INBOX. The `ChildIndex` is updated only after the
 * rows are stored, so that if storing fails, a repeated call still finds the children that have no new id yet.
 * @throws Plane3Error `park.refused` if the broker refuses a row.
 */
async function replace(
  { entries, children }: RequestPorts,
  parent: ParentJob,
  silent: readonly ChildId[],
): Promise<void> {
  for (const ids = silent.map(nextId); ids.length > 0;) {
    const part = ids.splice(0, NAMED_MAX);
    const stored = await entries.storeEach({ entries: part.map((id) => childRow(parent, { id })) });
    if (stored.kind !== 'stored') throw unstored(stored);
    const [refused] = stored.refused;
    if (refused !== undefined) throw unstored({ kind: 'refused', code: refused.code, message: refused.code });
    for (const id of part) children.add(parent.member, { parent: parent.key, id });
  }
}

/**
 * If the job was parked because some of its children ended without output, this gives those children new ids, so that the job's
 * next run posts them again.
 * @throws Plane3Error `park.refused` if the broker refuses to store a new id.
 */
export async function replaceSilentChildren(ports: RequestPorts, member: Member, key: number): Promise<void> {
  const parent = await parkedJob(ports, member, key);
  if (parent === undefined) return;
  for (const silent of parent.note?.silentChildren ?? []) {
    const id = nextId(readChildId(silent.id) as ChildId);
    const child = ports.children.add(member, { parent, id });
    if (child === undefined) continue;
    const stored = await ports.entries.storeAll({ entries: [childRow(child.parent, { id })] });
    if (stored.kind !== 'stored' && stored.kind !== 'duplicate') throw unstored(stored);
  }
}

/** The children that these agents no longer have, although they sent no outcome. Undefined if that is not known yet. */
async function confirmedBy(
  ports: RequestPorts,
  parent: ParentJob,
  names: readonly string[],
): Promise<ChildId[] | undefined> {
  const asked = ports.children.childrenOf(parent).filter(([, { to }]) => to && names.includes(nameOf(to)));
  const states = await childStates(
    ports,
    parent.member,
    asked.map(([, child]) => child),
  );
  if ([...states.values()].includes('unknown')) return undefined;
  return asked.flatMap(([stem, child]) =>
    states.get(child) === 'absent' && !hasOutcome(child) ? { stem, number: child.number } : [],
  );
}

/**
 * Counts, for each recipient, the children of a parked job that ended without output. Those that were sent to the agents in
 * `anew` get new ids, so that the job's next run posts them again. So do the children that these agents have merely confirmed.
 * @throws Plane3Error `park.refused` if the broker refuses to store a new id.
 */
export async function silentChildren(
  ports: RequestPorts,
  member: Member,
  { key, anew = [] }: ArgsOf<'silentChildren'>,
): Promise<DataOf<'silentChildren'>> {
  const job = await parkedJob(ports, member, key);
  const parent = job && ports.children.parent(member, job);
  if (parent === undefined) return { agents: [] };
  if (parent.isInherited && (await ports.outcomes.list([parent])) === 'unknown') return {};
  const confirmed = await confirmedBy(ports, parent, anew);
  if (confirmed === undefined) return {};
  const silent = ports.children
    .childrenOf(parent)
    .flatMap(([stem, { number, to, state }]) =>
      to !== undefined && state.kind === 'silent' ? { stem, number, to: nameOf(to) } : [],
    );
  await replace(ports, parent, [...silent.filter(({ to }) => anew.includes(to)), ...confirmed]);
  const agents = [...Map.groupBy(silent, ({ to }) => to)].map(([to, { length }]) => ({ to, count: length }));
  return { agents: agents.slice(0, NAMED_MAX) };
}

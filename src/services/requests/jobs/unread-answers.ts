/**
 * Remembers the child that has woken a job, until a run asks for that child. If the job asks the same agent something else
 * first, its question probably differs in every run, and each answer would lead to another question. Rows in INBOX keep this
 * across a restart.
 */
import type { Member } from '../../../domain/names.ts';
import type { ParentJob } from '../../children/child-index.ts';
import { childRow } from '../../children/keep.ts';
import { answered } from '../../silence.ts';
import type { PeriodParts } from '../period-parts.ts';

/** If the broker refuses the row, as at the store's limit, the daemon's memory has to do. */
async function store({ entries }: PeriodParts, parent: ParentJob, id: string, unread: boolean): Promise<void> {
  if (!parent.hasEnded) answered(await entries.storeAll({ entries: [childRow(parent, { id, unread })] }));
  parent.unread = unread ? id : undefined;
}

export async function noteUnread(ports: PeriodParts, member: Member, childId: string): Promise<void> {
  const child = ports.children.child(member, childId);
  if (child !== undefined) await store(ports, child.parent, childId, true);
}

export async function forgetUnread(ports: PeriodParts, parent: ParentJob | undefined): Promise<void> {
  if (parent?.unread !== undefined) await store(ports, parent, parent.unread, false);
}

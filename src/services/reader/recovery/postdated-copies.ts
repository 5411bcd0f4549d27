/**
 * A consumer dates each delivery by the wall clock. If that is set back, a copy whose reader has died comes again only when
 * the clock has caught up. The date of a delivery cannot be read, so the date of the member's oldest copy stands for it.
 */
import { CLOCK_TOLERANCE_MS } from '../../../domain/clocks.ts';
import { type Member, principalOf } from '../../../domain/names.ts';
import type { Copies, HeldCopy, MemberConsumerInfo } from '../../ports.ts';
import type { ReaderReports } from '../../presence/reader-reports.ts';

export interface PostdatedPorts {
  readonly copies: Copies;
  readonly reports: Pick<ReaderReports, 'attendance' | 'runOf'>;
}

/** Whether the member has delivered copies from before a step back, and is known to work on none. */
export async function hasPostdated(
  { copies, reports }: PostdatedPorts,
  member: Member,
  consumer: MemberConsumerInfo,
): Promise<boolean> {
  if (consumer.unconfirmed === 0 || reports.attendance(principalOf(member)).running !== 0) return false;
  const oldest = await copies.oldest({ member });
  return oldest.kind === 'read' && oldest.ageMs < -CLOCK_TOLERANCE_MS;
}

/** False also for a copy that a reader has delayed. */
export const isUnclaimed = ({ reports }: PostdatedPorts, member: Member, { postSeq }: HeldCopy): boolean =>
  reports.runOf(principalOf(member), postSeq) === undefined;

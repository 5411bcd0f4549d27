/**
 * The purges of a clean stop. In a deep backlog many entries wait for one, and they would look pending for as long as no
 * daemon runs. What is left when the stop's time is over, the next daemon removes.
 */
import { type Member, memberKey } from '../../../domain/names.ts';
import type { Entries, Journal } from '../../ports.ts';
import type { Members } from '../members/members.ts';
import { checkPurge } from './purge-check.ts';

export interface LastPurge {
  readonly member: Member;
  readonly upTo: number;
  readonly seqs: readonly number[];
}

/** One purge for each member that has settled entries before its first pending one, the largest first. */
export function planLastPurges({ states }: Pick<Members, 'states'>): LastPurge[] {
  const settling = states.filter(
    ({ isKnown, isInDeepBacklog, settled }) => isKnown && isInDeepBacklog && settled.count > 0,
  );
  const purges = settling.flatMap(({ member, settled, settledTo }) => {
    const seqs = settled.all.filter((seq) => seq <= settledTo);
    return seqs.length === 0 ? [] : { member, upTo: Math.max(...seqs), seqs };
  });
  return purges.sort((a, b) => b.seqs.length - a.seqs.length);
}

/** Ends with the first purge that fails, as each does once the gate of `entries` has closed. */
export async function makeLastPurges(
  { entries, journal }: { entries: Pick<Entries, 'purge'>; journal: Journal },
  purges: readonly LastPurge[],
): Promise<void> {
  for (const purge of purges) {
    const purged = await entries.purge(purge);
    if (purged.kind !== 'removed') return;
    checkPurge(journal, { member: memberKey(purge.member), count: purged.count, expected: purge.seqs.length });
  }
}

/**
 * Removes settled entries from INBOX. There are two ways:
 *
 * - One by one. Each removal is a write for the broker, with strict durability also a disk sync.
 * - With a purge, which removes everything of the member up to a sequence with one write. It is only possible where all
 *   of that is settled. The broker also scans the messages of other members around it, so with a large backlog it is
 *   slower.
 */
import type { Entries } from '../ports.ts';
import type { Tally } from '../tally.ts';
import type { OwedCounts } from '../writer/owed.ts';
import { memberOf } from './authorize.ts';
import type { LaneState } from './lane-state.ts';

/** Messages that a purge scans in the time that a single removal takes (docs/decisions/settled-entries.md). */
const PURGE_SCAN_RATIO = 500;

export interface SettledPorts {
  readonly entries: Entries;
  readonly owed: OwedCounts;
  readonly tally: Tally;
}

/**
 * Removes the entries that the state lists as settled. Those that could not be removed stay on its list. `kept`: entries
 * that are not settled, although they have no waiting copy.
 */
export async function removeSettled(
  ports: SettledPorts,
  of: { key: string; lane: LaneState; kept?: Iterable<number> },
): Promise<'removed' | 'failed' | 'silent'> {
  const { key, lane, kept = [] } = of;
  const { entries, owed, tally } = ports;
  const upTo = lane.settledUpTo(kept);
  const low = lane.settled.filter((seq) => seq <= upTo);
  const isPurge = low.length > 1 && owed.total <= PURGE_SCAN_RATIO * (low.length - 1);
  const steps = isPurge
    ? [
        { seqs: low, remove: () => entries.purge({ member: memberOf(key), upTo: Math.max(...low), seqs: low }) },
        ...singly(lane.settled.filter((seq) => seq > upTo)),
      ]
    : singly(lane.settled);
  function singly(seqs: number[]) {
    return seqs.length === 0 ? [] : [{ seqs, remove: () => entries.remove({ seqs }) }];
  }
  lane.removing += lane.settled.length;
  lane.settled = [];
  for (const [i, { seqs, remove }] of steps.entries()) {
    const outcome = await remove();
    if (outcome.kind !== 'removed') {
      const left = steps.slice(i).flatMap((step) => step.seqs);
      lane.removing -= left.length;
      lane.settled = [...left, ...lane.settled];
      return outcome.kind === 'silent' ? 'silent' : 'failed';
    }
    lane.removing -= seqs.length;
    owed.add(key, -seqs.length, seqs);
    tally.add('entries.settled', '', seqs.length);
  }
  return 'removed';
}

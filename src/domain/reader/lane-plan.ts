/**
 * How a lane recovers its member's state: from the entries in INBOX, the copies in DLV, and the member's
 * mark. The mark is stored after a hand-off and says that entries up to `handedTo` were handed off.
 *
 *   entry with a copy                        → wait for its confirmation
 *   without a copy, above the mark           → still to hand off
 *   without a copy, at or below the mark     → settled (confirmed, terminated or withdrawn): remove it
 *   the same, but of a withheld channel      → hand off once its membership row can be read
 *
 * After a crash between a hand-off and its mark, there are copies above the mark. They are waited for, not handed off
 * again. If the broker lost the end of INBOX (full disk, failed machine), it assigns the same sequences again. So an
 * entry without a copy that was stored after the mark was never handed off, and from its sequence on the mark is
 * ignored.
 */
import type { LaneMark } from '../wire/rows.ts';

export interface LanePlan {
  readonly settled: number[];
  readonly awaiting: number[];
  readonly waiting: number[];
  /** How far the mark is valid: its `handedTo`, or less. */
  readonly handedTo: number;
}

/** `storedAt`: milliseconds by the broker's clock. */
export interface PlannedEntry {
  readonly seq: number;
  readonly storedAt: number;
  /** The post's sequence in CHAT; undefined if the message is not an entry. */
  readonly post?: number | undefined;
  readonly channel?: string | undefined;
}

/** Channels whose entries are withheld, each with the sequence from which on. */
export type Withheld = NonNullable<LaneMark['withheld']>;

export const isWithheld = (withheld: Withheld, { seq, channel }: Pick<PlannedEntry, 'seq' | 'channel'>): boolean =>
  withheld.some(([of, from]) => of === channel && seq >= from);

/**
 * Updates the withheld channels after the entries above `after` and up to `last` were checked. `firstWithheld`: for
 * each channel that must still wait for its membership row, the first entry there.
 */
export function withheldNow(
  before: Withheld,
  firstWithheld: ReadonlyMap<string, number>,
  { after, last, handedTo }: { after: number; last: number; handedTo: number },
): Withheld {
  const now = new Map(firstWithheld);
  for (const [channel, from] of before) {
    if (from <= after) now.set(channel, from);
    else if (!firstWithheld.has(channel) && Math.max(from, last + 1) <= handedTo)
      now.set(channel, Math.max(from, last + 1));
  }
  return [...now];
}

/** @param settled Entries that are settled whatever the mark says, unless their sequence was assigned again since. */
export function planLane(
  entries: readonly PlannedEntry[],
  copied: ReadonlySet<number>,
  mark: { handedTo: number; storedAt: number; withheld?: Withheld | undefined },
  settled?: ReadonlySet<number>,
): LanePlan {
  const newer = entries.find(
    ({ seq, storedAt }) => seq <= mark.handedTo && storedAt > mark.storedAt && !copied.has(seq),
  );
  const handedTo = newer === undefined ? mark.handedTo : newer.seq - 1;
  const plan: LanePlan = { settled: [], awaiting: [], waiting: [], handedTo };
  for (const entry of entries) {
    const { seq } = entry;
    if (copied.has(seq)) plan.awaiting.push(seq);
    else if (settled?.has(seq) && entry.storedAt <= mark.storedAt) plan.settled.push(seq);
    else if (seq > handedTo || isWithheld(mark.withheld ?? [], entry)) plan.waiting.push(seq);
    else plan.settled.push(seq);
  }
  return plan;
}

/** What the stores hold for one member. Its lane recovers its state from this (`src/domain/reader/lane-plan.ts`). */

import type { PlannedEntry } from '../../../domain/reader/lane-plan.ts';
import type { LaneMark } from '../../../domain/wire/rows.ts';
import type { Copies, Entries, HeldCopy, HeldEntry, Journal, Rows } from '../../ports.ts';
import type { Tally } from '../../tally.ts';
import type { MemberState } from '../members/member-state.ts';

export interface Backlog {
  readonly copies: readonly HeldCopy[];
  readonly mark: LaneMark;
  /** When the broker stored the mark. */
  readonly markedAt: number;
  /** Entries up to the last one that was handed off. Those whose copies all match their post may be missing. */
  readonly entries: readonly PlannedEntry[];
  /** Whether the entry of this sequence is one that is missing for that reason. */
  readonly isMatched?: (seq: number) => boolean;
  /** The entries that the reader knew to be settled. Set only if a copy is damaged, because the mark is then ignored. */
  readonly settled?: ReadonlySet<number> | undefined;
  /** The foreign messages among them. */
  readonly foreign: readonly HeldEntry[];
  /** Everything of the member up to this sequence was read … */
  readonly scannedTo: number;
  /** … and there is something above it. */
  readonly more: boolean;
  /** Whether the member's list of upcoming entries begins there. */
  readonly isListProven: boolean;
}

/** The last entry that was handed off, according to the mark and the copies. */
export const handedUpTo = (mark: LaneMark, copies: readonly HeldCopy[]): number =>
  copies.reduce((last, { entrySeq }) => Math.max(last, entrySeq), mark.handedTo);

/** Reads the stores for one member. Undefined: the broker did not answer, or the read has to be repeated. */
export async function readBacklog(
  ports: { entries: Entries; copies: Copies; rows: Rows; journal: Journal; window: number },
  state: MemberState,
): Promise<Backlog | undefined> {
  const { copies, rows } = ports;
  const { key, member } = state;
  // After the barrier, a hand-off with an unknown outcome is either among the copies or will never be stored. A full
  // store refuses the barrier, but it would refuse the hand-off too.
  if ((await copies.barrier()).kind === 'silent') return undefined;
  const [held, marked] = await Promise.all([copies.held({ member }), rows.mark({ member })]);
  if (held.kind === 'silent' || marked.kind === 'silent') return undefined;
  // A confirmation during the read lowers the broker's count, and so can hide a damaged copy. If that may have
  // happened, the lane reads again, instead of taking that copy for confirmed.
  if (held.countAfter !== undefined && held.countAfter + state.settledAmong(held.copies) > held.copies.length)
    return undefined;
  if (held.damaged) ports.journal.tell('copies.damaged', { member: key });
  // Any entry without a readable copy may be that of the damaged one, so none counts as handed off.
  const mark = held.damaged ? { ...marked.mark, handedTo: 0 } : marked.mark;
  const upTo = handedUpTo(marked.mark, held.copies);
  const entries: PlannedEntry[] = [];
  const foreign: HeldEntry[] = [];
  // Later recoveries find the same damage again, and must not repeat the posts that were confirmed in between.
  const settled = held.damaged ? new Set(state.lastSettled.all) : undefined;
  const found = { copies: held.copies, mark, markedAt: marked.storedAt, entries, settled, foreign };
  const [first = 0] = state.upcoming.seqs;
  if (first > upTo && held.damaged !== true && (await hasCompleteList(ports.entries, state)))
    return { ...found, scannedTo: first - 1, more: true, isListProven: true };
  for (let scannedTo = 0; ;) {
    const limit = scannedTo < upTo ? ports.window : 1;
    const page = await ports.entries.page({ member, after: scannedTo, limit });
    if (page.kind === 'silent') return undefined;
    const inRange = page.entries.filter(({ seq }) => seq <= upTo);
    for (const held of inRange) {
      entries.push({ seq: held.seq, storedAt: held.storedAt, post: held.entry?.seq, channel: held.entry?.channel });
      if (held.entry === undefined) foreign.push(held);
    }
    scannedTo = inRange.at(-1)?.seq ?? scannedTo;
    const more = inRange.length < page.entries.length;
    if (more || !page.more) return { ...found, scannedTo, more, isListProven: false };
  }
}

/** The broker counts a member's entries in its index; to find them, it would search those of all members. */
async function hasCompleteList(entries: Entries, state: MemberState): Promise<boolean> {
  const stored = await entries.counts({ member: state.member });
  if (stored.kind === 'silent') return false;
  const [count] = stored.counts.values();
  return isListComplete(state, { count, lastSeq: stored.lastSeq });
}

/** How many entries a member had when INBOX ended at `lastSeq`; undefined if it had none. */
export interface EntryCount {
  readonly count: number | undefined;
  readonly lastSeq: number;
}

/** Whether the member's upcoming entries are all that it has. */
export const isListComplete = ({ upcoming }: MemberState, { count, lastSeq }: EntryCount): boolean =>
  upcoming.isComplete && count === upcoming.seqs.filter((seq) => seq <= lastSeq).length;

export function countForeign({ tally, journal }: { tally: Tally; journal: Journal }, held: HeldEntry): void {
  const why = held.why ?? 'unknown';
  if (why === 'no-body') journal.tell('entry.bodiless', { seq: held.seq });
  else if (tally.get('entries.foreign', why) === 0) journal.tell('entry.foreign', { store: 'INBOX', why });
  tally.add('entries.foreign', why);
}

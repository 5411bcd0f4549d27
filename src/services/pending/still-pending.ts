/** Applies the rule of what is pending (`docs/architecture.md`) to some of a member's entries. */
import { type Member, memberKey } from '../../domain/names.ts';
import { planLane } from '../../domain/reader/lane-plan.ts';
import type { Copies, Entries, HeldEntry, InboxSeq, Rows } from '../ports.ts';
import type { Members } from '../reader/members/members.ts';
import { allAnswered, answered } from '../silence.ts';
import { heldCopies } from './known-copies.ts';

export interface OwedPorts {
  readonly rows: Rows;
  readonly entries: Entries;
  readonly copies: Copies;
  /** The copies that a member may have at a time. */
  readonly window: number;
  readonly members: Pick<Members, 'find' | 'known' | 'of'>;
}

/** All that the rule needs of an entry. A summary has it. */
export type Placed = { readonly at: InboxSeq; readonly storedAt: number; readonly channel: string | undefined };
export const placeOf = ({ seq, storedAt, entry }: HeldEntry): Placed => ({
  at: seq,
  storedAt,
  channel: entry?.channel,
});

/**
 * The entries that are not confirmed, by sequence, and whether a reader has had each.
 * @param withMaybeHad A copy that a reader may have had counts as had. A confirmation between the reads would hide one.
 * @param withUnmarked A settled entry above the stored mark counts too, because a crash would bring its post back.
 */
export async function stillPending(
  { rows, copies, members }: OwedPorts,
  member: Member,
  entries: readonly Placed[],
  { withMaybeHad = false, withUnmarked = false } = {},
): Promise<Map<InboxSeq, boolean>> {
  if (entries.length === 0) return new Map();
  // The mark first: an entry at or below it had its copy by then.
  const marked = answered(await rows.mark({ member }));
  const [held, consumer] = await allAnswered([
    heldCopies({ copies, members }, member),
    copies.consumerInfo({ member }),
  ]);
  const { awaiting, waiting, handedTo } = planLane(
    entries.map(({ at, storedAt, channel }) => ({ seq: at, storedAt, channel })),
    new Set(held.copies.map(({ entrySeq }) => entrySeq)),
    { ...marked.mark, storedAt: marked.storedAt, ...(held.damaged && { handedTo: 0 }) },
  );
  // The consumer delivers copies in order, so those that it has out are the first. Its count can include purged copies.
  const { unconfirmed = 0, deliveredTo = 0 } = consumer.kind === 'read' ? consumer : {};
  const out = held.copies.slice(0, withMaybeHad ? undefined : unconfirmed).filter(({ seq }) => seq <= deliveredTo);
  const delivered = new Set(out.map(({ entrySeq }) => entrySeq));
  const settled = new Set(members.known(memberKey(member))?.collected);
  if (withUnmarked) for (const seq of [...waiting, ...awaiting.filter((at) => at > handedTo)]) settled.delete(seq);
  return new Map([...awaiting, ...waiting].filter((seq) => !settled.has(seq)).map((seq) => [seq, delivered.has(seq)]));
}

/** The rule of what is pending. An entry in INBOX does not say so by itself: a confirmed one stays there for a while. */
import { type Member, memberKey } from '../../domain/names.ts';
import { planLane } from '../../domain/reader/lane-plan.ts';
import type { HeldEntry } from '../ports.ts';
import { allAnswered, answered } from '../silence.ts';
import { collectedOf } from './collected.ts';
import { heldCopies } from './known-copies.ts';
import type { OwedPorts } from './owed-ports.ts';

/**
 * The entries that are not confirmed, by sequence, and whether a reader has had each. Confirmed ones stay for a while.
 * @param isForRemoval A copy that a reader may have had counts too. A confirmation between the reads would hide one.
 * @param withUnmarked A settled entry above the stored mark counts too, because a crash would bring its post back.
 */
export async function stillPending(
  { rows, copies, members }: OwedPorts,
  member: Member,
  entries: readonly (Pick<HeldEntry, 'seq' | 'storedAt'> & { readonly entry: { channel: string } | undefined })[],
  { isForRemoval = false, withUnmarked = false } = {},
): Promise<Map<number, boolean>> {
  // The mark first: an entry at or below it had its copy by then.
  const marked = answered(await rows.mark({ member }));
  const [held, consumer] = await allAnswered([
    heldCopies({ copies, members }, member),
    copies.consumerInfo({ member }),
  ]);
  const { awaiting, waiting } = planLane(
    entries.map(({ seq, storedAt, entry }) => ({ seq, storedAt, channel: entry?.channel })),
    new Set(held.copies.map(({ entrySeq }) => entrySeq)),
    { ...marked.mark, storedAt: marked.storedAt, ...(held.damaged && { handedTo: 0 }) },
  );
  // The consumer delivers copies in order, so those that it has out are the first. Its count can include purged copies.
  const { unconfirmed = 0, deliveredTo = 0 } = consumer.kind === 'read' ? consumer : {};
  const out = held.copies.slice(0, isForRemoval ? undefined : unconfirmed).filter(({ seq }) => seq <= deliveredTo);
  const delivered = new Set(out.map(({ entrySeq }) => entrySeq));
  const settled = collectedOf({ members }, memberKey(member));
  const unsettled = (seqs: number[]): number[] => seqs.filter((seq) => !settled.has(seq));
  const pending = [...unsettled(awaiting), ...(withUnmarked ? waiting : unsettled(waiting))];
  return new Map(pending.map((seq) => [seq, delivered.has(seq)]));
}

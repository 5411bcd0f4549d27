/**
 * Shows a member its pending posts. The broker counts every delivery and moves a returned copy, so a look cannot be a
 * pull. It reads the entries, and judges them as a hand-off would.
 */
import { type Member, memberKey } from '../../../domain/names.ts';
import { planLane } from '../../../domain/reader/lane-plan.ts';
import type { HeldEntry } from '../../ports.ts';
import { allAnswered, answered } from '../../silence.ts';
import { Access } from '../access/access.ts';
import { type Answer, toMessage } from '../access/released.ts';
import { type BodyPorts, postBytes, withPosts } from '../hand-off/bodies.ts';
import { collectedOf, waitingToOf } from './collected.ts';
import { heldCopies } from './known-copies.ts';
import type { OwedPorts } from './owed-ports.ts';
import { PageFiller } from './page-filler.ts';

type Page = Answer<'peekPending'>;

/** Up to `limit` pending posts above the sequence `after`, as far as they fit into `maxPayload` bytes. */
export async function peekPending(
  ports: OwedPorts & BodyPorts,
  member: Member,
  { after, limit, maxPayload, keys }: { after: number; limit: number; maxPayload: number; keys?: boolean },
): Promise<Page> {
  const from = Math.max(after, waitingToOf(ports, member));
  const confirmed = [...collectedOf(ports, memberKey(member))].filter((seq) => seq > from).length;
  const read = answered(await ports.entries.page({ member, after: from, limit: limit + confirmed }));
  const page: Page = { items: [], after, more: read.more };
  if (read.entries.length === 0) return page;
  const pending = await stillPending(ports, member, read.entries);
  let wanted = 0;
  const fitting = read.entries.filter((held) => {
    const isFitting = wanted <= maxPayload;
    if (pending.has(held.seq)) wanted += postBytes(held);
    return isFitting;
  });
  page.more ||= fitting.length < read.entries.length;
  const whole = answered(
    await withPosts(
      ports,
      fitting.map(({ body, ...held }) => (body && pending.has(held.seq) ? { ...held, body } : held)),
    ),
  );
  const access = answered(
    await Access.read(
      ports.rows,
      member,
      read.entries.flatMap(({ entry }) => entry ?? []),
    ),
  );
  const filler = new PageFiller<Page['items'][number]>(maxPayload);
  for (const held of whole.entries) {
    const { seq, entry } = held;
    const released = pending.has(seq) ? access.release(held) : undefined;
    const msg = released && toMessage(released);
    if (entry !== undefined && msg !== undefined) {
      const item = { ...(keys && { key: seq }), seq: entry.seq, msg, delivered: pending.get(seq) === true };
      if (filler.items.length >= limit || !filler.addPost(item)) return { ...page, ...filler.content, more: true };
    }
    page.after = seq;
  }
  return { ...page, ...filler.content };
}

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

/**
 * Shows a member its pending posts. The broker counts every delivery and moves a returned copy, so a look cannot be a
 * pull. It reads the entries, and judges them as a hand-off would.
 */
import { type Member, memberKey } from '../../../domain/names.ts';
import { HISTORY_DEFAULT } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import { collectedOf, waitingToOf } from '../../pending/collected.ts';
import { stillPending } from '../../pending/still-pending.ts';
import { Access } from '../../reader/access/access.ts';
import { type Answer, toMessage } from '../../reader/access/released.ts';
import { postBytes, withPosts } from '../../reader/hand-off/bodies.ts';
import { answered } from '../../silence.ts';
import { PageFiller } from '../page-filler.ts';
import type { PeriodParts } from '../period-parts.ts';

type Page = Answer<'peekPending'>;

/** Up to `limit` pending posts above the sequence `after`, as far as they fit into a reply. */
export async function peekPending(
  ports: PeriodParts,
  member: Member,
  { after = 0, limit = HISTORY_DEFAULT, keys }: ArgsOf<'peekPending'>,
): Promise<Page> {
  const maxPayload = ports.maxPayload();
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

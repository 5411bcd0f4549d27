/**
 * Shows a member its pending posts. The broker counts every delivery and moves a returned copy, so a look cannot be a
 * pull. It reads the entries, and judges them as a hand-off would.
 */
import type { Member } from '../../../domain/names.ts';
import { HISTORY_DEFAULT } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import { pendingPage } from '../../pending/confirmed.ts';
import { fillingPage } from '../../pending/filling-page.ts';
import { placeOf, stillPending } from '../../pending/still-pending.ts';
import type { HeldEntry } from '../../ports.ts';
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
  const { entries, read, more } = await pendingPage(ports, { member, after, limit });
  const delivered = await stillPending(ports, member, entries.map(placeOf));
  const pending = entries.filter(({ seq }) => delivered.has(seq));
  const end = { after: read.at(-1)?.seq ?? after, more };
  if (pending.length === 0) return { items: [], ...end };
  const whole = answered(await withPosts(ports, fillingPage(pending, maxPayload, postBytes))).entries;
  const posts = whole.flatMap(({ entry }) => entry ?? []);
  const access = answered(await Access.read(ports.rows, member, posts));
  const filler = new PageFiller<Page['items'][number]>(maxPayload);
  const fits = (held: HeldEntry): boolean => {
    const released = access.release(held);
    const msg = released && toMessage(released);
    if (released === undefined || msg === undefined) return true;
    const item = { seq: released.entry.seq, msg, delivered: delivered.get(held.seq) === true };
    return filler.items.length < limit && filler.addPost(keys ? { key: held.seq, ...item } : item);
  };
  const next = whole.find((held) => !fits(held)) ?? pending[whole.length];
  if (next === undefined) return { ...filler.content, ...end };
  return { ...filler.content, after: read.findLast(({ seq }) => seq < next.seq)?.seq ?? after, more: true };
}

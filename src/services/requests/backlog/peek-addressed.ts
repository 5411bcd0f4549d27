/** Shows a member the pending posts that are addressed to it, ahead of the others. Nothing is delivered. */
import { type Member, memberKey, principalOf } from '../../../domain/names.ts';
import { HISTORY_DEFAULT } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import type { OwedPorts } from '../../pending/owed-ports.ts';
import { entriesAt, type SortedEntry } from '../../pending/sorted-entries.ts';
import { stillPending } from '../../pending/still-pending.ts';
import type { HeldEntry } from '../../ports.ts';
import { Access } from '../../reader/access/access.ts';
import { type Answer, toMessage } from '../../reader/access/released.ts';
import { withPosts } from '../../reader/hand-off/bodies.ts';
import { answered } from '../../silence.ts';
import { PageFiller } from '../page-filler.ts';
import type { PeriodParts } from '../period-parts.ts';

type Page = Answer<'peekAddressed'>;

export async function peekAddressed(
  ports: PeriodParts,
  member: Member,
  { after = 0, limit = HISTORY_DEFAULT, holder, replyTo }: ArgsOf<'peekAddressed'>,
): Promise<Page> {
  const [{ holds }, principal] = [ports.reports, principalOf(member)];
  const isWanted = (held: SortedEntry): boolean => replyTo === undefined || held.replyTo === replyTo;
  const { entries, upTo, more } = await ports.addressed.next(member, after, isWanted);
  if (entries.length === 0) return { items: [], after: upTo, more, count: 0, counted: !more };
  const delivered = await stillPending(ports, member, entries);
  const pending = entries.filter(({ seq }) => delivered.has(seq));
  const free = pending
    .filter(({ seq, entry }) => !delivered.get(seq) || isGivenBack(ports, member, entry.seq))
    .filter((held) => holds.holdOf(principal, held) === undefined);
  const chosen = firstOf(free, limit, ports.maxPayload());
  const read = await entriesAt(ports, member, chosen);
  const whole = answered(await withPosts(ports, read)).entries;
  const posts = [...pending, ...whole].flatMap(({ entry }) => entry ?? []);
  const access = answered(await Access.read(ports.rows, member, posts));

  const gone = new Set(entries.flatMap(({ seq }) => (delivered.has(seq) ? [] : seq)));
  for (const { seq } of chosen) if (!whole.some((held) => held.seq === seq && held.entry)) gone.add(seq);
  ports.addressed.forget(memberKey(member), gone);
  const counted = pending.filter((held) => !gone.has(held.seq) && access.release(held) !== undefined);

  const filler = new PageFiller<Page['items'][number]>(ports.maxPayload());
  const fits = (held: HeldEntry): boolean => {
    const released = access.release(held);
    const msg = released && toMessage(released);
    if (released === undefined || msg === undefined) return true;
    return filler.addPost({ key: held.seq, seq: released.entry.seq, msg, delivered: delivered.get(held.seq) === true });
  };
  const next = whole.find((held) => !fits(held)) ?? free[chosen.length];
  const shown = chosen.filter(({ seq }) => filler.items.some(({ key }) => key === seq));
  // The reads of one agent take turns, so no other has chosen these posts meanwhile.
  if (holder !== undefined) holds.add(principal, holder, shown);
  return {
    ...filler.content,
    after: next === undefined ? upTo : next.seq - 1,
    more: more || next !== undefined,
    count: counted.length,
    counted: !more,
  };
}

/** Whether the reports say that no reader holds this delivered post. While that is unknown, it counts as held. */
export function isGivenBack({ reports }: OwedPorts, member: Member, seq: number): boolean {
  const principal = principalOf(member);
  const run = reports.runOf(principal, seq);
  return run === 'returned' || (run === undefined && reports.areAllCopiesReported(principal));
}

/** The first entries, up to the one that fills a page. */
function firstOf(entries: readonly SortedEntry[], limit: number, maxPayload: number): SortedEntry[] {
  let room = maxPayload;
  return entries.slice(0, limit).filter(({ bytes }) => {
    room -= bytes;
    return room + bytes > 0;
  });
}

/** Shows a member the pending posts that are addressed to it, ahead of the others. Nothing is delivered. */
import { type Member, memberKey, principalOf } from '../../../domain/names.ts';
import { HISTORY_DEFAULT } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import { fillingPage } from '../../pending/filling-page.ts';
import { entriesAt } from '../../pending/read-at.ts';
import type { Summary } from '../../pending/summary.ts';
import type { ChatSeq, HeldEntry } from '../../ports.ts';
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
  const isWanted = (summary: Summary): boolean => replyTo === undefined || summary.replyTo === replyTo;
  const { summaries, delivered, upTo, more } = await ports.addressed.next(member, after, isWanted);
  if (summaries.length === 0) return { items: [], after: upTo, more, count: 0, counted: !more };
  const free = summaries
    .filter(({ at, seq }) => !delivered.get(at) || isGivenBack(ports, member, seq))
    .filter((post) => holds.holdOf(principal, post) === undefined);
  const chosen = fillingPage(free.slice(0, limit), ports.maxPayload(), ({ bytes }) => bytes);
  const seqs = chosen.map(({ at }) => at);
  const whole = answered(await withPosts(ports, await entriesAt(ports.entries, member, seqs))).entries;
  const posts = [...summaries, ...whole.flatMap(({ entry }) => entry ?? [])];
  const access = answered(await Access.read(ports.rows, member, posts));

  // Another process may have removed them.
  const gone = new Set(seqs.filter((at) => !whole.some((held) => held.seq === at && held.entry)));
  ports.pending.addressed(memberKey(member)).delete(gone);
  const counted = summaries.filter((post) => !gone.has(post.at) && access.release({ entry: post }) !== undefined);

  const filler = new PageFiller<Page['items'][number]>(ports.maxPayload());
  const fits = (held: HeldEntry): boolean => {
    const released = access.release(held);
    const msg = released && toMessage(released);
    if (released === undefined || msg === undefined) return true;
    return filler.addPost({ key: held.seq, seq: released.entry.seq, msg, delivered: delivered.get(held.seq) === true });
  };
  const next = whole.find((held) => !fits(held))?.seq ?? free[chosen.length]?.at;
  const shown = chosen.filter(({ at }) => filler.items.some(({ key }) => key === at));
  // The reads of one agent take turns, so no other has chosen these posts meanwhile.
  if (holder !== undefined) holds.add(principal, holder, shown);
  return {
    ...filler.content,
    after: next === undefined ? upTo : next - 1,
    more: more || next !== undefined,
    count: counted.length,
    counted: !more,
  };
}

/** Whether the reports say that no reader holds this delivered post. While that is unknown, it counts as held. */
export function isGivenBack({ reports }: PeriodParts, member: Member, seq: ChatSeq): boolean {
  const principal = principalOf(member);
  const run = reports.runOf(principal, seq);
  return run === 'returned' || (run === undefined && reports.areAllCopiesReported(principal));
}

/**
 * Searches for posts and their replies, either in a channel's history or among a member's pending and parked posts. Each
 * request reads one page.
 */

import { isDirectChannelOf } from '../../../domain/client/direct.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import { firstPage } from '../../pending/post-list.ts';
import { Access } from '../../reader/access/access.ts';
import { releaseFrom, type View, viewOf } from '../../reader/access/history-view.ts';
import { type Answer, type Released, toMessage } from '../../reader/access/released.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';
import type { RequestPorts } from '../operation.ts';
import { PageFiller } from '../page-filler.ts';
import type { Lifecycle } from '../period-parts.ts';
import type { Aside } from '../read-turns.ts';
import { onceListed } from '../short-waits.ts';

type Args = ArgsOf<'readThreads'>;
type Page = Answer<'readThreads'>;
type Item = Page['items'][number];

const isAnyOf = (ids: ReadonlySet<string>, { id, replyTo }: { id: string; replyTo?: string | undefined }): boolean =>
  ids.has(id) || (replyTo !== undefined && ids.has(replyTo));

export function findThreads(ports: RequestPorts, lifecycle: Lifecycle, args: Args, aside: Aside): Promise<Page> {
  const view = viewOf(ports.index, lifecycle, args.channel, true);
  return args.pending ? readPendingThreads(ports, lifecycle.member, args, aside) : readThreads(ports, args, view);
}

export async function readThreads(
  { history, maxPayload }: RequestPorts,
  { ids, after = 0 }: Args,
  view: Released<View>,
): Promise<Page> {
  const found = await history.search(view, ids.map(shortId), after);
  const [page, wanted] = [new PageFiller<Item>(maxPayload()), new Set(ids)];
  for (const { stored, message } of found.posts) {
    const { seq } = stored;
    const msg = isAnyOf(wanted, message) ? releaseFrom(view, seq, message) : undefined;
    if (msg !== undefined && !page.addPost({ seq, msg })) return { ...page.content, after: seq - 1, more: true };
  }
  return { ...page.content, after: found.upTo, more: found.more };
}

/**
 * Searches the member's pending and parked posts, and the stored outcomes of its child jobs, for the given ids and the replies
 * to them. Returns only posts that the member may read now.
 * @throws Plane3Error if a membership row is invalid, so that it is unknown whether the member may read a child's outcome. If
 *   the outcome were simply left out, the parent job would post that child again.
 */
async function readPendingThreads(
  ports: RequestPorts,
  member: Member,
  { channel, ids, after = 0 }: Args,
  aside: Aside,
): Promise<Page> {
  const { record, outcomes, rows, maxPayload } = ports;
  const wanted = new Set(ids.map(shortId));
  const hints = await onceListed(ports, aside, () => record.hints({ member, channel, ids: [...wanted] }));
  const keptHints = isDirectChannelOf(channel, member.actor) ? await outcomes.hints(member, [...wanted]) : [];
  if (hints === 'unknown' || keptHints === 'unknown') return { items: [], after, more: true };
  const keptAt = new Map(keptHints.map((hint) => [hint.seq, hint]));
  const later = [...keptAt.values(), ...hints.filter(({ seq }) => !keptAt.has(seq))].filter(({ seq }) => seq > after);
  const seqs = firstPage(later, maxPayload());
  const page: Page = { items: [], after, more: seqs.length < later.length };
  if (seqs.length === 0) return page;

  const query = { member, channel, seqs: seqs.filter((seq) => !keptAt.has(seq)) };
  const found = query.seqs.length === 0 ? [] : await record.find(query, (post) => isAnyOf(wanted, post));
  const kept = await outcomes.read(
    member,
    seqs.flatMap((seq) => keptAt.get(seq) ?? []),
  );
  if (found === 'unknown') return { ...page, more: true };
  const posts = [
    ...found.map((entry) => ({ entry, read: () => record.read(member, entry) })),
    ...kept.map(({ entry, post }) => ({ entry, read: async () => post })),
  ].sort((a, b) => a.entry.seq - b.entry.seq);
  const access = answered(
    await Access.read(
      rows,
      member,
      posts.map(({ entry }) => entry),
    ),
  );
  if (kept.some((outcome) => !access.release(outcome) && !access.mustTakeBack(outcome.entry))) {
    throw new Plane3Error('agent.list', { what: `the membership of ${channel}`, reason: 'the row is invalid' });
  }

  const filler = new PageFiller<Item>(maxPayload());
  for (const each of posts) {
    const released = access.release(each);
    const post = await released?.read();
    const { seq } = each.entry;
    const msg = released && post && toMessage({ ...released, post });
    if (msg !== undefined && !filler.addPost({ seq, msg })) return { ...page, ...filler.content, more: true };
    page.after = seq;
  }
  return { ...page, ...filler.content, ...(page.more && { after: Math.max(...seqs) }) };
}

/** Searches the history of a channel, or a member's record, for posts and their replies. A request reads one page. */

import { directChannel } from '../../../domain/client/direct.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import type { Member } from '../../../domain/names.ts';
import type { Message } from '../../../domain/wire/message.ts';
import { type ArgsOf, REPLY_FRAME } from '../../../domain/wire/rail.ts';
import type { KeptOutcomes } from '../../children/outcomes.ts';
import type { Rows } from '../../ports.ts';
import { Access } from '../../reader/access/access.ts';
import { releaseFrom, type View } from '../../reader/access/history-view.ts';
import { type Answer, type Released, toMessage } from '../../reader/access/released.ts';
import { firstPage } from '../../reader/queries/post-list.ts';
import type { PostRecord } from '../../reader/queries/record.ts';
import { shortId } from '../../short-id.ts';
import type { Aside } from '../rails/read-turns.ts';
import { onceListed } from '../rails/short-waits.ts';
import type { HistoryIndex } from './history-index.ts';

type Page = Answer<'readThreads'>;

/** Fills a page. The function takes each post, or only passes its sequence; it returns false once the page is full. */
function filling(page: Page, maxPayload: number): (seq: number, msg: Released<Message> | undefined) => boolean {
  let room = maxPayload - REPLY_FRAME;
  return (seq, msg) => {
    const bytes = msg === undefined ? 0 : Buffer.byteLength(JSON.stringify({ seq, msg })) + 1;
    room -= bytes;
    if (room < 0 && page.items.length === 0) Object.assign(page, { after: seq, omitted: [{ seq, bytes }] });
    if (room < 0) page.more = true;
    else page.after = seq;
    if (room >= 0 && msg !== undefined) page.items.push({ seq, msg });
    return room >= 0;
  };
}

const isAnyOf = (ids: ReadonlySet<string>, { id, replyTo }: { id: string; replyTo?: string | undefined }): boolean =>
  ids.has(id) || (replyTo !== undefined && ids.has(replyTo));

export async function readThreads(
  { history, maxPayload }: { history: HistoryIndex; maxPayload(): number },
  { ids, after = 0 }: ArgsOf<'readThreads'>,
  view: Released<View>,
): Promise<Page | 'silent'> {
  const found = await history.search(view, ids.map(shortId), after);
  if (found === 'silent') return found;
  const page: Page = { items: [], after, more: found.more };
  const [take, wanted] = [filling(page, maxPayload()), new Set(ids)];
  for (const { stored, message } of found.posts) {
    if (!take(stored.seq, isAnyOf(wanted, message) ? releaseFrom(view, stored.seq, message) : undefined)) return page;
  }
  return { ...page, after: found.upTo };
}

/**
 * It has only what a hand-off would give the member now.
 * @throws Plane3Error `agent.list` if that is unknown for a child's outcome, whose lack would have the child run again.
 */
export async function readPendingThreads(
  {
    record,
    outcomes,
    rows,
    maxPayload,
  }: { record: PostRecord; outcomes: KeptOutcomes; rows: Rows; maxPayload(): number },
  member: Member,
  { channel, ids, after = 0 }: ArgsOf<'readThreads'>,
  aside: Aside,
): Promise<Page | 'silent'> {
  const wanted = new Set(ids.map(shortId));
  const hints = await onceListed({ record }, aside, () => record.hints({ member, channel, ids: [...wanted] }));
  if (hints === 'silent') return hints;
  const keptHints = channel === directChannel(member.actor) ? await outcomes.hints(member, [...wanted]) : [];
  if (keptHints === 'silent') return keptHints;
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
  if (found === 'silent' || kept === 'silent') return 'silent';
  if (found === 'unknown') return { ...page, more: true };
  const posts = [
    ...found.map((entry) => ({ entry, read: () => record.read(member, entry) })),
    ...kept.map(({ entry, post }) => ({ entry, read: async () => post })),
  ].sort((a, b) => a.entry.seq - b.entry.seq);
  const access = await Access.read(
    rows,
    member,
    posts.map(({ entry }) => entry),
  );
  if (access === 'silent') return 'silent';
  if (kept.some((outcome) => !access.release(outcome) && !access.mustTakeBack(outcome.entry))) {
    throw new Plane3Error('agent.list', { what: `the membership of ${channel}`, reason: 'the row is invalid' });
  }

  const take = filling(page, maxPayload());
  for (const each of posts) {
    const released = access.release(each);
    const post = await released?.read();
    if (post === 'silent') return 'silent';
    if (!take(each.entry.seq, released && post && toMessage({ ...released, post }))) return page;
  }
  return page.more ? { ...page, after: Math.max(...seqs) } : page;
}

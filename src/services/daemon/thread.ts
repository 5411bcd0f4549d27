/** Searches the history of a channel, or a member's record, for posts and their replies. A request reads one page. */
import type { Member } from '../../domain/names.ts';
import { type Message, messageSchema, readJson, readPost, shaped } from '../../domain/wire/message.ts';
import { type ArgsOf, type DataOf, REPLY_FRAME } from '../../domain/wire/rail.ts';
import type { Posts, Rows } from '../ports.ts';
import { loadAuthorizer } from '../reader/authorize.ts';
import { type PostRecord, shortId } from '../reader/record.ts';
import type { View } from './direct.ts';

type Page = DataOf<'readThreads'>;

/** Fills a page. The function takes each post, or only passes its sequence; it returns false once the page is full. */
function filling(page: Page, maxPayload: number): (seq: number, msg: Message | undefined) => boolean {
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
  { space, posts, maxPayload }: { space: string; posts: Posts; maxPayload(): number },
  { channel, ids, after = 0 }: ArgsOf<'readThreads'>,
  { floor, ...sender }: View = { floor: 0 },
): Promise<Page | 'silent'> {
  const stored = await posts.page({ channel, after: Math.max(after, floor), ...sender });
  if (stored.kind === 'silent') return 'silent';
  const page: Page = { items: [], after, more: stored.more };
  const [take, wanted] = [filling(page, maxPayload()), new Set(ids)];
  for (const { seq, subject, data } of stored.posts) {
    const read = readPost(space, subject, data);
    if (!take(seq, read.kind === 'post' && isAnyOf(wanted, read.message) ? read.message : undefined)) break;
  }
  return page;
}

/** It has only what a hand-off would give the member now. */
export async function readPendingThreads(
  { record, rows, maxPayload }: { record: PostRecord; rows: Rows; maxPayload(): number },
  member: Member,
  { channel, ids, after = 0 }: ArgsOf<'readThreads'>,
): Promise<Page | 'silent'> {
  const wanted = new Set(ids.map(shortId));
  const found = await record.find(
    member,
    (post) => post.channel === channel && post.seq > after && isAnyOf(wanted, post),
  );
  if (found === 'silent') return 'silent';
  const page: Page = { items: [], after, more: found === 'unknown' };
  if (found === 'unknown' || found.length === 0) return page;
  const authorizer = await loadAuthorizer(rows, member, found);
  if (authorizer.kind === 'silent') return 'silent';
  const take = filling(page, maxPayload());
  for (const each of found.sort((a, b) => a.seq - b.seq)) {
    const post = authorizer.disposition(each).kind === 'release' ? await record.read(member, each) : undefined;
    if (post === 'silent') return 'silent';
    if (!take(each.seq, post && shaped(messageSchema, readJson(post)))) break;
  }
  return page;
}

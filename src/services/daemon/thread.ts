/** Searches the whole history of a channel for a post and its replies. A request reads one page of it. */
import { isInThread } from '../../domain/client/thread.ts';
import { readPost } from '../../domain/wire/message.ts';
import { type ArgsOf, type DataOf, REPLY_FRAME } from '../../domain/wire/rail.ts';
import type { Posts } from '../ports.ts';
import type { View } from './direct.ts';

type Page = DataOf<'readThread'>;

export async function readThread(
  { space, posts, maxPayload }: { space: string; posts: Posts; maxPayload(): number },
  { channel, id, after = 0 }: ArgsOf<'readThread'>,
  { floor, ...sender }: View = { floor: 0 },
): Promise<Page | 'silent'> {
  const stored = await posts.page({ channel, after: Math.max(after, floor), ...sender });
  if (stored.kind === 'silent') return 'silent';
  const page: Page = { items: [], after, more: stored.more };
  let room = maxPayload() - REPLY_FRAME;
  for (const { seq, subject, data } of stored.posts) {
    const read = readPost(space, subject, data);
    if (read.kind === 'post' && isInThread(read.message, id)) {
      const item = { seq, msg: read.message };
      const bytes = Buffer.byteLength(JSON.stringify(item)) + 1;
      if (bytes > room && page.items.length > 0) return { ...page, more: true };
      if (bytes > room) return { ...page, after: seq, more: true, omitted: [{ seq, bytes }] };
      page.items.push(item);
      room -= bytes;
    }
    page.after = seq;
  }
  return page;
}

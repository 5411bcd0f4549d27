/** Answers `readHistory`: the newest posts of a channel that fit into one reply. Nothing older is read. */
import { readPost } from '../../../domain/wire/message.ts';
import { type DataOf, REPLY_FRAME } from '../../../domain/wire/rail.ts';
import type { Posts } from '../../ports.ts';

type History = DataOf<'readHistory'>;

/** Oldest first. For a post that fits into no reply, only its size is given. */
export async function readHistory(
  { posts, space }: { posts: Posts; space: string },
  { channel, limit, maxPayload, floor = 0 }: { channel: string; limit: number; maxPayload: number; floor?: number },
): Promise<History | 'silent'> {
  const history: History = { items: [], complete: true };
  let room = maxPayload - REPLY_FRAME;
  const read = await posts.newest({ channel, limit }, ({ seq, subject, data }) => {
    if (seq <= floor) return false;
    const post = readPost(space, subject, data);
    if (post.kind === 'poison') return true;
    const bytes = Buffer.byteLength(JSON.stringify({ seq, msg: post.message })) + 1;
    if (bytes > maxPayload - REPLY_FRAME) {
      history.omitted = [...(history.omitted ?? []), { seq, bytes }];
    } else if (bytes > room) {
      history.complete = false;
    } else {
      room -= bytes;
      history.items.unshift({ seq, msg: post.message });
    }
    return history.complete;
  });
  return read.kind === 'silent' ? 'silent' : history;
}

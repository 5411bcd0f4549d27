/** Answers `readHistory`: the newest posts of a channel that fit into one reply. Nothing older is read. */
import { readPost } from '../../../domain/wire/message.ts';
import { REPLY_FRAME } from '../../../domain/wire/rail.ts';
import type { Posts } from '../../ports.ts';
import { releaseFrom, type View } from '../../reader/access/history-view.ts';
import type { Answer, Released } from '../../reader/access/released.ts';

type History = Answer<'readHistory'>;

/** Oldest first. For a post that fits into no reply, only its size is given. */
export async function readHistory(
  { posts, space }: { posts: Posts; space: string },
  view: Released<View>,
  { limit, maxPayload }: { limit: number; maxPayload: number },
): Promise<History | 'silent'> {
  const history: History = { items: [], complete: true };
  let room = maxPayload - REPLY_FRAME;
  const read = await posts.newest({ channel: view.channel, limit }, ({ seq, subject, data }) => {
    if (seq <= view.floor) return false;
    const post = readPost(space, subject, data);
    const msg = post.kind === 'post' ? releaseFrom(view, seq, post.message) : undefined;
    if (msg === undefined) return true;
    const bytes = Buffer.byteLength(JSON.stringify({ seq, msg })) + 1;
    if (bytes > maxPayload - REPLY_FRAME) {
      history.omitted = [...(history.omitted ?? []), { seq, bytes }];
    } else if (bytes > room) {
      history.complete = false;
    } else {
      room -= bytes;
      history.items.unshift({ seq, msg });
    }
    return history.complete;
  });
  return read.kind === 'silent' ? 'silent' : history;
}

/** Answers `readHistory`: the newest posts of a channel that fit into one reply. Nothing older is read. */
import { readPost } from '../../../domain/wire/message.ts';
import type { Posts } from '../../ports.ts';
import { releaseFrom, type View } from '../../reader/access/history-view.ts';
import type { Answer, Released } from '../../reader/access/released.ts';
import { PageFiller } from '../../reader/queries/page-filler.ts';
import { answered } from '../../silence.ts';

type History = Answer<'readHistory'>;

/** Oldest first. For a post that fits into no reply, only its size is given. */
export async function readHistory(
  { posts, space }: { posts: Posts; space: string },
  view: Released<View>,
  { limit, maxPayload }: { limit: number; maxPayload: number },
): Promise<History> {
  const page = new PageFiller<History['items'][number]>(maxPayload);
  let complete = true;
  const read = await posts.newest({ channel: view.channel, limit }, ({ seq, subject, data }) => {
    if (seq <= view.floor) return false;
    const post = readPost(space, subject, data);
    const msg = post.kind === 'post' ? releaseFrom(view, seq, post.message) : undefined;
    complete = msg === undefined || page.addPost({ seq, msg });
    return complete;
  });
  answered(read);
  return { ...page.content, items: page.items.toReversed(), complete };
}

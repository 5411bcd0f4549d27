/** Remembers where the posts were that any tool has shown, so that a reply to a direct post needs no destination. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { Recent } from './keeper.ts';
import type { Shown } from './shown.ts';
import type { Showing } from './shown-times.ts';

type Post = Pick<Shown, 'id' | 'channel' | 'from' | 'direct' | 'receipt'>;

export class ShownPosts {
  readonly #posts = new Recent<Post>();

  /** Returns the answer of the tool unchanged. */
  readonly note = <T extends Showing>(answer: T): T => {
    for (const post of [...(answer.posts ?? []), answer.reply, answer.question]) {
      if (post === undefined) continue;
      const { id, channel, from, at, direct } = post;
      const key = JSON.stringify([id, channel, from, at]);
      this.#posts.set(key, { id, channel, from, direct, receipt: post.receipt ?? this.#posts.get(key)?.receipt });
    }
    return answer;
  };

  /**
   * The sender of the direct post that has this id or receipt. Senders choose their ids, so a channel is never guessed.
   * @throws Plane3Error `mcp.destination` if no such post was shown; `mcp.which-channel`.
   */
  senderOf(name: string): string {
    const posts = [...this.#posts.values()].filter(({ id, receipt }) => name === id || name === receipt);
    const [post] = posts;
    if (post === undefined) throw new Plane3Error('mcp.destination', {});
    if (post.direct && posts.length === 1) return post.from;
    const places = posts.map(({ direct, from, channel }) => (direct ? `to "${from}"` : `channel "${channel}"`));
    throw new Plane3Error('mcp.which-channel', { id: JSON.stringify(name), places: [...new Set(places)].join(' or ') });
  }
}

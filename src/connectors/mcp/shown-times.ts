/**
 * A post's `at` is by its sender's clock, and the history is read by the broker's. A model sends `at` back all the same, so the
 * server remembers whose time it was.
 */
import type { Agent } from '../../client/client.ts';
import { Recent } from './keeper.ts';
import type { Shown } from './shown.ts';

type Post = Pick<Shown, 'channel' | 'id' | 'seq'>;
type Range = { readonly since?: string | undefined; readonly until?: string | undefined };
/** The answer of a tool that shows posts. */
export type Showing = { posts?: readonly Shown[]; reply?: Shown | undefined; question?: Shown | undefined };

export class ShownTimes {
  readonly #posts = new Recent<Post>();

  /** Returns the answer of the tool unchanged. */
  readonly note = <T extends Showing>(answer: T): T => {
    for (const post of [...(answer.posts ?? []).toReversed(), answer.reply, answer.question]) {
      if (post?.at) this.#posts.set(post.at, { channel: post.channel, id: post.id, seq: post.seq });
    }
    return answer;
  };

  /**
   * Returns the times to use in place of the given ones. The range only grows, so a sender hides no post by the time that it
   * claims. The same time for both means that millisecond.
   */
  async rangeOf(agent: Agent, { since, until }: Range): Promise<Range> {
    if (!since || new Date(since).toJSON() !== since) return {};
    const post = this.#posts.get(since);
    const times = [Date.parse(since), ...((post && (await storedAtOf(agent, post, since))) ?? [])];
    return {
      since: new Date(Math.min(...times)).toISOString(),
      ...(until === since && { until: new Date(Math.max(...times) + 1).toISOString() }),
    };
  }
}

/** Empty if the post cannot be read from the history, as a hosted one. */
async function storedAtOf(agent: Agent, { channel, id, seq }: Post, at: string): Promise<number[]> {
  try {
    const number = seq ?? (await agent.thread(channel, id)).items.find(({ msg }) => msg.id === id)?.seq;
    if (number === undefined) return [];
    const { items } = await agent.history(channel, { after: number - 1, before: number + 1 });
    return items.flatMap(({ msg, storedAt }) => (new Date(msg.ts).toJSON() === at ? (storedAt ?? []) : []));
  } catch {
    return [];
  }
}

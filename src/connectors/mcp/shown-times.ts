/**
 * A post's `at` is by its sender's clock, and the history is read by the broker's. A model sends `at` back all the same, so the
 * server looks up whose time it was.
 */
import type { Agent } from '../../client/client.ts';
import type { ShownPost, ShownPosts } from './shown-posts.ts';

type Range = { readonly since?: string | undefined; readonly until?: string | undefined };

/**
 * Returns the times to use in place of the given ones. The range only grows, so a sender hides no post by the time that it
 * claims. The same time for both means that millisecond.
 */
export async function rangeOf(agent: Agent, shown: ShownPosts, { since, until }: Range): Promise<Range> {
  if (!since || new Date(since).toJSON() !== since) return {};
  const post = shown.sentAt(since);
  const times = [Date.parse(since), ...((post && (await storedAtOf(agent, post, since))) ?? [])];
  return {
    since: new Date(Math.min(...times)).toISOString(),
    ...(until === since && { until: new Date(Math.max(...times) + 1).toISOString() }),
  };
}

/** Empty if the post cannot be read from the history, as a hosted one. */
async function storedAtOf(agent: Agent, { channel, id, seq }: ShownPost, at: string): Promise<number[]> {
  try {
    const number = seq ?? (await agent.thread(channel, id)).items.find(({ msg }) => msg.id === id)?.seq;
    if (number === undefined) return [];
    const { items } = await agent.history(channel, { after: number - 1, before: number + 1 });
    return items.flatMap(({ msg, storedAt }) => (new Date(msg.ts).toJSON() === at ? (storedAt ?? []) : []));
  } catch {
    return [];
  }
}

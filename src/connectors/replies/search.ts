/** Searches the history of one channel for the posts with the id that a reply names. */
import type { Agent, Message } from '../../client/client.ts';
import { agentNamed, isNamed, nameOf } from '../../domain/client/agent-names.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import { DAEMON_WAIT_MS } from '../warnings/post-warnings.ts';

export interface Search {
  /** The sender of the reply. */
  readonly agent: Agent;
  readonly channel: string;
  /** The id or number by which the reply names its post. */
  readonly typed: string;
  /** The recipient of a direct reply. If it is set, only that agent's posts count. */
  readonly to: string | undefined;
  readonly signal: AbortSignal;
}

/** A post with the id that a reply names. */
export interface Candidate {
  readonly seq: number | null;
  readonly from: string;
  readonly replyTo?: string | undefined;
  readonly msg?: Message;
}

type Item = { readonly seq: number; readonly msg: Message };

export const candidateOf = ({ seq, msg }: Item): Candidate => ({ seq, from: msg.from.id, replyTo: msg.replyTo, msg });

/** Whether the principal `from` is the wanted sender. If none is given, every sender is. */
export const isOf = (from: string, sender: string | undefined): boolean => !sender || isNamed(from, agentNamed(sender));

/**
 * Returns the posts of all senders, oldest first. `doubt` says why some may be missing. The daemon searches from the oldest post
 * on, and most replies answer a recent one. So if it needs several pages, the newest posts are read too.
 * @throws if the search fails or times out before it has found a post.
 */
export async function postsWithId(search: Search): Promise<{ posts: Candidate[]; doubt?: string | undefined }> {
  const { agent, channel, typed: id, signal } = search;
  const found: Item[] = [];
  let doubt: string | undefined;
  const keep = ({ items }: { items: readonly Item[] }): void => {
    found.push(...items.filter(({ msg }) => msg.id === id));
  };
  try {
    for (let after = 0, more = true; more;) {
      const page = await agent.thread(channel, id, { after, signal });
      keep(page);
      if (page.omitted?.length) doubt = 'a post is too large to be read';
      if (after === 0 && page.more) keep(await agent.history(channel, { signal }));
      ({ after, more } = page);
    }
  } catch (error) {
    if (found.length === 0) throw error;
    doubt = whyUnread(error, signal);
  }
  return { posts: found.sort((a, b) => a.seq - b.seq).map(candidateOf), doubt };
}

export const whyUnread = (error: unknown, signal: AbortSignal): string =>
  signal.aborted ? `the delivery daemon has not found it within ${DAEMON_WAIT_MS / 1_000} s` : messageOf(error);

/** What a direct reply has searched for, in the words of an error or a warning. */
export const directPostWith = (other: string): string => `direct post between you and ${nameOf(agentNamed(other))}`;

/** What is said beside a read of the history, so that finding nothing is not taken for proof that nothing was said. */
import type { AskHistory } from '../client/history.ts';
import { recipientOf } from '../domain/client/direct.ts';
import { isChannel } from '../domain/names.ts';

export const MAY_BE_GONE = 'older posts may be gone: a sender there has as many as the history keeps of each';

/** Undefined if the channel or pattern has a post, or if that is not known. */
export async function noPostsNotice(ask: AskHistory, channel: string): Promise<string | undefined> {
  const page = await ask({ channel, limit: 1 }).catch(() => undefined);
  if (page === undefined || page.items.length > 0 || page.omitted || page.more) return undefined;
  const isWhole = isChannel(channel) && recipientOf(channel) === undefined;
  return `the history of ${channel} has no posts at all${isWhole ? '' : ' that you can see'}`;
}

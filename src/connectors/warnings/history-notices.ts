/** What is said beside a read of the history, so that finding nothing is not taken for proof that nothing was said. */
import { isRefusal } from '../../client/daemon.ts';
import type { AskHistory } from '../../client/history.ts';
import { recipientOf } from '../../domain/client/direct.ts';
import { isChannel } from '../../domain/names.ts';

export const MAY_BE_GONE =
  'older posts may be gone: the history keeps only the newest posts of each sender, and with --retain only for a time';

/** The advice after a search that found nothing. Undefined for one word, and if there was no search. */
export const phraseNotice = (search = ''): string | undefined =>
  /\S\s+\S/.test(search) ? 'the search looked for the exact phrase, not for each word; try one word' : undefined;

/** Undefined if the channel or pattern has a post, or if the daemon does not answer. */
export async function noPostsNotice(ask: AskHistory, channel: string): Promise<string | undefined> {
  const isWhole = isChannel(channel) && recipientOf(channel) === undefined;
  const visible = isWhole ? '' : ' that you can see';
  try {
    const page = await ask({ channel, limit: 1 });
    if (page.items.length > 0 || page.omitted || page.more) return undefined;
    if (page.agedOut) return `the history of ${channel} now has no posts${visible}`;
  } catch (error) {
    return isRefusal(error, 'rail.not-readable') ? `the agent may not read ${channel}; check the name` : undefined;
  }
  return `the history of ${channel} has no posts at all${visible}`;
}

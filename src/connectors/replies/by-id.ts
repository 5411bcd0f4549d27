/** Finds the post that a reply names by its id. If none is found, the reply keeps that id, unless `checkUnknownId` refuses it. */
import { isHostedChannel } from '../../domain/client/addressed.ts';
import { recipientOf } from '../../domain/client/direct.ts';
import { authorInRun, isIdOfRun } from '../../domain/client/reply.ts';
import { idText } from '../../domain/terminal-text.ts';
import { pickAuthor, type ReplyTarget } from './pick-author.ts';
import { type Candidate, isOf, postsWithId, type Search, whyUnread } from './search.ts';
import { checkUnknownId } from './unknown-id.ts';

/** What the sender of the reply was shown earlier. */
export interface Shown {
  /** The channel's posts with the typed id, which the history may lack by now. */
  readonly seen: readonly Candidate[];
  /** Whether it was shown a post with that id anywhere, so that the id is no typing error. */
  readonly isShown: boolean;
}

const NAME_IT = 'a post with @name in its text is for that agent';

export async function byId(search: Search, { seen, isShown }: Shown): Promise<ReplyTarget> {
  const { agent, channel, typed: id, to, signal } = search;
  const unknown = { replyTo: id, posts: [], warnings: [] };
  // An open mesh has no history, and hosted posts are never in it.
  if (agent.open || isHostedChannel(channel)) return unknown;
  const found = await postsWithId(search).catch((error: unknown) => ({ posts: [], doubt: whyUnread(error, signal) }));
  const author = authorInRun(process.env, channel, id);
  const posts = [...seen, ...found.posts].filter(
    ({ from }) => (author === undefined || from === author) && isOf(from, to),
  );
  if (posts.length > 0) return pickAuthor(search, posts);

  const isUnheardOf = found.doubt === undefined && !isShown && !isIdOfRun(process.env, id);
  const warnings = isUnheardOf ? await checkUnknownId(search) : [];
  // A direct reply is for its recipient, whichever post it names.
  if (author !== undefined || recipientOf(channel) !== undefined) return { ...unknown, author, warnings };
  if (found.doubt !== undefined) {
    const warning = `this reply is not marked for the author of ${idText(id)}: ${found.doubt}; ${NAME_IT}`;
    return { ...unknown, warnings: [warning] };
  }
  if (isIdOfRun(process.env, id)) return unknown;
  const warning = `this reply may be linked to no post: none in the history of ${channel} has the ${idText(id)}`;
  return { ...unknown, warnings: [warning] };
}

/** What a listener tells a session. Some applications take it as the user's own words, so it has only fixed words and numbers. */
import type { WakingPost } from '../wire/sessions.ts';

export interface Notice {
  /** Posts that the tool `inbox` shows with `addressed`. */
  readonly posts: number;
  /** Posts that the session was shown and has not confirmed. `inbox` shows them only with `again`. */
  readonly unconfirmed: number;
  readonly text: string;
}

const counted = (count: number): string => (count === 1 ? '1 post is' : `${count} posts are`);

/** @param listed Posts that are free or held. */
export function noticeOf(listed: readonly WakingPost[]): Notice {
  const unconfirmed = listed.filter(({ state }) => state === 'held').length;
  const posts = listed.length - unconfirmed;
  const facts = [
    ...(posts > 0 ? [`${counted(posts)} for you`] : []),
    ...(unconfirmed > 0 ? [`${counted(unconfirmed)} still unconfirmed`] : []),
  ];
  const how = unconfirmed > 0 ? 'addressed and again' : 'addressed';
  return { posts, unconfirmed, text: `plane3: ${facts.join(', and ')}. Call the tool inbox with ${how}.` };
}

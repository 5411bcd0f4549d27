/** What a listener tells a session. Some applications take it as the user's own words, so it has only fixed words and numbers. */
import type { Listed } from './schedule.ts';

export interface Notice {
  /** Posts that the tool `inbox` shows with `addressed`. */
  readonly posts: number;
  /** Posts that the session was shown and has not confirmed. `inbox` shows them only with `again`. */
  readonly unconfirmed: number;
  /** Jobs that the session has fetched, and that were cancelled since. Absent if there is none. */
  readonly cancelled?: number;
  readonly text: string;
}

const counted = (count: number): string => (count === 1 ? '1 post is' : `${count} posts are`);

const cancelledText = (count: number): string =>
  count === 1 ? '1 job that you have fetched was cancelled' : `${count} jobs that you have fetched were cancelled`;

const endedText = (count: number): string =>
  `${count} ${count === 1 ? 'job' : 'jobs'} that you have handed out will get no reply`;

/** @param listed Posts that are free, held, cancelled or ended. */
export function noticeOf(listed: readonly Listed[]): Notice {
  const countOf = (wanted: Listed['state']): number => listed.filter(({ state }) => state === wanted).length;
  const [posts, unconfirmed, cancelled] = [countOf('free'), countOf('held'), countOf('cancelled')];
  const facts = [
    ...(cancelled > 0 ? [cancelledText(cancelled)] : []),
    ...(countOf('ended') > 0 ? [endedText(countOf('ended'))] : []),
    ...(posts > 0 ? [`${counted(posts)} for you`] : []),
    ...(unconfirmed > 0 ? [`${counted(unconfirmed)} still unconfirmed`] : []),
  ];
  const how = unconfirmed > 0 ? 'addressed and again' : 'addressed';
  const text = `plane3: ${facts.join(', and ')}. Call the tool inbox with ${how}.`;
  return { posts, unconfirmed, ...(cancelled > 0 && { cancelled }), text };
}

/** What a read of the history asks for, and where its next page begins. */
import { messageOf, Plane3Error } from '../errors/catalogue.ts';
import { mayMeanMonths, readPastTime } from '../times.ts';
import { LAST_TIME, SEARCH_MAX } from '../wire/ops/limits.ts';
import { agentNamed } from './agent-names.ts';

/**
 * The filters of `agent.history()`. A post has to match all of them. With `after`, `since` or `thread`, the read begins
 * there and goes forwards; otherwise it begins with the newest posts.
 */
export interface HistoryFilters<Time = number | Date | string> {
  /** Only posts above this sequence. */
  readonly after?: number | undefined;
  /** Only posts below this sequence. */
  readonly before?: number | undefined;
  /** Only posts that the broker has stored at or after this time: milliseconds since 1970, `12h`, `2026-12-30 14:00`, or ISO. */
  readonly since?: Time | undefined;
  /** Only posts that the broker has stored before this time, which is written like `since`. */
  readonly until?: Time | undefined;
  /** Only posts of this sender, given by its name or principal. */
  readonly from?: string | undefined;
  /** Only posts that contain this literal text in a text or data part, in any letter case. At most 200 characters. */
  readonly search?: string | undefined;
  /** Only the post with this sequence, the replies to it, the replies to those, and so on. */
  readonly thread?: number | undefined;
}
/** The filters of `agent.history()` after they were checked, with times in milliseconds since 1970. */
export type HistoryQuery = HistoryFilters<number>;

export const HISTORY_FILTERS = ['after', 'before', 'since', 'until', 'from', 'search', 'thread'] as const;

export const goesForwards = ({ after, since, thread }: HistoryQuery): boolean =>
  (after ?? since ?? thread) !== undefined;

/** The same query, for the posts beyond this sequence. */
export const continuedAt = (query: HistoryQuery, seq: number): HistoryQuery =>
  goesForwards(query) ? { ...query, after: seq } : { ...query, before: seq };

/**
 * Whether a post was stored within the query's times. A range of sequences does not ensure that: the broker's clock may have
 * been set back.
 */
export const isInTime = ({ since = 0, until = Number.POSITIVE_INFINITY }: HistoryQuery, storedAt = 0): boolean =>
  storedAt >= since && storedAt < until;

/**
 * Checks the filters, and fixes their times.
 * @param prefix What the caller puts before the name of a filter.
 * @throws Plane3Error `history.filter`.
 */
export function readFilters(filters: HistoryFilters, now: number, prefix = ''): HistoryQuery {
  const refuse = (name: keyof HistoryFilters, reason: string): never => {
    const input = String(filters[name]).slice(0, SEARCH_MAX);
    throw new Plane3Error('history.filter', { name: prefix + name, input, reason });
  };
  const sequence = (name: 'after' | 'before' | 'thread', least: number): number => {
    const seq = filters[name] ?? Number.NaN;
    return Number.isSafeInteger(seq) && seq >= least ? seq : refuse(name, `it is no whole number from ${least} on`);
  };
  const time = (name: 'since' | 'until'): number => {
    const given = filters[name];
    const read = readPastTime(String(given instanceof Date ? given.getTime() : given), now);
    return 'why' in read ? refuse(name, read.why) : Math.min(Math.max(0, read.at), LAST_TIME);
  };
  const readers = {
    after: () => sequence('after', 0),
    before: () => sequence('before', 1),
    thread: () => sequence('thread', 1),
    since: () => time('since'),
    until: () => time('until'),
    from: () => {
      try {
        return agentNamed(String(filters.from));
      } catch (error) {
        return refuse('from', messageOf(error).replace(/^".*" is/s, 'it is'));
      }
    },
    search: () => {
      const { search } = filters;
      const isValid = typeof search === 'string' && search !== '' && search.length <= SEARCH_MAX;
      return isValid ? search : refuse('search', `it has to be a text of 1 to ${SEARCH_MAX} characters`);
    },
  };
  const given = HISTORY_FILTERS.filter((name) => filters[name] != null);
  const query: HistoryQuery = Object.fromEntries(given.map((name) => [name, readers[name]()]));
  const { after = 0, before = Number.POSITIVE_INFINITY, since = -1, until = Number.POSITIVE_INFINITY } = query;
  if (before <= after) refuse('before', `it has to be above ${prefix}after`);
  if (until <= since) refuse('until', `it has to be later than ${prefix}since; a date means the start of that day`);
  return query;
}

/** The warnings about filters that `readFilters` has accepted, each beginning with the filter's name. */
export const filterWarnings = (filters: Pick<HistoryFilters, 'since' | 'until'>): string[] =>
  (['since', 'until'] as const).flatMap((name) => {
    const typed = String(filters[name]).trim().slice(0, SEARCH_MAX);
    return mayMeanMonths(typed) ? `${name} "${typed}": M means minutes, and is no month; for a month, write 30d` : [];
  });

/**
 * Reads the posts of several views in the order of their sequences. The broker takes one subject filter in a request, so each view
 * is read by itself. The walks share the bytes of one page, but each reads at least one post.
 */
import type { DatedPost, Posts, Walk } from '../../ports.ts';
import type { View } from '../../reader/access/history-view.ts';
import { allAnswered, answered } from '../../silence.ts';
import { chooseStretch } from './stretch.ts';

export interface ViewPorts {
  readonly posts: Pick<Posts, 'walk' | 'page' | 'frontier'>;
  maxPayload(): number;
}

/** The posts with after < seq < before. `limit`: about how many the reader will take. */
interface Range {
  readonly after: number;
  readonly before: number | undefined;
  readonly forwards: boolean;
  readonly limit: number;
}

/** Stands between two posts where the next would cost as much again as a whole request may read. */
export const COSTLY = Symbol('costly');

export function postsOf({ posts }: ViewPorts, views: readonly View[], range: Range): AsyncGenerator<DatedPost> {
  return merged(walksOf(posts, views, range), range.forwards);
}

function walksOf(posts: ViewPorts['posts'], views: readonly View[], range: Range): Walk[] {
  const [among, limit] = [views.length, Math.ceil(range.limit / views.length)];
  return views.map(({ floor, ...of }) =>
    posts.walk({ ...range, ...of, after: Math.max(range.after, floor), limit, among }),
  );
}

/**
 * As `postsOf`, for a search, which reads until the request's bytes are spent. A walk that goes back reads several posts only to
 * find its place. Where that matters, all views first read one common stretch forwards, which costs one further post each.
 */
export async function* searchedPostsOf(
  ports: ViewPorts,
  views: readonly View[],
  range: Range,
): AsyncGenerator<DatedPost | typeof COSTLY> {
  const stretch = range.forwards || views.length === 1 ? undefined : await lastStretch(ports, views, range);
  if (stretch === undefined) return yield* postsOf(ports, views, range);
  yield* stretch.posts.toReversed();
  if (stretch.after <= range.after) return;
  yield COSTLY;
  yield* postsOf(ports, views, { ...range, before: stretch.after + 1 });
}

/**
 * The posts at the end of the range that fill about one request, oldest first, and the sequence that they follow. Undefined if
 * there is no such stretch, or if it turns out to hold far more.
 */
async function lastStretch(
  ports: ViewPorts,
  views: readonly View[],
  range: Range,
): Promise<{ after: number; posts: DatedPost[] } | undefined> {
  const stretch = await chooseStretch(ports, views, range);
  if (stretch === undefined) return undefined;
  const { after, before } = stretch;
  const found: DatedPost[] = [];
  let room = stretch.mostBytes;
  for await (const post of postsOf(ports, views, { after, before, forwards: true, limit: stretch.limit })) {
    room -= post.data.length;
    if (room < 0) return undefined;
    found.push(post);
  }
  return { after, posts: found };
}

/**
 * Merges the posts of several iterators, one for each channel pattern, in the order of their sequences. Patterns may overlap,
 * so a post that comes from several iterators is yielded only once.
 */
async function* merged(walks: readonly Walk[], forwards: boolean): AsyncGenerator<DatedPost> {
  const lanes = walks.map((walk) => ({ walk, posts: [] as DatedPost[], at: 0, hasEnded: false }));
  const refill = async (lane: (typeof lanes)[number]): Promise<void> => {
    const { done = false, value } = await lane.walk.next();
    Object.assign(lane, { posts: [...lane.posts.slice(lane.at), ...answered(value ?? [])], at: 0, hasEnded: done });
  };
  for (;;) {
    if (lanes.some(({ posts, at, hasEnded }) => at === posts.length && !hasEnded)) {
      // Walks that have used most of their page read on in the same round trip.
      await allAnswered(lanes.filter(({ posts, at, hasEnded }) => 4 * at >= 3 * posts.length && !hasEnded).map(refill));
    }
    let first: DatedPost | undefined;
    for (const { posts, at } of lanes) {
      const head = posts[at];
      if (head && (!first || (forwards ? head.seq < first.seq : head.seq > first.seq))) first = head;
    }
    if (first === undefined) return;
    for (const lane of lanes) if (lane.posts[lane.at]?.seq === first.seq) lane.at++;
    yield first;
  }
}

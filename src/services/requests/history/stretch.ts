/**
 * Chooses the last stretch of a range in which several views together have about the posts of one request. The broker counts a
 * view's posts only together with sending the next one. So with small posts the stretch is counted, and with large ones it is guessed.
 */
import type { Posts } from '../../ports.ts';
import type { View } from '../../reader/access/history-view.ts';
import { allAnswered, answered } from '../../silence.ts';

type Reading = Pick<Posts, 'page' | 'frontier'>;

/** The posts with after < seq < before. `limit`: how many to ask for at first. Beyond `mostBytes`, it was a bad choice. */
interface Stretch {
  readonly after: number;
  readonly before: number;
  readonly limit: number;
  readonly mostBytes: number;
}

/** The most counts for one stretch. A walk that goes back reads about as many posts to find its place. */
const COUNTS = 6;

/** Undefined if none is found, or if the posts are so small that each view may as well find its own place. */
export async function chooseStretch(
  { posts, maxPayload }: { posts: Reading; maxPayload(): number },
  views: readonly View[],
  range: { after: number; before: number | undefined; limit: number },
): Promise<Stretch | undefined> {
  let sample = { first: 0, bytes: 0, count: 0 };
  for (const view of views) if (sample.count === 0) sample = await countAfter(posts, [view], range.after);
  const countingShare = (COUNTS * views.length * sample.bytes) / maxPayload();
  if (countingShare < 1 / COUNTS) return undefined;
  const { seq: last } = answered(await posts.frontier());
  const before = Math.min(last + 1, range.before ?? Number.POSITIVE_INFINITY);
  const wanted = Math.min(range.limit, Math.ceil(maxPayload() / sample.bytes));
  const density = Math.min(1, (views.length * sample.count) / (last - sample.first + 1));
  const after =
    countingShare < 1
      ? await countedStart(posts, views, { after: range.after, before, wanted })
      : Math.max(range.after, before - 1 - Math.ceil(wanted / density));
  const mostBytes = 2 * maxPayload() + views.length * sample.bytes;
  return after === undefined ? undefined : { after, before, limit: wanted, mostBytes };
}

/** A sequence that between half of `wanted` and `wanted` posts follow, or the start of the range. It is found by interpolation. */
async function countedStart(
  posts: Reading,
  views: readonly View[],
  { after, before, wanted }: { after: number; before: number; wanted: number },
): Promise<number | undefined> {
  const [later, all] = await allAnswered([countAfter(posts, views, before - 1), countAfter(posts, views, after)]);
  let [low, high] = [
    { seq: all.first - 1, count: all.count - later.count },
    { seq: before - 1, count: 0 },
  ];
  if (low.count <= wanted) return after;
  for (let counts = 2; counts < COUNTS && high.count < wanted / 2; counts++) {
    const aim = wanted * (1 - 1 / COUNTS);
    const seq = high.seq - Math.ceil(((high.seq - low.seq) * (aim - high.count)) / (low.count - high.count));
    const count = (await countAfter(posts, views, seq)).count - later.count;
    if (count > wanted) low = { seq, count };
    else high = { seq, count };
  }
  return high.count > 0 ? high.seq : undefined;
}

/** How many posts the views have after a sequence, the sequence of the first, and the size of the largest that was read. */
async function countAfter(posts: Reading, views: readonly View[], after: number) {
  const reads = views.map(({ floor, ...of }) => posts.page({ ...of, after: Math.max(after, floor), limit: 1 }));
  const pages = await allAnswered(reads);
  const firsts = pages.flatMap((page) => page.posts);
  return {
    first: Math.min(...firsts.map(({ seq }) => seq)),
    bytes: Math.max(0, ...firsts.map(({ data }) => data.length)),
    count: pages.reduce((sum, { left = 0 }) => sum + left, firsts.length),
  };
}

/**
 * Answers `readHistory` with one page of posts. Only channels that the caller may see are read, so the answer reveals nothing
 * about other channels, not even through its cursor, its `more` flag, or the point at which the page ends. The exception is
 * `agedOut`, which depends on the newest post of any channel that `--retain` has removed.
 */
import { goesForwards, isInTime } from '../../../domain/client/history-query.ts';
import { readJson, readPost } from '../../../domain/wire/message.ts';
import { HISTORY_DEFAULT } from '../../../domain/wire/ops/limits.ts';
import type { ArgsOf } from '../../../domain/wire/rail.ts';
import { readChatSubject } from '../../../domain/wire/subjects.ts';
import type { Posts } from '../../ports.ts';
import type { Scope, View } from '../../reader/access/history-view.ts';
import type { Answer } from '../../reader/access/released.ts';
import { allAnswered, answered } from '../../silence.ts';
import { PageFiller } from '../page-filler.ts';
import { PostFilter } from './post-filter.ts';
import { isAgedOut } from './trimmed.ts';
import { COSTLY, postsOf, searchedPostsOf, type ViewPorts } from './view-posts.ts';

type History = Answer<'readHistory'>;
type Args = ArgsOf<'readHistory'>;

export interface HistoryPorts extends ViewPorts {
  readonly space: string;
  readonly posts: ViewPorts['posts'] & Pick<Posts, 'firstSince' | 'trimmed'>;
}

/** A `readHistory` request stops after it has read this many posts, or as many bytes as fit into a reply. */
const MOST_READ = 4_000;
/** Among hidden posts, a page ends only at a multiple of this, so that its cursor names none of them. */
const STRIDE = 256;

/** Returns one page of posts, oldest first. If a post is too large for any reply, the page gives only its size. */
export async function readHistory(ports: HistoryPorts, scope: Scope, args: Args): Promise<History> {
  const { limit = HISTORY_DEFAULT, until } = args;
  const [forwards, filter] = [goesForwards(args), new PostFilter(args)];
  const page = new PageFiller<History['items'][number]>(ports.maxPayload());
  const { after, before } = await rangeOf(ports, scope, args);
  const { channel: hiddenChannel, floor: hiddenTo = -1 } = scope.hidden ?? {};
  const answer = (cursor?: number, complete = true): History => {
    const end =
      before !== undefined && before > hiddenTo ? { before } : { ...(args.before && { before: args.before }), until };
    const next = cursor !== undefined && { next: forwards ? { after: cursor, ...end } : { before: cursor } };
    const items = forwards ? page.items : page.items.toReversed();
    return { ...page.content, items, complete, more: next !== false, ...next };
  };
  const empty = async (): Promise<History> => ({
    ...answer(),
    ...((await isAgedOut(ports.posts, scope, args)) && { agedOut: true }),
  });
  if (after === undefined) return empty();

  const range = { after, before, forwards, limit: filter.chooses ? MOST_READ : limit + 1 };
  // If the caller asks for the newest posts without a filter, read at least `limit` posts, even if they are large or invalid.
  // A stock client may never ask for a second page, so it would miss posts if this one ended early.
  const leastRead = filter.chooses || forwards || before !== undefined ? 0 : limit;
  const read = { posts: 0, bytes: 0, seq: 0 };
  const taken = { posts: 0, seq: 0 };
  /** The hidden posts so far, and the sequence of the last post of any kind. */
  const passed = { posts: 0, bytes: 0, seq: 0 };
  const isSpent = ({ posts, bytes }: typeof read): boolean => posts >= MOST_READ || bytes >= ports.maxPayload();
  for await (const stored of (filter.chooses ? searchedPostsOf : postsOf)(ports, scope.views, range)) {
    if (stored === COSTLY) {
      if (read.posts > 0 && taken.posts < limit) return answer(read.seq);
      continue;
    }
    const { seq, subject, data, storedAt } = stored;
    if (seq <= hiddenTo && readChatSubject(ports.space, subject)?.channel === hiddenChannel) {
      const edge = Math.ceil(Math.min(passed.seq, seq) / STRIDE) * STRIDE;
      if (isSpent(passed) && edge < Math.max(passed.seq, seq)) return answer(forwards ? edge : edge + 1);
      Object.assign(passed, { posts: passed.posts + 1, bytes: passed.bytes + data.length, seq });
      continue;
    }
    if (isSpent(read) && read.posts >= leastRead) return answer(read.seq);
    Object.assign(read, { posts: read.posts + 1, bytes: read.bytes + data.length, seq });
    passed.seq = seq;
    if (filter.chooses && !filter.mayMatter(readJson(data))) continue;
    const post = readPost(ports.space, subject, data);
    const msg = post.kind === 'post' ? scope.release(seq, post.message) : undefined;
    if (msg === undefined || !filter.takes(msg) || !isInTime(args, storedAt)) continue;
    if (taken.posts === limit) return answer(taken.seq);
    if (!page.addPost({ seq, storedAt, msg })) return answer(taken.seq, false);
    Object.assign(taken, { posts: taken.posts + 1, seq });
  }
  if (read.posts === 0) return empty();
  return { ...answer(), ...(forwards && read.seq > taken.seq && { readTo: read.seq }) };
}

/**
 * The sequence of the first post that the caller may see and that was stored at or after this time. Posts up to the view's
 * `floor` are hidden from the caller, so their sequences must not be returned.
 */
async function firstOf({ posts }: HistoryPorts, { floor, ...of }: View, time: number): Promise<number | undefined> {
  const { seq } = answered(await posts.firstSince({ ...of, time }));
  if (seq === undefined || seq > floor) return seq;
  const { value } = await posts.walk({ ...of, after: floor, forwards: true, limit: 1 }).next();
  return answered(value ?? [])[0]?.seq;
}

/** Converts `since` and `until` into a range of sequences. The result has no `after` if all posts are older than `since`. */
async function rangeOf(ports: HistoryPorts, { views }: Scope, args: Args): Promise<Pick<Args, 'after' | 'before'>> {
  const firstSince = async (time: number): Promise<number> => {
    const firsts = await allAnswered(views.map((view) => firstOf(ports, view, time)));
    return Math.min(...firsts.map((seq) => seq ?? Number.POSITIVE_INFINITY));
  };
  const { since, until } = args;
  const after = Math.max(args.after ?? 0, since === undefined ? 0 : (await firstSince(since)) - 1);
  const end = until === undefined ? Number.POSITIVE_INFINITY : await firstSince(until);
  const before = Math.min(args.before ?? Number.POSITIVE_INFINITY, end);
  return { ...(Number.isFinite(after) && { after }), ...(Number.isFinite(before) && { before }) };
}

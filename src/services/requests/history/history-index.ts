/**
 * Finds posts in the history by their own id, by the id that they reply to, or by the id of their parent job. CHAT cannot be
 * searched by id, so a search reads it in order, and keeps an in-memory list of the ids that it sees. The next search reads
 * only the posts that match in that list, and those that are new. A match is always read from CHAT again, because the post may
 * have been removed since it was listed.
 */
import { linkOf } from '../../../domain/client/child.ts';
import { type Message, readPost } from '../../../domain/wire/message.ts';
import { ListCache } from '../../pending/list-cache.ts';
import { firstPage, HINT_BYTES, type Indexed, PostList } from '../../pending/post-list.ts';
import { pageOf, type ReadAt, readAt } from '../../pending/read-at.ts';
import type { Posts, StoredPost } from '../../ports.ts';
import type { View } from '../../reader/access/history-view.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';

/** The most posts that the index holds, in all its lists together. */
const MOST_INDEXED = 500_000;
/**
 * If a search starts near the end of the history, the ids that it reads are cached only if it has read at least this many
 * posts. Fewer are cheap to read again, and most searches for a recent reply read fewer.
 */
const LEAST_TAIL = 16;
/**
 * The index may cover only the newest part of a history, its "tail". A search that begins earlier has to read the gap up to
 * that tail. If the gap spans fewer sequences than this, the search requests only as many posts as it can hold, not a whole page.
 */
const SHORT_GAP = 256;

type Keyed = { readonly key: string; readonly list: PostList };

/**
 * The result of a search of the history up to the sequence `upTo`. It includes every post that refers to one of the ids that
 * were searched for, and may include others too.
 */
export interface Candidates {
  readonly posts: readonly { readonly stored: StoredPost; readonly message: Message }[];
  readonly upTo: number;
  readonly more: boolean;
}

export interface IndexPorts {
  readonly space: string;
  readonly posts: Pick<Posts, 'page'>;
  maxPayload(): number;
  readonly mostIndexed?: number;
}

export class HistoryIndex {
  readonly #ports: IndexPorts;
  readonly #lists: ListCache;

  constructor(ports: IndexPorts) {
    this.#ports = ports;
    this.#lists = new ListCache((ports.mostIndexed ?? MOST_INDEXED) * HINT_BYTES);
  }

  /**
   * Searches the history after the sequence `from` for posts that refer to one of `ids`, and returns one page of results. It
   * first reads the matches that the index knows. If those fit into the page, it also reads and indexes the next unindexed
   * posts.
   * @param history The part of the history to search. Its channel may be a pattern.
   * @param ids The ids to search for, shortened with `shortId`.
   */
  async search(history: View, ids: readonly string[], from: number, read: ReadAt = readAt): Promise<Candidates> {
    const { floor, ...filter } = history;
    const after = Math.max(from, floor);
    const { key, list, isNewTail, tail } = this.#listFor(history, after);
    const { readTo } = list;

    const hints = list.hints({ ids }).filter(({ seq }) => seq > after);
    const seqs = firstPage(hints, this.#ports.maxPayload());
    const listed = await this.#readAt(filter, seqs, read);
    for (const seq of seqs) if (!listed.has(seq)) list.noteGone(seq);
    const known = this.#valid([...listed.values()].sort((a, b) => a.seq - b.seq));
    if (seqs.length < hints.length) return { posts: known, upTo: Math.max(...seqs), more: true };

    const gapEnd = tail?.list.after ?? Number.POSITIVE_INFINITY;
    const limit = gapEnd - readTo < SHORT_GAP && { limit: Math.max(1, gapEnd - readTo) };
    const page = answered(await this.#ports.posts.page({ ...filter, after: readTo, ...limit }));
    const fresh = this.#valid(page.posts);
    const upTo = page.posts.at(-1)?.seq ?? readTo;
    if (tail !== undefined && (upTo >= gapEnd || !page.more)) {
      const isInGap = ({ stored }: { stored: StoredPost }): boolean => stored.seq <= gapEnd;
      list.addPage(fresh.filter(isInGap).map(indexed), gapEnd);
      tail.list.prepend(list);
      this.#lists.drop(key);
      this.#keep(tail.key, tail.list);
      const rest = await this.search(history, ids, Math.max(after, gapEnd), read);
      const inGap = [...known, ...fresh].filter(isInGap);
      return { ...rest, posts: [...inGap, ...rest.posts] };
    }
    const isShortTail = isNewTail && !page.more && page.posts.length < LEAST_TAIL;
    if (!isShortTail) {
      list.addPage(fresh.map(indexed), upTo);
      this.#keep(key, list);
    }
    return { posts: [...known, ...fresh], upTo, more: page.more };
  }

  /**
   * Chooses the cached list of post ids for a search that starts after the sequence `after`. Each searched part of the history
   * has one list that begins at its first post. A second list, the tail, serves searches that start beyond the end of the first
   * list, such as a search for the reply to an old job. A search that starts between the two gets a third list for that gap.
   * Once the gap is read, `search` joins that list to the front of the tail.
   */
  #listFor({ channel, sender, floor }: View, after: number): Keyed & { isNewTail: boolean; tail?: Keyed } {
    const wholeKey = `${channel} ${sender} ${floor}`;
    const whole = this.#lists.get<PostList>(wholeKey) ?? new PostList(floor);
    if (after <= whole.readTo) return { key: wholeKey, list: whole, isNewTail: false };
    const key = `${wholeKey} tail`;
    const tail = this.#lists.get<PostList>(key);
    if (tail === undefined || after > tail.readTo) return { key, list: new PostList(after), isNewTail: true };
    if (after >= tail.after) return { key, list: tail, isNewTail: false };
    const gapKey = `${wholeKey} gap`;
    const gap = this.#lists.get<PostList>(gapKey);
    const isCovered = gap !== undefined && gap.after <= after && after <= gap.readTo;
    return { key: gapKey, list: isCovered ? gap : new PostList(after), isNewTail: false, tail: { key, list: tail } };
  }

  async #readAt(filter: Omit<View, 'floor'>, seqs: number[], read: ReadAt): Promise<Map<number, StoredPost>> {
    const posts = new Map<number, StoredPost>();
    await read(
      seqs,
      async (range) => pageOf(answered(await this.#ports.posts.page({ ...filter, ...range })).posts),
      (post) => posts.set(post.seq, post),
    );
    return posts;
  }

  #valid(posts: readonly StoredPost[]): Candidates['posts'] {
    return posts.flatMap((stored) => {
      const read = readPost(this.#ports.space, stored.subject, stored.data);
      return read.kind === 'post' ? { stored, message: read.message } : [];
    });
  }

  /**
   * Caches a list of post ids, or drops it if it takes more than half of the index's capacity. Lists only grow, because the
   * index is not told when posts leave the history. The next search rebuilds a dropped list from the posts that still exist.
   */
  #keep(key: string, list: PostList): void {
    if (list.size > (this.#ports.mostIndexed ?? MOST_INDEXED) / 2) this.#lists.drop(key);
    else this.#lists.keep(key, list);
  }
}

function indexed({ stored: { seq, data }, message }: Candidates['posts'][number]): Indexed {
  const { id, replyTo } = message;
  const ids = { id: shortId(id), replyTo: replyTo && shortId(replyTo), parent: linkOf(message) };
  return { at: seq, seq, bytes: data.length, ...ids };
}

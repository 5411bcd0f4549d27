/** Reads the history page by page, from the daemon or from whatever answers as it does. */
import { continuedAt, goesForwards, type HistoryQuery } from '../domain/client/history-query.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { type ArgsOf, type DataOf, HISTORY_MAX, NAMED_MAX, REQUEST_MAX } from '../domain/wire/rail.ts';
import { PostFilter } from '../services/daemon/history/post-filter.ts';
import { shortId } from '../services/short-id.ts';
import type { HistoryPage } from './results.ts';

export type AskHistory = (args: ArgsOf<'readHistory'>) => Promise<DataOf<'readHistory'>>;
type Item = HistoryPage['items'][number];

export class HistoryPages {
  readonly #channel: string;
  readonly #query: HistoryQuery;
  #filter: PostFilter;

  /** @param channel It may be a pattern. */
  constructor(channel: string, query: HistoryQuery) {
    this.#channel = channel;
    this.#query = query;
    this.#filter = new PostFilter(query);
  }

  /**
   * The pages in the query's direction, until they have `limit` posts. A page may be empty although there are more.
   * @param perRequest Without it, the daemon refuses a limit that is too large for it.
   * @throws as `ask`; Plane3Error `history.no-post` for a thread.
   */
  read(ask: AskHistory, limit: number, perRequest: number = limit): AsyncGenerator<HistoryPage> {
    return this.#query.thread === undefined
      ? this.#posts(ask, limit, perRequest)
      : this.#thread(ask, limit, perRequest);
  }

  /** Whether the query has this post. It has to come after all that were read. */
  takes(item: Item): boolean {
    return this.#filter.takes(item.msg) && this.#isInRange(item);
  }

  async *#posts(ask: AskHistory, limit: number, perRequest: number): AsyncGenerator<HistoryPage> {
    const { after, before, since, until, ...filters } = this.#query;
    let [query, left] = [this.#query, limit];
    do {
      const { next, ...page } = await ask({ channel: this.#channel, ...query, limit: Math.min(left, perRequest) });
      if (next === undefined) return yield page;
      query = { ...filters, ...next };
      yield { ...page, next: query };
      left -= page.items.length + (page.omitted?.length ?? 0);
    } while (left > 0);
  }

  /** A reply is known only by the ids above it, so a thread is always read from its first post. The daemon keeps nothing. */
  async *#thread(ask: AskHistory, limit: number, perRequest: number): AsyncGenerator<HistoryPage> {
    const [channel, query] = [this.#channel, this.#query];
    const { thread: root = 0 } = query;
    const [first] = (await ask({ channel, after: root - 1, before: root + 1, limit: perRequest })).items;
    if (first === undefined) throw new Plane3Error('history.no-post', { channel, seq: root });
    const filter = new PostFilter({ ...query, below: [shortId(first.msg.id)] });
    this.#filter = filter;
    let [found, omitted] = [
      filter.matches(first.msg) && this.#isInRange(first) ? [first] : [],
      [] as HistoryPage['omitted'],
    ];
    let position: DataOf<'readHistory'>['next'] = { after: root, before: query.before, until: query.until };
    for (let [left, next] = [limit, query]; ; ) {
      const items = found.slice(0, left);
      const [last, isCut] = [items.at(-1), items.length < found.length];
      if (last !== undefined) next = continuedAt(query, last.seq);
      left -= items.length;
      const more = isCut || position !== undefined;
      yield { items, ...(omitted?.length && { omitted }), complete: true, more, ...(more && { next }) };
      if (isCut || position === undefined) return;
      const page: DataOf<'readHistory'> = await ask({ channel, ...position, ...belowOf(filter), limit: HISTORY_MAX });
      [found, position] = [page.items.filter((item) => this.takes(item)), page.next];
      omitted = page.omitted?.filter(({ seq }) => seq > (query.after ?? 0));
    }
  }

  #isInRange({ seq, storedAt = 0 }: Item): boolean {
    const { after = 0, before = Number.POSITIVE_INFINITY, since = 0, until = Number.POSITIVE_INFINITY } = this.#query;
    return seq > after && seq < before && storedAt >= since && storedAt < until;
  }
}

/** If the ids do not fit into a request, the daemon sends all posts, and they are chosen here. */
function belowOf({ thread: below }: PostFilter): { below?: string[] } {
  return below.length <= NAMED_MAX && Buffer.byteLength(JSON.stringify(below)) <= REQUEST_MAX / 2 ? { below } : {};
}

/**
 * Up to `limit` posts as one page. It ends sooner where a reply was full.
 * @param isLate Ends a search with what it has found.
 */
export async function readHistoryPage(
  ask: AskHistory,
  { channel, query, limit }: { channel: string; query: HistoryQuery; limit: number },
  isLate: () => boolean = () => false,
): Promise<HistoryPage> {
  const pages: HistoryPage[] = [];
  for await (const page of new HistoryPages(channel, query).read(ask, limit)) {
    pages.push(page);
    if (!page.complete || (query.thread === undefined && isLate())) break;
  }
  const items = (goesForwards(query) ? pages : pages.toReversed()).flatMap((page) => page.items);
  const omitted = pages.flatMap((page) => page.omitted ?? []);
  return { complete: true, ...pages.at(-1), items, ...(omitted.length > 0 && { omitted }) };
}

/**
 * The lists of the record. INBOX can only be read in order, so each message is read once into a list. A request reads a few
 * pages at most. Longer backlogs are listed outside of any request, one after the other and a page at a time.
 *
 * These lists keep hints in place of summaries, which would take four times the memory. They need no feed of removals, because each
 * hint is checked before it is used. And an agent can have any number of them, which each removal would have to visit.
 */
import { memberKey } from '../../domain/names.ts';
import { PARKED_MAX } from '../../domain/wire/parked.ts';
import type { Clock, Pause } from '../ports.ts';
import type { OwedCounts } from '../writer/owed.ts';
import type { ListCache } from './list-cache.ts';
import { PostList } from './post-list.ts';
import type { Summary } from './summary.ts';
import type { Scope, SummaryPage } from './summary-loader.ts';

export interface ListsPorts {
  readonly clock: Clock;
  readonly pause: Pause;
  readonly owed: Pick<OwedCounts, 'of'>;
  readPage(scope: Scope, range: { after: number; limit: number }): Promise<SummaryPage>;
}

const PAGE = 256;
const PAGES_PER_REQUEST = 2;
/** A listing rests for this share of each page's time. Otherwise every step of a request would wait behind a page. */
const REST_SHARE = 0.5;

const keyOf = ({ member, state, channel = '' }: Scope): string => `${state} ${memberKey(member)} ${channel}`;

export class PostLists {
  readonly #ports: ListsPorts;
  readonly #lists: ListCache;
  /** The keys of the long backlogs that are being listed, or wait for that. */
  readonly #queued = new Set<string>();
  #listing: Promise<unknown> = Promise.resolve();

  constructor(ports: ListsPorts, lists: ListCache) {
    this.#ports = ports;
    this.#lists = lists;
  }

  /** The complete list, with the posts that this call has read. `unknown`: it is not complete yet. */
  async complete(scope: Scope): Promise<{ list: PostList; fresh: Summary[] } | 'unknown'> {
    const key = keyOf(scope);
    if (this.#queued.has(key)) return 'unknown';
    const list = this.#listOf(scope);
    const fresh: Summary[] = [];
    for (let pages = 0; pages < PAGES_PER_REQUEST; pages++) {
      const page = await this.#extend(scope, list);
      fresh.push(...page.items);
      if (!page.more) return { list, fresh };
    }
    if (!this.#queued.has(key)) this.#queue(scope, list);
    return 'unknown';
  }

  /** Resolves when the listings that have begun or wait now have ended. */
  listed(): Promise<unknown> {
    return this.#listing;
  }

  #queue(scope: Scope, list: PostList): void {
    const { clock, pause } = this.#ports;
    const listRest = async (): Promise<void> => {
      for (;;) {
        const began = clock.now().monotonicMs;
        const page = await this.#extend(scope, list);
        if (!page.more) return;
        await pause(REST_SHARE * (clock.now().monotonicMs - began));
      }
    };
    // After silence or a failure, the next request reads the same page, and reports what happens.
    const dequeue = () => this.#queued.delete(keyOf(scope));
    this.#queued.add(keyOf(scope));
    this.#listing = this.#listing.then(listRest).then(dequeue, dequeue);
  }

  async #extend(scope: Scope, list: PostList): Promise<SummaryPage> {
    const page = await this.#ports.readPage(scope, { after: list.readTo, limit: PAGE });
    list.addPage(page.items, page.upTo);
    this.#lists.keep(keyOf(scope), list);
    return page;
  }

  /** A list is begun anew when it has far more posts than the store can have. */
  #listOf(scope: Scope): PostList {
    const stored = scope.state === 'parked' ? PARKED_MAX : this.#ports.owed.of(memberKey(scope.member));
    const list = this.#lists.get<PostList>(keyOf(scope));
    return list !== undefined && list.size <= 2 * stored + PAGE ? list : new PostList();
  }
}

/**
 * The lists of the record. INBOX can only be read in order, so each message is read once into a list. A request reads a few
 * pages at most. Longer backlogs are listed outside of any request, one after the other and a page at a time.
 */
import { memberKey } from '../../../domain/names.ts';
import { PARKED_MAX } from '../../../domain/wire/parked.ts';
import type { OwedCounts } from '../../writer/owed.ts';
import type { Listed, ListedPage, Scope } from './listed-posts.ts';
import { PostList, weightOf } from './post-list.ts';

export interface ListsPorts {
  readonly owed: Pick<OwedCounts, 'of'>;
  readPage(scope: Scope, range: { after: number; limit: number }): Promise<ListedPage>;
  /** Posts in all lists together. */
  readonly mostListed?: number;
}

const PAGE = 256;
const PAGES_PER_REQUEST = 2;
/** A listing rests for this share of each page's time. Otherwise every step of a request would wait behind a page. */
const REST_SHARE = 0.5;
/** Ten backlogs at the default quota, and some short ones. */
const MOST_LISTED = 1_100_000;

const keyOf = ({ member, state, channel = '' }: Scope): string => `${state} ${memberKey(member)} ${channel}`;

export class PostLists {
  readonly #ports: ListsPorts;
  /** The list that was used last is at the end. */
  readonly #lists = new Map<string, { list: PostList; weight: number }>();
  #weight = 0;
  /** The keys of the long backlogs that are being listed, or wait for that. */
  readonly #queued = new Set<string>();
  #listing: Promise<unknown> = Promise.resolve();

  constructor(ports: ListsPorts) {
    this.#ports = ports;
  }

  /** The complete list, with the posts that this call has read. `unknown`: it is not complete yet. */
  async complete(scope: Scope): Promise<{ list: PostList; fresh: Listed[] } | 'unknown'> {
    const key = keyOf(scope);
    if (this.#queued.has(key)) return 'unknown';
    const list = this.#listOf(scope);
    const fresh: Listed[] = [];
    for (let pages = 0; pages < PAGES_PER_REQUEST; pages++) {
      const page = await this.#extend(scope, list);
      fresh.push(...page.posts);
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
    const listRest = async (): Promise<void> => {
      for (;;) {
        const began = performance.now();
        const page = await this.#extend(scope, list);
        if (!page.more) return;
        const restMs = REST_SHARE * (performance.now() - began);
        await new Promise((rested) => setTimeout(rested, restMs).unref());
      }
    };
    // After silence or a failure, the next request reads the same page, and reports what happens.
    const dequeue = () => this.#queued.delete(keyOf(scope));
    this.#queued.add(keyOf(scope));
    this.#listing = this.#listing.then(listRest).then(dequeue, dequeue);
  }

  async #extend(scope: Scope, list: PostList): Promise<ListedPage> {
    const page = await this.#ports.readPage(scope, { after: list.readTo, limit: PAGE });
    list.addPage(page.posts, page.upTo);
    this.#keep(keyOf(scope), list);
    return page;
  }

  /** Nobody reports removals, so a list is begun anew when it has far more posts than the store can have. */
  #listOf(scope: Scope): PostList {
    const stored = scope.state === 'parked' ? PARKED_MAX : this.#ports.owed.of(memberKey(scope.member));
    const list = this.#lists.get(keyOf(scope))?.list;
    return list !== undefined && list.size <= 2 * stored + PAGE ? list : new PostList();
  }

  /**
   * Makes room by dropping the lists that were not used for longest. A quota may allow a list beyond the limit, so no list
   * counts for more than half of it.
   */
  #keep(key: string, list: PostList): void {
    const most = this.#ports.mostListed ?? MOST_LISTED;
    const weight = Math.min(weightOf(list, key), most / 2);
    this.#drop(key);
    this.#lists.set(key, { list, weight });
    this.#weight += weight;
    for (const oldest of this.#lists.keys()) {
      if (this.#weight <= most) break;
      this.#drop(oldest);
    }
  }

  #drop(key: string): void {
    this.#weight -= this.#lists.get(key)?.weight ?? 0;
    this.#lists.delete(key);
  }
}

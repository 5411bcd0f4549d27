/**
 * What the agents that take direct posts have pending or parked, for the operator's searches. The first search reads those
 * posts, and each later one reads what is new, for all agents at once. Nobody reports removals: the store's counts show them.
 */

import { groupedBy } from '../../../domain/grouped.ts';
import { type Member, memberOf } from '../../../domain/names.ts';
import type { RoutingIndex } from '../../../domain/writer/routing.ts';
import type { Pause } from '../../ports.ts';
import type { ListingPorts } from '../../reader/queries/listed-posts.ts';
import { answered } from '../../silence.ts';
import { briefly } from '../rails/short-waits.ts';
import { type OpenPost, openPostsOf, PAGE, type Place, readPage } from './open-post.ts';

export interface OpenPostsPorts extends ListingPorts {
  readonly index: Pick<RoutingIndex, 'acl'>;
  readonly mostBytes?: number;
  readonly pause: Pause;
}

/** One member's messages in one place, in the order of INBOX. */
export interface Shelf {
  readonly member: Member;
  readonly place: Place;
  readonly posts: Map<number, OpenPost | undefined>;
}

/** The members that have posts and take no direct ones. */
type Others = { readonly keys: readonly string[]; readonly posts: number };

/** `too-many`: the posts of these members do not fit. */
export type Inventory =
  | { readonly kind: 'listed'; readonly shelves: readonly Shelf[]; readonly others: Others }
  | { readonly kind: 'too-many'; readonly members: readonly Member[]; readonly others: Others };

type Counts = Readonly<Record<Place, ReadonlyMap<string, number>>>;

const MOST_BYTES = 128 * 2 ** 20;
/** What a post takes besides its texts. */
const POST_BYTES = 300;
/** Half of what the operator's command waits for an answer. */
const WAIT_MS = 5_000;
const PLACES = ['pending', 'parked'] as const;

function bytesOf(post: OpenPost | undefined): number {
  const texts = post && [post.channel, post.from, post.shownId, post.replyTo, post.parent?.uid, post.parent?.id];
  return (texts ?? []).reduce((sum, text = '') => sum + 2 * text.length, POST_BYTES);
}

const countOf = ({ pending, parked }: Counts, keys: readonly string[]): number =>
  keys.reduce((sum, key) => sum + (pending.get(key) ?? 0) + (parked.get(key) ?? 0), 0);

export class OpenPosts {
  readonly #ports: OpenPostsPorts;
  readonly #mostBytes: number;
  readonly #shelves = { pending: new Map<string, Shelf>(), parked: new Map<string, Shelf>() };
  #readTo = { pending: 0, parked: 0 };
  /** The members whose messages were passed by, because they took no direct posts. */
  #passed = new Set<string>();
  #bytes = 0;
  /** So many posts have not fitted, or cannot. */
  #tooMany: number;
  #updating: Promise<unknown> = Promise.resolve();
  /** Whether a search for removed posts has outlasted its caller, and still goes on. */
  #isOverdue = false;

  constructor(ports: OpenPostsPorts) {
    this.#ports = ports;
    this.#mostBytes = ports.mostBytes ?? MOST_BYTES;
    this.#tooMany = this.#mostBytes / POST_BYTES;
  }

  /**
   * It has every post that was stored before the call. `unknown`: a long backlog is still being read.
   * @param removed `dropped` costs a read for each member that has lost a post.
   */
  async inventory(removed: 'dropped' | 'tolerated'): Promise<Inventory | 'unknown'> {
    // The caller of an overdue search asks again. If each call began a search of its own, none might get an answer.
    const how = this.#isOverdue ? 'tolerated' : removed;
    const updated = this.#updating.then(() => this.#update(how));
    const ended = updated.catch(() => {});
    this.#updating = ended;
    if ((await briefly(this.#ports, updated, WAIT_MS)) !== undefined) return updated;
    if (how === 'dropped') {
      this.#isOverdue = true;
      void ended.then(() => {
        this.#isOverdue = false;
      });
    }
    return 'unknown';
  }

  readonly #isDirect = (key: string): boolean => Object(this.#ports.index.acl(memberOf(key))).direct === true;

  async #update(removed: 'dropped' | 'tolerated'): Promise<Inventory> {
    const read = answered(await this.#ports.entries.counts({}));
    const counts: Counts = { pending: read.counts, parked: read.parked ?? new Map() };
    const keys = [...new Set([...counts.pending.keys(), ...counts.parked.keys()])];
    const [direct, other] = [keys.filter(this.#isDirect), keys.filter((key) => !this.#isDirect(key))];
    const [total, others] = [countOf(counts, direct), { keys: other, posts: countOf(counts, other) }];
    if (direct.some((key) => this.#passed.has(key))) this.#clear();
    this.#passed = new Set(other);

    if (total < this.#tooMany) {
      const wasEmpty = this.#bytes === 0;
      // A page for each agent is cheaper than a long backlog of the others.
      const isCrowded = Math.min(others.posts, read.lastSeq - this.#readTo.pending) > PAGE * direct.length;
      await this.#addNew(read.lastSeq, isCrowded ? direct : undefined);
      if (this.#bytes <= this.#mostBytes) {
        await this.#dropRemoved(counts, read.lastSeq, removed);
        const shelves = PLACES.flatMap((place) => [...this.#shelves[place].values()]);
        return { kind: 'listed', shelves, others };
      }
      this.#clear();
      if (!wasEmpty) return this.#update(removed);
      this.#tooMany = total;
    }
    this.#clear();
    return { kind: 'too-many', members: direct.map((key) => memberOf(key)), others };
  }

  #clear(): void {
    for (const place of PLACES) this.#shelves[place].clear();
    this.#readTo = { pending: 0, parked: 0 };
    this.#bytes = 0;
  }

  /** @param oneByOne The keys of the members, if their entries up to `lastSeq` are to be read separately. */
  async #addNew(lastSeq: number, oneByOne: readonly string[] | undefined): Promise<void> {
    for (const key of oneByOne ?? []) await this.#addPages('pending', memberOf(key));
    if (oneByOne !== undefined) this.#readTo.pending = lastSeq;
    // A post moves to its new place before it leaves the old one, so one of three reads finds it.
    for (const place of [...PLACES, 'pending'] as const) {
      const upTo = await this.#addPages(place);
      this.#readTo[place] = Math.max(upTo, lastSeq);
    }
  }

  /** @returns The sequence up to which it has read. */
  async #addPages(place: Place, member?: Member): Promise<number> {
    for (let after = this.#readTo[place]; ; ) {
      const page = await readPage(this.#ports, place, after, member);
      for (const [key, stored] of groupedBy(page.stored, ({ key }) => key)) {
        if (!this.#isDirect(key)) {
          this.#passed.add(key);
          continue;
        }
        const posts = await openPostsOf(this.#ports, key, stored);
        this.#add(key, place, posts);
      }
      if (!page.more || page.upTo <= after || this.#bytes > this.#mostBytes) return page.upTo;
      after = page.upTo;
    }
  }

  #add(key: string, place: Place, posts: Shelf['posts']): void {
    const shelf = this.#shelves[place].get(key) ?? { member: memberOf(key), place, posts: new Map() };
    this.#shelves[place].set(key, shelf);
    for (const [at, post] of posts) {
      if (!shelf.posts.has(at)) this.#bytes += bytesOf(post);
      shelf.posts.set(at, post);
    }
  }

  /** @param counts Of the messages up to `lastSeq`. */
  async #dropRemoved(counts: Counts, lastSeq: number, removed: 'dropped' | 'tolerated'): Promise<void> {
    for (const [key, shelf] of PLACES.flatMap((place) => [...this.#shelves[place]])) {
      const count = this.#passed.has(key) ? 0 : (counts[shelf.place].get(key) ?? 0);
      const known = [...shelf.posts.keys()].filter((at) => at <= lastSeq);
      if (removed === 'tolerated' && count > 0 && known.length <= 2 * count + PAGE) continue;
      const gone = count === 0 ? known : await this.#findRemoved(shelf, known, known.length - count);
      for (const at of gone) {
        this.#bytes -= bytesOf(shelf.posts.get(at));
        shelf.posts.delete(at);
      }
      if (shelf.posts.size === 0) this.#shelves[shelf.place].delete(key);
    }
  }

  /**
   * Reads until so many of the known messages were missed. Most removals are at the front, where the member works, or at
   * the end, where it takes the replies to its questions.
   */
  async #findRemoved({ member, place }: Shelf, known: readonly number[], count: number): Promise<number[]> {
    const [front, rest] = [known.slice(0, PAGE), known.slice(PAGE)];
    let gone: number[] = [];
    for (let unread of [front, rest.slice(-PAGE), rest.slice(0, -PAGE)]) {
      while (gone.length < count && unread[0] !== undefined) {
        const after = unread[0] - 1;
        const page = await readPage(this.#ports, place, after, member);
        const there = new Set(page.stored.map(({ held }) => held.seq));
        const upTo = page.more && page.upTo > after ? page.upTo : Number.POSITIVE_INFINITY;
        gone = gone.concat(unread.filter((at) => at > after && at <= upTo && !there.has(at)));
        unread = unread.filter((at) => at > upTo);
      }
    }
    return gone;
  }
}

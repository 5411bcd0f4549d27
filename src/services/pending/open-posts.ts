/**
 * An in-memory list of the open (pending or parked) posts of all agents that accept direct posts, for the operator's job
 * searches. The first search reads all those posts. Each later search reads only the new ones, for all agents at once. The list
 * is not told when a post is removed; it notices that by comparing its own counts with those in the store.
 */

import { groupedBy } from '../../domain/grouped.ts';
import { type Member, memberOf } from '../../domain/names.ts';
import type { RoutingIndex } from '../../domain/writer/routing.ts';
import type { Pause } from '../ports.ts';
import { answered } from '../silence.ts';
import type { ListingPorts } from './listed-posts.ts';
import { type OpenPost, openPostsOf, PAGE, type Place, readPage } from './open-post.ts';

export interface OpenPostsPorts extends ListingPorts {
  readonly index: Pick<RoutingIndex, 'acl'>;
  readonly mostBytes?: number;
  readonly pause: Pause;
}

/** One member's pending posts, or its parked posts, keyed and ordered by their sequences in INBOX. */
export interface Shelf {
  readonly member: Member;
  readonly place: Place;
  readonly posts: Map<number, OpenPost | undefined>;
}

/**
 * The members that have pending or parked posts but do not accept direct posts, and the total number of those posts.
 * `OpenPosts` does not list them.
 */
type Others = { readonly keys: readonly string[]; readonly posts: number };

/** The pending and parked posts of all members that accept direct posts, or `too-many` if they exceed the memory limit. */
export type Inventory =
  | { readonly kind: 'listed'; readonly shelves: readonly Shelf[]; readonly others: Others }
  | { readonly kind: 'too-many'; readonly members: readonly Member[]; readonly others: Others };

type Counts = Readonly<Record<Place, ReadonlyMap<string, number>>>;

const MOST_BYTES = 128 * 2 ** 20;
/** The estimated memory that one post takes in `OpenPosts`, not counting its strings. */
const POST_BYTES = 300;
/**
 * How long a request waits for `OpenPosts` to be updated: half as long as the operator's command waits for the daemon's answer.
 */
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
  /** The members whose posts were left out of this list, because they did not accept direct posts when INBOX was read. */
  #passed = new Set<string>();
  #bytes = 0;
  /** A number of posts that is known to exceed the memory limit. If the store has this many or more, they are not even read. */
  #tooMany: number;
  #updating: Promise<unknown> = Promise.resolve();
  /** Whether an update is still looking for removed posts, although the request that began it has stopped waiting. */
  #isOverdue = false;

  constructor(ports: OpenPostsPorts) {
    this.#ports = ports;
    this.#mostBytes = ports.mostBytes ?? MOST_BYTES;
    this.#tooMany = this.#mostBytes / POST_BYTES;
  }

  /**
   * Updates the in-memory list of pending and parked posts, and returns it. It then has every such post that was stored before
   * the call. Returns `unknown` if a long backlog is still being read.
   * @param removed What happens to listed posts that have left the store. With `dropped` they leave the list too, which costs a
   *   read for each member that has such a post. With `tolerated`, some may stay in the list.
   */
  async inventory(removed: 'dropped' | 'tolerated'): Promise<Inventory | 'unknown'> {
    // A caller that got `unknown` asks again. If each repeated call began another slow search for removed posts, every call
    // might time out. So while one such search is overdue, no new one begins.
    const how = this.#isOverdue ? 'tolerated' : removed;
    const updated = this.#updating.then(() => this.#update(how));
    const ended = updated.catch(() => {});
    this.#updating = ended;
    if ((await Promise.race([updated, this.#ports.pause(WAIT_MS)])) !== undefined) return updated;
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
      // If the members that accept no direct posts have a long backlog, reading all of INBOX would mostly fetch their entries.
      // It is then cheaper to read separately for each agent that does accept direct posts.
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

  /**
   * Adds the posts that were stored since the last update.
   * @param oneByOne If given, the entries up to `lastSeq` are read separately for each of these members, not for all at once.
   */
  async #addNew(lastSeq: number, oneByOne: readonly string[] | undefined): Promise<void> {
    for (const key of oneByOne ?? []) await this.#addPages('pending', memberOf(key));
    if (oneByOne !== undefined) this.#readTo.pending = lastSeq;
    // Parking or retrying a post moves it between pending and parked: it is stored in the new place before it leaves the old
    // one. So reading the pending posts, then the parked ones, and then the pending ones again cannot miss it.
    for (const place of [...PLACES, 'pending'] as const) {
      const upTo = await this.#addPages(place);
      this.#readTo[place] = Math.max(upTo, lastSeq);
    }
  }

  /**
   * Reads the new pending posts, or the new parked posts, and adds them. Returns the sequence in INBOX up to which it has read.
   */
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

  /**
   * Drops from the in-memory list the posts that are no longer in the store.
   * @param counts How many pending and parked posts the store has for each member, up to the sequence `lastSeq` of INBOX.
   */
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
   * Finds which of the `known` sequences have left INBOX, and stops once it has found `count` of them. It checks the oldest and
   * the newest posts before those in the middle, because most removals happen there: a member works on its oldest posts, and
   * the replies that it waits for are its newest.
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

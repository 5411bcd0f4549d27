/**
 * An in-memory list of the open (pending or parked) posts of all agents that accept direct posts, for the operator's job
 * searches. The first search reads all those posts. Each later search reads only the new ones, for all agents at once. Other
 * processes remove entries too, and the feed has no parked posts, so the list also compares its counts with those in the store.
 */

import { type Member, memberKey, memberOf } from '../../domain/names.ts';
import { setAsideOf } from '../../domain/wire/parked.ts';
import type { RoutingIndex } from '../../domain/writer/routing.ts';
import type { Entries, Pause } from '../ports.ts';
import { answered } from '../silence.ts';
import { OpenSummaries, type PendingCache } from './pending-cache.ts';
import { type InboxMessage, SUMMARY_BYTES, type Summary } from './summary.ts';
import { SummaryList } from './summary-list.ts';
import type { Scope } from './summary-loader.ts';

export interface OpenPostsPorts {
  readonly entries: Entries;
  readonly pending: PendingCache;
  readonly index: Pick<RoutingIndex, 'acl'>;
  readonly pause: Pause;
}

type Place = Scope['state'];
/** One member's pending posts, or its parked posts, in the order of INBOX. */
export type Shelf = Scope & { readonly summaries: readonly Summary[] };

/**
 * The members that have pending or parked posts but do not accept direct posts, and the total number of those posts.
 * `OpenPosts` does not list them.
 */
type Others = { readonly keys: readonly string[]; readonly posts: number };

/** The pending and parked posts of all members that accept direct posts, or `too-many` if they exceed the memory limit. */
export type Inventory =
  | { readonly kind: 'listed'; readonly shelves: readonly Shelf[]; readonly others: Others }
  | { readonly kind: 'too-many'; readonly members: readonly Member[]; readonly others: Others };

type OnRemoved = 'dropped' | 'tolerated';
type Counts = Readonly<Record<Place, ReadonlyMap<string, number>>>;

const PAGE = 1_000;
/**
 * How long a request waits for `OpenPosts` to be updated: half as long as the operator's command waits for the daemon's answer.
 */
const WAIT_MS = 5_000;
const PLACES = ['pending', 'parked'] as const;

const listsIn = (open: OpenSummaries): (Scope & { key: string; list: SummaryList })[] =>
  PLACES.flatMap((state) => [...open[state]].map(([key, list]) => ({ key, member: memberOf(key), state, list })));

/** The reason for which a post was parked can be far longer than its summary. */
const withoutReason = ({ note, ...message }: InboxMessage): InboxMessage =>
  note === undefined ? message : { ...message, note: { reason: '', exitCode: note.exitCode, waitsFor: note.waitsFor } };

const countOf = ({ pending, parked }: Counts, keys: readonly string[]): number =>
  keys.reduce((sum, key) => sum + (pending.get(key) ?? 0) + (parked.get(key) ?? 0), 0);

export class OpenPosts {
  readonly #ports: OpenPostsPorts;
  readonly #mostBytes: number;
  /** The members whose posts were left out of this list, because they did not accept direct posts when INBOX was read. */
  #passed = new Set<string>();
  /** A number of posts that is known to exceed the memory limit. If the store has this many or more, they are not even read. */
  #tooMany: number;
  #updating: Promise<unknown> = Promise.resolve();
  /** Whether an update is still looking for removed posts, although the request that began it has stopped waiting. */
  #isOverdue = false;

  constructor(ports: OpenPostsPorts) {
    this.#ports = ports;
    this.#mostBytes = ports.pending.lists.mostOfOne;
    this.#tooMany = this.#mostBytes / SUMMARY_BYTES;
  }

  /**
   * Updates the in-memory list of pending and parked posts, and returns it. It then has every such post that was stored before
   * the call. Returns `unknown` if a long backlog is still being read.
   * @param removed What happens to listed posts that have left the store. With `dropped` they leave the list too, which costs a
   *   read for each member that has such a post. With `tolerated`, some may stay in the list.
   */
  async inventory(removed: OnRemoved): Promise<Inventory | 'unknown'> {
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

  async #update(removed: OnRemoved): Promise<Inventory> {
    const read = answered(await this.#ports.entries.counts({}));
    const counts: Counts = { pending: read.counts, parked: setAsideOf(read) };
    const keys = [...new Set([...counts.pending.keys(), ...counts.parked.keys()])];
    const [direct, other] = [keys.filter(this.#isDirect), keys.filter((key) => !this.#isDirect(key))];
    const [total, others] = [countOf(counts, direct), { keys: other, posts: countOf(counts, other) }];
    const kept = direct.some((key) => this.#passed.has(key)) ? undefined : this.#ports.pending.open;
    const open = kept ?? new OpenSummaries();
    this.#ports.pending.open = open;
    this.#passed = new Set(other);

    if (total < this.#tooMany) {
      const wasEmpty = open.memory === 0;
      // If the members that accept no direct posts have a long backlog, reading all of INBOX would mostly fetch their entries.
      // It is then cheaper to read separately for each agent that does accept direct posts.
      const isCrowded = Math.min(others.posts, read.lastSeq - open.readTo.pending) > PAGE * direct.length;
      await this.#addNew(open, read.lastSeq, isCrowded ? direct : undefined);
      if (open.memory <= this.#mostBytes) {
        await this.#dropRemoved(open, counts, read.lastSeq, removed);
        const shelves = listsIn(open).map(({ member, state, list }) => ({ member, state, summaries: list.summaries }));
        return { kind: 'listed', shelves, others };
      }
      this.#ports.pending.open = new OpenSummaries();
      if (!wasEmpty) return this.#update(removed);
      this.#tooMany = total;
    }
    this.#ports.pending.open = new OpenSummaries();
    return { kind: 'too-many', members: direct.map((key) => memberOf(key)), others };
  }

  /**
   * Adds the posts that were stored since the last update.
   * @param oneByOne If given, the entries up to `lastSeq` are read separately for each of these members, not for all at once.
   */
  async #addNew(open: OpenSummaries, lastSeq: number, oneByOne: readonly string[] | undefined): Promise<void> {
    for (const key of oneByOne ?? []) await this.#addPages(open, 'pending', memberOf(key));
    if (oneByOne !== undefined) open.readTo.pending = lastSeq;
    // Parking or retrying a post moves it between pending and parked: it is stored in the new place before it leaves the old
    // one. So reading the pending posts, then the parked ones, and then the pending ones again cannot miss it.
    for (const place of [...PLACES, 'pending'] as const) {
      const upTo = await this.#addPages(open, place);
      open.readTo[place] = Math.max(upTo, lastSeq);
    }
  }

  /**
   * Reads the new pending posts, or the new parked posts, and adds them. Returns the sequence in INBOX up to which it has read.
   */
  async #addPages(open: OpenSummaries, state: Place, member?: Member): Promise<number> {
    const { loader } = this.#ports.pending;
    for (let after = open.readTo[state]; ;) {
      const page = await loader.messages({ state, ...(member && { member }) }, { after, limit: PAGE });
      for (const [key, messages] of Map.groupBy(page.items, (each) => memberKey(each.member))) {
        if (!this.#isDirect(key)) {
          this.#passed.add(key);
          continue;
        }
        const summaries = await loader.summariesOf(messages.map(withoutReason));
        const list = open[state].get(key) ?? new SummaryList();
        for (const [n, { held }] of messages.entries()) list.set(held.seq, summaries[n]);
        open[state].set(key, list);
      }
      this.#ports.pending.open = open;
      if (!page.more || page.upTo <= after || open.memory > this.#mostBytes) return page.upTo;
      after = page.upTo;
    }
  }

  /**
   * Drops from the in-memory list the posts that are no longer in the store.
   * @param counts How many pending and parked posts the store has for each member, up to the sequence `lastSeq` of INBOX.
   */
  async #dropRemoved(open: OpenSummaries, counts: Counts, lastSeq: number, removed: OnRemoved): Promise<void> {
    for (const { key, list, ...scope } of listsIn(open)) {
      const count = this.#passed.has(key) ? 0 : (counts[scope.state].get(key) ?? 0);
      const known = list.seqs.filter((at) => at <= lastSeq);
      if (removed === 'tolerated' && count > 0 && known.length <= 2 * count + PAGE) continue;
      list.delete(count === 0 ? known : await this.#findRemoved(scope, known, known.length - count));
      if (list.memory === 0) open[scope.state].delete(key);
    }
  }

  /**
   * Finds which of the `known` sequences have left INBOX, and stops once it has found `count` of them. It checks the oldest and
   * the newest posts before those in the middle, because most removals happen there: a member works on its oldest posts, and
   * the replies that it waits for are its newest.
   */
  async #findRemoved(scope: Scope, known: readonly number[], count: number): Promise<number[]> {
    const [front, rest] = [known.slice(0, PAGE), known.slice(PAGE)];
    let gone: number[] = [];
    for (let unread of [front, rest.slice(-PAGE), rest.slice(0, -PAGE)]) {
      while (gone.length < count && unread[0] !== undefined) {
        const after = unread[0] - 1;
        const page = await this.#ports.pending.loader.messages(scope, { after, limit: PAGE });
        const there = new Set(page.items.map(({ held }) => held.seq));
        const upTo = page.more && page.upTo > after ? page.upTo : Number.POSITIVE_INFINITY;
        gone = gone.concat(unread.filter((at) => at > after && at <= upTo && !there.has(at)));
        unread = unread.filter((at) => at > upTo);
      }
    }
    return gone;
  }
}

/**
 * Finds a member's pending and parked posts by their sequences or ids. A list says where to look (`post-lists.ts`); the
 * store says what is there. The broker gives no message without its body, and an open job is looked up every few seconds, so
 * the summaries of pending posts that were found are kept as *known*.
 */
import { recipientOf } from '../../domain/client/direct.ts';
import { type Member, memberKey, memberOf } from '../../domain/names.ts';
import type { HeldCopy, HeldEntry } from '../ports.ts';
import { type BodyPorts, withPosts } from '../reader/hand-off/bodies.ts';
import { answered } from '../silence.ts';
import type { PendingCache } from './pending-cache.ts';
import type { Hint, PostKeys } from './post-list.ts';
import { type ListsPorts, PostLists } from './post-lists.ts';
import { type ReadAt, readAt } from './read-at.ts';
import { type OwedPorts, stillPending } from './still-pending.ts';
import { outlineOf, type Summary, summaryOf } from './summary.ts';
import type { Scope } from './summary-loader.ts';

export type RecordPorts = OwedPorts & BodyPorts & Omit<ListsPorts, 'readPage'> & { readonly pending: PendingCache };

export type Query = PostKeys & {
  readonly member: Member;
  /** Undefined: any. All of the member's backlog is then listed. */
  readonly channel: string | undefined;
  /** The posts will be removed by their sequences in INBOX, so each is read now, however large it is. */
  readonly isForRemoval?: boolean;
  /** The answer is only shown, and will be asked for again, so no known post is read, however small it is. */
  readonly isLook?: boolean;
  /** Default: one page after the other. */
  readonly readAt?: ReadAt;
};

export interface Found extends Summary {
  readonly state: Scope['state'];
  /** A reader has had the pending post. */
  readonly delivered?: boolean;
}
/** `unknown`: a long backlog is still being listed. */
type Outcome<T> = T[] | 'unknown';
type Filter = (post: Summary) => boolean;

/** A larger post is read again only for its removal. */
const LARGE_BYTES = 4_096;

/** A post moves to its new place before it leaves the old one, so one of three reads finds it. */
const PLACES = ['pending', 'parked', 'pending'] as const;

/** The subjects of parked posts cannot be filtered by channel. */
const scopeOf = ({ member, channel }: Query, state: Scope['state']): Scope =>
  state === 'parked' ? { member, state } : { member, state, channel };

export class PostRecord {
  readonly #ports: RecordPorts;
  readonly #lists: PostLists;

  constructor(ports: RecordPorts) {
    this.#ports = ports;
    this.#lists = new PostLists({ ...ports, readPage: this.#readPage }, ports.pending.lists);
  }

  /** Resolves when it is worth asking again after `unknown`. */
  listed(): Promise<unknown> {
    return this.#lists.listed();
  }

  /** The writer has stored an entry. A direct post is likely to be asked about. */
  entered(key: string, held: HeldEntry): void {
    if (recipientOf(held.entry?.channel ?? '') === undefined) return;
    const summary = summaryOf({ member: memberOf(key), held }, outlineOf(held));
    if (summary !== undefined) this.#ports.pending.known(key).set(summary.at, summary);
  }

  /** The posts of these copies, as far as they are known. It reads nothing: a post is pending while it has a copy. */
  ofCopies(member: Member, copies: readonly HeldCopy[]): Found[] {
    const known = this.#ports.pending.known(memberKey(member));
    return copies.flatMap((copy) => {
      const post = known.get(copy.entrySeq);
      return post?.seq === copy.postSeq && post.channel === copy.channel ? { ...post, state: 'pending' as const } : [];
    });
  }

  /** The posts that `find` would read. */
  async hints(query: Query): Promise<Outcome<Hint>> {
    const hints = new Map<number, Hint>();
    for (const state of PLACES) {
      const read = await this.#lists.complete(scopeOf(query, state));
      if (read === 'unknown') return read;
      for (const hint of read.list.hints(query)) hints.set(hint.at, hint);
    }
    return [...hints.values()];
  }

  /** @param isWanted Has to compare the ids of a query, because the lists have only their hashes. */
  async find(query: Query, isWanted: Filter, places: readonly Scope['state'][] = PLACES): Promise<Outcome<Found>> {
    const seen = new Set<number>();
    let found: Found[] = [];
    for (const state of places) {
      const scope = scopeOf(query, state);
      const reading = this.#stored(scope, query, seen);
      const stored = await this.#remember(scope, reading, (summaries) => (summaries === 'unknown' ? [] : summaries));
      if (stored === 'unknown') return stored;
      for (const { at } of stored) seen.add(at);
      const wanted = stored.filter((post) => post.channel === (query.channel ?? post.channel) && isWanted(post));
      const here =
        state === 'parked' ? wanted.map((post) => ({ ...post, state })) : await this.#unconfirmed(query, wanted);
      found = [...found, ...here];
    }
    return found;
  }

  /** The post itself, also if it was parked or retried meanwhile; undefined if it has gone. */
  async read(member: Member, found: Found): Promise<Uint8Array | undefined> {
    const post = await this.#readAt(member, found);
    if (post !== undefined) return post;
    const { channel, seq, id, at } = found;
    const moved = await this.find({ member, channel, seqs: [seq] }, (each) => each.id === id && each.at > at);
    return moved === 'unknown' || moved[0] === undefined ? undefined : this.read(member, moved[0]);
  }

  async #readAt(member: Member, { at, state }: Found): Promise<Uint8Array | undefined> {
    const { items } = await this.#ports.pending.loader.messages({ member, state }, { after: at - 1, limit: 1 });
    const there = items.flatMap(({ held }) => (held.seq === at ? held : []));
    return answered(await withPosts(this.#ports, there)).entries[0]?.post;
  }

  /** What the store has where the list points to, in the order of INBOX. */
  async #stored(scope: Scope, query: Query, except: ReadonlySet<number>): Promise<Outcome<Summary>> {
    const complete = await this.#lists.complete(scope);
    if (complete === 'unknown') return complete;
    const { list, fresh } = complete;
    const hints = list.hints(query).filter(({ at }) => !except.has(at));
    const there = new Map(fresh.map((post) => [post.at, post]));
    const known = this.#ports.pending.known(memberKey(scope.member));
    for (const { at } of query.isForRemoval ? [] : hints) {
      const summary = known.get(at);
      if (summary !== undefined && (query.isLook || summary.bytes > LARGE_BYTES)) there.set(at, summary);
    }
    const unread = hints.flatMap(({ at }) => (there.has(at) ? [] : at));
    await (query.readAt ?? readAt)(
      unread,
      async (range) => {
        const page = await this.#readPage(scope, range);
        return { messages: new Map(page.items.map((post) => [post.at, post])), upTo: page.upTo };
      },
      (post) => there.set(post.at, post),
    );
    const stored: Summary[] = [];
    for (const { at, seq } of hints) {
      const post = there.get(at);
      if (post?.seq === seq) stored.push(post);
      else list.noteGone(at);
    }
    return stored.sort((a, b) => a.at - b.at);
  }

  async #unconfirmed({ member, isForRemoval = false }: Query, posts: readonly Summary[]): Promise<Found[]> {
    const pending = await stillPending(this.#ports, member, posts, { withUnmarked: isForRemoval });
    return posts.flatMap((post) =>
      pending.has(post.at) ? { ...post, state: 'pending', delivered: pending.get(post.at) === true } : [],
    );
  }

  readonly #readPage: ListsPorts['readPage'] = (scope, range) => {
    const reading = this.#ports.pending.loader.page(scope, range);
    return this.#remember(scope, reading, ({ items }) => items.filter(({ bytes }) => bytes > LARGE_BYTES));
  };

  #remember<T>({ member, state }: Scope, reading: Promise<T>, postsIn: (read: T) => readonly Summary[]): Promise<T> {
    return state === 'pending' ? this.#ports.pending.known(memberKey(member)).fill(reading, postsIn) : reading;
  }
}

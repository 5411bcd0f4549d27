/**
 * Buffers the posts that arrived live or as backfill, until they surface (go to the caller) or their durable copies replace them.
 *
 *   Q1  The posts of a channel surface in the order in which they were queued, except for those that are delayed.
 *   Q2  A post that should get a durable copy surfaces from this queue only if no daemon is making copies, and no other copy is
 *       waiting to be read.
 *   Q3  A post that may get a copy waits until it is clear that it gets none: a later post's copy has come, or no copy
 *       has come for a second.
 *   Q4  The queue is bounded. The oldest posts are dropped, because live delivery is at-most-once.
 *   Q5  A post from before a reconnect waits until the daemon was asked about its channel: the grant may have been narrowed.
 */
import type { Message } from '../../domain/wire/message.ts';

/**
 * Whether a post that arrived live or as backfill will also arrive as a durable copy.
 *
 *   expected   the membership is durable
 *   possible   the membership may have been durable, or the post mentions the agent on a live channel
 *   none       the post gets no copy
 *   precedes   the post gets no copy, and is older than the channel's copies, so it surfaces before them
 */
export type CopyOutlook = 'expected' | 'possible' | 'none' | 'precedes';

/**
 * How a channel's posts currently reach the agent.
 *
 *   copies     a daemon makes a copy of each post
 *   live       the channel is live; a daemon copies only mentions
 *   unserved   no daemon makes copies
 */
export type Route = 'copies' | 'live' | 'unserved';

export interface Uncopied {
  readonly message: Message;
  /** Sequence in the stream CHAT, which is known for backfill only. */
  readonly seq: number | null;
  readonly copy: CopyOutlook;
}

interface Queued extends Uncopied {
  readonly key: string;
  readonly queuedAt: number;
  readonly notBefore: number;
  copy: CopyOutlook;
  /**
   * The daemon's latest answer on whether the post's channel gets copies (`is`), and when it first gave that answer (`since`).
   * Undefined until the daemon has been asked about this post.
   */
  route?: { readonly is: Route; readonly since: number };
  isDoubted?: boolean;
}

interface Channel {
  readonly posts: Map<string, Queued>;
  lastCopyAt: number;
}

/** A live post that may still get a durable copy is delivered once its channel has had no copy for this long (rule Q3 above). */
const QUIET_MS = 1_000;

export class LiveQueue {
  readonly #channels = new Map<string, Channel>();
  /** The posts of all channels, oldest first. */
  readonly #all = new Set<Queued>();
  readonly #limit: number;
  readonly #dropped: () => void;

  constructor(of: { limit: number; dropped(): void }) {
    this.#limit = of.limit;
    this.#dropped = of.dropped;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  /**
   * Whether some queued post may become deliverable just because time passes. That is not so for a post that expects a durable
   * copy, until the daemon has been asked whether the copy will come.
   */
  get isTimed(): boolean {
    for (const { copy, route } of this.#all) if (copy !== 'expected' || route !== undefined) return true;
    return false;
  }

  /** Whether some post is about to be delivered or replaced by its durable copy, in which case a read should not end yet. */
  get isUndecided(): boolean {
    const now = performance.now();
    return [...this.#all].some(
      ({ copy, route, notBefore }) => notBefore <= now || (copy === 'expected' && route === undefined),
    );
  }

  add(key: string, { message, seq, copy }: Uncopied, delayMs: number): void {
    const channel = this.#channels.get(message.channel) ?? { posts: new Map(), lastCopyAt: 0 };
    if (channel.posts.has(key)) return;
    const queuedAt = performance.now();
    const post: Queued = { key, message, seq, copy, queuedAt, notBefore: queuedAt + delayMs };
    this.#channels.set(message.channel, channel);
    channel.posts.set(key, post);
    this.#all.add(post);
    if (this.#all.size <= this.#limit) return;
    // The queue is over its limit. Prefer to drop a post that expects a durable copy, because the reader still gets that copy.
    for (const each of this.#all) if (each.copy === 'expected') return this.#remove(each);
    const [oldest = post] = this.#all;
    this.#remove(oldest);
    this.#dropped();
  }

  /**
   * A post that arrives live waits in this queue, because a durable copy of it may follow. This removes the post that the copy
   * replaces. Copies arrive in order, so an older post that only might have got a copy is now known to get none.
   * @param copy `copy.heardAt` is when the same post arrived live, if it did. Live posts have no sequence, so this time is used
   *   to tell which of them are older than the copy.
   */
  copyArrived(copy: { channel: string; key: string; seq: number; heardAt: number | undefined }): void {
    const channel = this.#channels.get(copy.channel);
    if (channel === undefined) return;
    channel.lastCopyAt = performance.now();
    for (const post of channel.posts.values()) {
      if (post.key === copy.key) return this.#remove(post);
      const isOlder = post.seq === null ? post.queuedAt < (copy.heardAt ?? 0) : post.seq < copy.seq;
      if (isOlder && post.copy !== 'expected') post.copy = 'precedes';
    }
  }

  /** Returns the channels whose oldest queued post was added at or before the time `since`. */
  channelsWaiting(since: number): string[] {
    return [...this.#channels].flatMap(([name, { posts }]) => {
      const [oldest] = posts.values();
      return oldest !== undefined && oldest.queuedAt <= since ? [name] : [];
    });
  }

  /**
   * Applies the daemon's answer on how a channel is delivered (`route`) to those of its posts that were queued up to the time
   * `before`. A post whose durable copy is now certain to come is removed from the queue.
   */
  routed(channel: string, route: Route, before: number): void {
    for (const post of this.#channels.get(channel)?.posts.values() ?? []) {
      if (post.queuedAt > before) return;
      post.isDoubted = false;
      if (post.route?.is !== route) post.route = { is: route, since: performance.now() };
      if (post.copy !== 'expected') continue;
      if (route === 'copies') this.#remove(post);
      if (route === 'live') post.copy = 'none';
    }
  }

  /** Holds the queued posts back until `routed` is called for them. */
  doubt(): void {
    for (const post of this.#all) post.isDoubted = true;
  }

  drop(channel: string): void {
    for (const post of this.#channels.get(channel)?.posts.values() ?? []) this.#remove(post);
  }

  /**
   * Removes and returns the oldest post that may be delivered now.
   * @param copies `next` if a durable copy is to be delivered next, `unknown` if the broker may have one,
   *   `none` if it has none.
   */
  take(copies: 'next' | 'unknown' | 'none'): (Uncopied & { readonly key: string }) | undefined {
    const now = performance.now();
    const isDue = ({ copy, route, isDoubted }: Queued, { lastCopyAt }: Channel): boolean => {
      if (isDoubted) return false;
      if (copy === 'precedes') return true;
      if (copy === 'none') return copies !== 'next';
      if (copies !== 'none' || route === undefined) return false;
      return route.is === 'unserved' || now - Math.max(route.since, lastCopyAt) >= QUIET_MS;
    };
    let oldest: Queued | undefined;
    for (const channel of this.#channels.values()) {
      for (const post of channel.posts.values()) {
        if (post.notBefore > now) continue;
        if (isDue(post, channel) && (oldest === undefined || post.queuedAt < oldest.queuedAt)) oldest = post;
        break;
      }
    }
    if (oldest !== undefined) this.#remove(oldest);
    return oldest;
  }

  #remove(post: Queued): void {
    const posts = this.#channels.get(post.message.channel)?.posts;
    posts?.delete(post.key);
    if (posts?.size === 0) this.#channels.delete(post.message.channel);
    this.#all.delete(post);
  }
}

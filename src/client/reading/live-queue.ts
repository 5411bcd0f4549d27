/**
 * Buffers the posts that arrived live or as backfill, until they surface (go to the caller) or their durable copies replace them.
 *
 *   Q1  The posts of a channel surface in the order in which they were queued, except for those that are delayed.
 *   Q2  A post that gets a copy surfaces from here only while no daemon makes copies, and only when no copy is waiting.
 *   Q3  A post that may get a copy waits until it is clear that it gets none: a later post's copy has come, or no copy
 *       has come for a second.
 *   Q4  The queue is bounded. The oldest posts are dropped, because live delivery is at-most-once.
 */
import type { Message } from '../../domain/wire/message.ts';

/**
 * What is known about the copy of a post.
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
   * How the channel is delivered, according to the daemon's last answer since the post was queued, and since
   * when that is known.
   */
  route?: { readonly is: Route; readonly since: number };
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
   * Whether some post may become deliverable just because time passes. A post that expects a durable copy cannot, until the
   * daemon has been asked how its channel is delivered.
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
    // A post that expects a copy is dropped first, because the copy still delivers it.
    for (const each of this.#all) if (each.copy === 'expected') return this.#remove(each);
    const [oldest = post] = this.#all;
    this.#remove(oldest);
    this.#dropped();
  }

  /**
   * Removes the queued post that this durable copy replaces. Copies arrive in order, so an older post whose copy was uncertain
   * is now known to get none.
   * @param copy Its `heardAt` is when the same post arrived live, if it did. That orders it among live posts,
   *   which have no sequence.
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

  /** The channels with a post that was queued before this time. */
  channelsWaiting(since: number): string[] {
    return [...this.#channels].flatMap(([name, { posts }]) => {
      const [oldest] = posts.values();
      return oldest !== undefined && oldest.queuedAt <= since ? [name] : [];
    });
  }

  /** Records how the channel is delivered on its posts queued up to `before`. A post whose copy is sure to come is removed. */
  routed(channel: string, route: Route, before: number): void {
    for (const post of this.#channels.get(channel)?.posts.values() ?? []) {
      if (post.queuedAt > before) return;
      if (post.route?.is !== route) post.route = { is: route, since: performance.now() };
      if (post.copy !== 'expected') continue;
      if (route === 'copies') this.#remove(post);
      if (route === 'live') post.copy = 'none';
    }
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
    const isDue = ({ copy, route }: Queued, { lastCopyAt }: Channel): boolean => {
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

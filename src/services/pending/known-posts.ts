/**
 * What the daemon knows of pending posts, without their content: of the direct posts that the writer has stored, and of the
 * posts that the record has read. The broker gives no message without its body, and an open job is looked up every few seconds.
 *
 * That a post is here does not make it pending. An entry leaves INBOX either after its hand-off, which the member's mark and
 * copies show, or in a review, or after a hand-off whose mark was never stored. The last two are reported here, so what is known
 * holds until then, or for some minutes in case somebody else removes entries.
 */

import type { Clock } from '../ports.ts';
import type { Listed } from './listed-posts.ts';

const KEPT_MS = 600_000;
/** For the posts of all members. */
const MOST_BYTES = 32 * 2 ** 20;
/** A member without posts counts too, because a child's sender can make up the lifecycle that is searched. */
const MEMBER_BYTES = 500;

/** Senders choose the channels. All other fields are short. */
const bytesOf = ({ channel, parent }: Listed): number => 800 + channel.length + (parent?.channel.length ?? 0);

export class KnownPosts {
  readonly #clock: Clock;
  /** By the member's key. `posts`: by their sequences in INBOX. */
  readonly #members = new Map<string, { readonly posts: Map<number, Listed>; removals: number }>();
  #addedBytes = 0;
  #clearedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(key: string, at: number): Listed | undefined {
    return this.#members.get(key)?.posts.get(at);
  }

  /** Call it before a read, and give the result the posts. They are not kept if a removal was reported meanwhile. */
  beginRead(key: string): (posts: readonly Listed[]) => void {
    this.#clearIfDue();
    if (!this.#members.has(key)) this.#addedBytes += MEMBER_BYTES;
    const member = this.#members.get(key) ?? { posts: new Map(), removals: 0 };
    const { removals } = member;
    this.#members.set(key, member);
    return (posts) => {
      if (member.removals !== removals) return;
      for (const post of posts) {
        if (!member.posts.has(post.at)) this.#addedBytes += bytesOf(post);
        // In V8, a substring keeps the whole text that it was cut from in memory.
        member.posts.set(post.at, { ...post, channel: Buffer.from(post.channel).toString() });
      }
    };
  }

  /** @param removed The entries that may have been removed. Default: any. */
  forget(key: string, removed?: Iterable<number>): void {
    const member = this.#members.get(key);
    if (member === undefined) return;
    member.removals++;
    for (const at of removed ?? member.posts.keys()) member.posts.delete(at);
  }

  #clearIfDue(): void {
    const now = this.#clock.now().monotonicMs;
    if (this.#addedBytes < MOST_BYTES && now - this.#clearedAt < KEPT_MS) return;
    this.#members.clear();
    this.#addedBytes = 0;
    this.#clearedAt = now;
  }
}

/**
 * What the record has read of large pending posts. The broker gives no message without its body, and an open question is
 * looked up every few seconds. An entry leaves INBOX either after its hand-off, which the member's mark and copies show, or
 * in a review. So what was read holds until a review, or for some minutes in case somebody else removes entries.
 */
import type { Clock } from '../../ports.ts';
import type { Listed } from './listed-posts.ts';

const LARGE_BYTES = 4_096;
const KEPT_MS = 600_000;
/** Posts of all members; about 300 bytes each. */
const MOST_KEPT = 50_000;

export class LargePosts {
  readonly #clock: Clock;
  /** By the member's key. `posts`: by their sequences in INBOX. */
  readonly #members = new Map<string, { readonly posts: Map<number, Listed>; reviews: number }>();
  #added = 0;
  #clearedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(key: string, at: number): Listed | undefined {
    return this.#members.get(key)?.posts.get(at);
  }

  /** Call it before a read, and give the result the posts. They are not kept if a review has ended meanwhile. */
  beginRead(key: string): (posts: readonly Listed[]) => void {
    this.#clearIfDue();
    const member = this.#members.get(key) ?? { posts: new Map(), reviews: 0 };
    const { reviews } = member;
    this.#members.set(key, member);
    return (posts) => {
      if (member.reviews !== reviews) return;
      const large = posts.filter(({ bytes }) => bytes > LARGE_BYTES);
      for (const post of large) member.posts.set(post.at, post);
      this.#added += large.length;
    };
  }

  /** @param removed The entries that the review may have removed. Default: any. */
  reviewed(key: string, removed?: Iterable<number>): void {
    const member = this.#members.get(key);
    if (member === undefined) return;
    member.reviews++;
    for (const at of removed ?? member.posts.keys()) member.posts.delete(at);
  }

  #clearIfDue(): void {
    const now = this.#clock.now().monotonicMs;
    if (this.#added < MOST_KEPT && now - this.#clearedAt < KEPT_MS) return;
    this.#members.clear();
    this.#added = 0;
    this.#clearedAt = now;
  }
}

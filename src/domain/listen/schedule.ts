/**
 * Decides when a listener gives a notice. All times are monotonic, in milliseconds.
 *
 *   N1  a new post is announced at once, unless it belongs to a burst whose notice has not been followed yet
 *   N2  a post that stays pending is announced again after each of the pauses, and then no more
 *   N3  a post that the session has already seen is announced only after a pause, and a reply that its `ask` has shown not while it is held
 *   N4  no hour has more than `maxWakes` notices; the posts beyond that are announced later
 */
import type { WakingPost } from '../wire/sessions.ts';

export const MAX_WAKES = 60;
export const REPEAT_PAUSES_MS: readonly number[] = [30_000, 120_000, 480_000, 1_920_000];
const HOUR_MS = 3_600_000;
/** A post that comes so soon after the one before it belongs to the same burst. */
const BURST_GAP_MS = 2_000;

export interface WakeScheduleOptions {
  /** The most notices in an hour. */
  readonly maxWakes?: number | undefined;
  /** The pause before each repeat of a notice. */
  readonly pausesMs?: readonly number[] | undefined;
}

interface Known extends WakingPost {
  /** How often the session was told of it. Being shown the post counts as the first time. */
  told: number;
  dueAt: number;
  /** The post whose notice stands for this one too, as long as the session has not fetched that post. */
  follows?: Known | undefined;
}

export class Schedule {
  readonly #maxWakes: number;
  readonly #pausesMs: readonly number[];
  #posts = new Map<string, Known>();
  /** When the notices of the last hour were given. */
  #wakes: number[] = [];
  /** The post that the last notice was for, and when its burst is over. */
  #burst: { readonly first: Known; until: number } | undefined;

  constructor({ maxWakes = MAX_WAKES, pausesMs = REPEAT_PAUSES_MS }: WakeScheduleOptions) {
    this.#maxWakes = maxWakes;
    this.#pausesMs = pausesMs;
  }

  /** Takes the daemon's list. A post that is missing from it is forgotten. */
  update(listed: readonly WakingPost[], now: number): void {
    this.#posts = new Map(listed.map((post) => [post.name, this.#updated(post, now)]));
    const free = new Set([...this.#posts.values()].filter(({ state }) => state === 'free'));
    for (const post of this.#posts.values()) if (post.follows && !free.has(post.follows)) post.follows = undefined;
  }

  #updated({ name, state }: WakingPost, now: number): Known {
    const post = this.#posts.get(name) ?? { name, state, told: 0, dueAt: now, follows: this.#joinBurst(now) };
    const isShown = state === 'held' || state === 'heard';
    // The pause of a heard reply begins when its hold ends.
    if ((isShown && post.told === 0) || post.state === 'heard') this.#tell(post, 1, now);
    // The session has fetched the post before it got the notice that was due.
    else if (isShown && post.state === 'free' && post.dueAt <= now) this.#tell(post, post.told, now);
    post.state = state;
    return post;
  }

  #joinBurst(now: number): Known | undefined {
    if (this.#burst === undefined || now >= this.#burst.until) return undefined;
    this.#burst.until = now + BURST_GAP_MS;
    return this.#burst.first;
  }

  /** The time until a notice is due, whatever the limit says. Infinite if only a change can make one due. */
  dueInMs(now: number): number {
    const times = this.#announceable().flatMap(({ dueAt, follows }) => (follows ? [] : dueAt));
    return Math.max(0, Math.min(...times) - now);
  }

  /** The time until the limit allows another notice. */
  limitedMs(now: number): number {
    this.#wakes = this.#wakes.filter((at) => now - at < HOUR_MS);
    return Math.max(0, (this.#wakes.at(-this.#maxWakes) ?? Number.NEGATIVE_INFINITY) + HOUR_MS - now);
  }

  /** Records a notice that the session gets, and returns the posts that it stands for. */
  announce(now: number): WakingPost[] {
    const posts = this.#announceable();
    const first = posts.find(({ told }) => told === 0);
    this.#burst = first && { first, until: now + BURST_GAP_MS };
    this.#wakes.push(now);
    // A post that was not due is mentioned too, so its pause begins anew.
    for (const post of posts) this.#tell(post, post.dueAt <= now ? post.told + 1 : post.told, now);
    return posts.map(({ name, state }) => ({ name, state }));
  }

  #tell(post: Known, told: number, now: number): void {
    Object.assign(post, { told, dueAt: now + (this.#pausesMs[told - 1] ?? Infinity), follows: undefined });
  }

  #announceable(): Known[] {
    return [...this.#posts.values()].filter(
      ({ state, dueAt }) => (state === 'free' || state === 'held') && dueAt < Infinity,
    );
  }
}

/**
 * Decides when a listener gives a notice. All times are monotonic, in milliseconds.
 *
 *   N1  a new post is announced at once, unless it belongs to a burst whose notice has not been followed yet
 *   N2  a post that stays pending is announced again after each of the pauses, and then no more
 *   N3  a post that the session has already seen is announced only after a pause, and a reply that its `ask` has shown not while it is held
 *   N4  no hour has more than `maxWakes` notices; the posts beyond that are announced later
 *   N5  a post whose holder has gone is announced like a new one, but only the first time
 *   N6  no notice counts a post that the session has fetched while the session is in a turn, or while that post is shelved
 *   N7  a job that was cancelled or has ended is announced once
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
  /** Whether the model is known to be in a turn. */
  readonly isInTurn?: (() => boolean) | undefined;
}

export interface Listed {
  readonly name: string;
  /**
   * `elsewhere`: the MCP server of another application holds it. `cancelled`: it is a job that the session had fetched.
   * `ended`: it is a job that the session has handed out, and that gets no reply.
   */
  readonly state: WakingPost['state'] | 'elsewhere' | 'cancelled' | 'ended';
}

const TOLD_ONCE: readonly Listed['state'][] = ['cancelled', 'ended'];

interface Known extends Listed {
  state: Listed['state'];
  /** How often the session was told of it. Being shown the post counts as the first time. */
  told: number;
  dueAt: number;
  /** The post whose notice stands for this one too, as long as the session has not fetched that post. */
  follows?: Known | undefined;
  /** Who has held it last, until it is free again. */
  holder?: 'session' | 'other' | undefined;
  hasLostHolder?: boolean;
  /** A person has stopped a turn while the session held it. */
  isShelved?: boolean;
}

export class Schedule {
  readonly #maxWakes: number;
  readonly #pausesMs: readonly number[];
  readonly #isInTurn: () => boolean;
  #posts = new Map<string, Known>();
  /** When the notices of the last hour were given. */
  #wakes: number[] = [];
  /** The post that the last notice was for, and when its burst is over. */
  #burst: { readonly first: Known; until: number } | undefined;

  constructor({ maxWakes = MAX_WAKES, pausesMs = REPEAT_PAUSES_MS, isInTurn = () => false }: WakeScheduleOptions) {
    this.#maxWakes = maxWakes;
    this.#pausesMs = pausesMs;
    this.#isInTurn = isInTurn;
  }

  /** Takes the daemon's list. A post that is missing from it is forgotten. */
  update(listed: readonly Listed[], now: number): void {
    this.#posts = new Map(listed.map((post) => [post.name, this.#updated(post, now)]));
    const free = new Set([...this.#posts.values()].filter(({ state }) => state === 'free'));
    for (const post of this.#posts.values()) if (post.follows && !free.has(post.follows)) post.follows = undefined;
  }

  /** The posts that the session has fetched get no notice until `unshelve`. */
  shelve(): void {
    for (const post of this.#posts.values()) post.isShelved ||= post.holder === 'session';
  }

  unshelve(): void {
    for (const post of this.#posts.values()) post.isShelved = false;
  }

  #updated({ name, state }: Listed, now: number): Known {
    if (TOLD_ONCE.includes(state)) return this.#posts.get(name) ?? { name, state, told: 0, dueAt: now };
    const post = this.#posts.get(name) ?? { name, state, told: 0, dueAt: now, follows: this.#joinBurst(now) };
    const isShown = state === 'held' || state === 'heard';
    // The pause of a heard reply begins when its hold ends.
    if ((isShown && post.told === 0) || post.state === 'heard') this.#tell(post, 1, now);
    // The session has fetched the post before it got the notice that was due.
    else if (isShown && post.state === 'free' && post.dueAt <= now) this.#tell(post, post.told, now);
    post.state = state;
    this.#noteHolder(post, now);
    return post;
  }

  /** A post is `taken` for a while after its holder was killed, and while a new daemon waits for the reports of holds. */
  #noteHolder(post: Known, now: number): void {
    if (post.state === 'taken') return;
    if (post.state === 'free' && post.holder !== undefined && !post.hasLostHolder) {
      Object.assign(post, { hasLostHolder: true, dueAt: now });
    }
    post.holder = post.state === 'held' ? 'session' : post.state === 'elsewhere' ? 'other' : undefined;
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
  announce(now: number): Listed[] {
    const posts = this.#announceable();
    const first = posts.find(({ told, state }) => told === 0 && state === 'free');
    this.#burst = first && { first, until: now + BURST_GAP_MS };
    this.#wakes.push(now);
    // A post that was not due is mentioned too, so its pause begins anew.
    for (const post of posts) this.#tell(post, post.dueAt <= now ? post.told + 1 : post.told, now);
    return posts.map(({ name, state }) => ({ name, state }));
  }

  #tell(post: Known, told: number, now: number): void {
    const pauseMs = TOLD_ONCE.includes(post.state) ? undefined : this.#pausesMs[told - 1];
    Object.assign(post, { told, dueAt: now + (pauseMs ?? Infinity), follows: undefined });
  }

  #announceable(): Known[] {
    const states: Listed['state'][] = this.#isInTurn() ? ['free', ...TOLD_ONCE] : ['free', ...TOLD_ONCE, 'held'];
    return [...this.#posts.values()].filter(
      ({ state, dueAt, isShelved }) => states.includes(state) && dueAt < Infinity && !isShelved,
    );
  }
}

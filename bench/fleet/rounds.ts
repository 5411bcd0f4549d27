/** Sends one post at a time to a fleet, and takes the time until every agent has confirmed it. */
import { EventEmitter, once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { median, rounded } from '../figures.ts';

const PATIENCE_MS = 180_000;
/** Lets a system finish what follows a post, so that each post finds it idle. */
const REST_MS = 1_000;

export type Post = (text: string) => Promise<unknown>;

export class Rounds {
  readonly #agents: number;
  readonly #confirmed = new Set<number>();
  readonly #events = new EventEmitter();
  #round = 0;

  constructor(agents: number) {
    this.#agents = agents;
  }

  readonly confirmed = (agent: number, text: string): void => {
    if (Number.parseInt(text, 10) !== this.#round) return;
    this.#confirmed.add(agent);
    if (this.#confirmed.size === this.#agents) this.#events.emit('all');
  };

  async oneMs(post: Post): Promise<number> {
    this.#round++;
    this.#confirmed.clear();
    const all = once(this.#events, 'all', { signal: AbortSignal.timeout(PATIENCE_MS) }).catch(() => {
      throw new Error(`${this.#confirmed.size} of ${this.#agents} agents have confirmed post ${this.#round}`);
    });
    const began = performance.now();
    await Promise.all([all, post(`${this.#round} `.padEnd(200, 'x'))]);
    const ms = performance.now() - began;
    await pause(REST_MS);
    return rounded(ms, 0);
  }

  async medianMs(post: Post, posts: number): Promise<number> {
    const times: number[] = [];
    while (times.length < posts) times.push(await this.oneMs(post));
    return median(times);
  }
}

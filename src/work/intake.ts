/**
 * Takes the posts for all runs of a process, from one read. It pulls a post only for a run that is free, so the others
 * stay in order and free for other workers.
 */
import type { Agent, OpenRead, Surfaced } from '../client/client.ts';

export class Intake {
  readonly #read: OpenRead;
  #remaining: number;
  #lastTake: Promise<unknown> = Promise.resolve();

  constructor(agent: Agent, limit = Number.POSITIVE_INFINITY) {
    this.#read = agent.openRead();
    this.#remaining = limit;
  }

  get isSpent(): boolean {
    return this.#remaining === 0;
  }

  /** Waits for a post, behind the earlier callers. Undefined at the limit. */
  take(signal: AbortSignal): Promise<Surfaced | undefined> {
    const taken = this.#lastTake.then(async () => {
      if (this.isSpent) return undefined;
      const [post] = await this.#read.take({ limit: 1, waitMs: Number.POSITIVE_INFINITY, signal });
      if (signal.aborted) await post?.retryLater({ delayMs: 0 });
      if (signal.aborted || post === undefined) throw new Error('the read has ended');
      this.#remaining--;
      return post;
    });
    this.#lastTake = taken.catch(() => {});
    return taken;
  }

  async end(): Promise<void> {
    await this.#lastTake;
    await this.#read.end();
  }
}

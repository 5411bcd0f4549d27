/**
 * Knows when the mesh was last away. During a long outage nobody can tell the broker that a post is still being worked on,
 * so the broker delivers it again although another worker may hold its result.
 */
import { type AskDaemon, ifKnown } from '../daemon.ts';

/** Within this time after an outage, the other workers have reconnected and posted their results. */
const RECENT_MS = 15_000;

export class Outages {
  readonly #ask: AskDaemon;
  #lastAt = Number.NEGATIVE_INFINITY;
  /** The request about the time before the worker's start, unless it has failed. All slots share it. */
  #asking: Promise<void> | undefined;

  constructor(ask: AskDaemon) {
    this.#ask = ask;
  }

  get isRecent(): boolean {
    return performance.now() - this.#lastAt < RECENT_MS;
  }

  /** The worker has found the mesh away. */
  note(): void {
    this.#lastAt = performance.now();
  }

  /**
   * Asks the daemon, once, about an outage that ended before the worker began. A daemon before 0.6.0 does not say.
   * @throws as `Daemon.ask`.
   */
  learnOfEarlier(): Promise<void> {
    this.#asking ??= this.#askDaemon().catch((error: unknown) => {
      this.#asking = undefined;
      throw error;
    });
    return this.#asking;
  }

  async #askDaemon(): Promise<void> {
    const served = await ifKnown(this.#ask('servedFor', {}));
    if (served !== undefined) this.#lastAt = Math.max(this.#lastAt, performance.now() - served.ms);
  }
}

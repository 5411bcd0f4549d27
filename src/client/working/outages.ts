/**
 * Remembers when a worker last found the mesh away. During a long outage nobody can tell the broker that a post is still
 * being worked on, so the broker delivers it again although another worker may hold its result.
 */

/** Within this time after an outage, the other workers have reconnected and posted their results. */
const RECENT_MS = 15_000;

export class Outages {
  #lastAt = Number.NEGATIVE_INFINITY;

  get isRecent(): boolean {
    return performance.now() - this.#lastAt < RECENT_MS;
  }

  note(): void {
    this.#lastAt = performance.now();
  }
}

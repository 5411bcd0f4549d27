/** Lets requests wait until posts are routed with a certain revision of a channel's row. */

interface Waiter {
  readonly revision: number;
  resolve(): void;
}

export class RevisionWaiters {
  readonly #revisionOf: (channel: string) => number;
  readonly #waiting = new Map<string, Waiter[]>();

  /** `revisionOf`: the revision that posts are routed with now. */
  constructor(revisionOf: (channel: string) => number) {
    this.#revisionOf = revisionOf;
  }

  /** Resolves once posts are routed with this revision or a later one. Never resolves if the period ends first. */
  wait(channel: string, revision: number): Promise<void> {
    if (this.#revisionOf(channel) >= revision) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiting.set(channel, [...(this.#waiting.get(channel) ?? []), { revision, resolve }]);
    });
  }

  /** The routing index has taken over a channel's row. */
  applied(channel: string): void {
    const waiting = this.#waiting.get(channel);
    if (waiting === undefined) return;
    const revision = this.#revisionOf(channel);
    const later = waiting.filter((each) => each.revision > revision);
    if (later.length === 0) this.#waiting.delete(channel);
    else this.#waiting.set(channel, later);
    for (const each of waiting) if (each.revision <= revision) each.resolve();
  }

  clear(): void {
    this.#waiting.clear();
  }
}

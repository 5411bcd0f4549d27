/**
 * Carries out the joins and leaves of each principal in the order in which it asked for them, separately for each channel. If a
 * request is slow, for example because the broker does not answer, its sender may give up waiting and send the next one. That
 * next request must not overtake the unfinished one.
 */
export class InOrder {
  /** For each principal and channel, the promise of the last change that is queued or running. */
  readonly #last = new Map<string, Map<string, Promise<unknown>>>();

  async run<T>(principal: string, channel: string, change: () => Promise<T>): Promise<T> {
    const ofAll = this.#last.getOrInsert(principal, new Map<string, Promise<unknown>>());
    const earlier = ofAll.get(channel);
    const answer = earlier === undefined ? change() : earlier.then(change, change);
    ofAll.set(channel, answer);
    try {
      return await answer;
    } finally {
      if (ofAll.get(channel) === answer) ofAll.delete(channel);
      if (ofAll.size === 0) this.#last.delete(principal);
    }
  }

  /** Resolves when everything that the principal has asked for so far was carried out. */
  async settled(principal: string): Promise<void> {
    await Promise.allSettled(this.#last.get(principal)?.values() ?? []);
  }
}

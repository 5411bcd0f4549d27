/**
 * A request's place in a queue of requests that the broker answers in order, each after a disk sync. An agent's posts
 * form such a queue, and so do its confirmations. While the broker still answers earlier requests, it is slow but not
 * dead. So a request's time limit counts from the latest answer to an earlier request.
 */
export interface PlaceInOrder {
  /**
   * Returns when the broker last answered an earlier request. Returns -Infinity if it has answered none, or if its
   * latest answer was to a later request, which has overtaken this one.
   */
  advancedAt(): number;
  answered(): void;
}

export class AnswerOrder {
  #sent = 0;
  #last = { nth: 0, at: Number.NEGATIVE_INFINITY };

  /** Returns the place of a request that is being sent now. */
  next(): PlaceInOrder {
    const nth = ++this.#sent;
    return {
      advancedAt: () => (this.#last.nth < nth ? this.#last.at : Number.NEGATIVE_INFINITY),
      answered: () => {
        this.#last = { nth, at: performance.now() };
      },
    };
  }
}

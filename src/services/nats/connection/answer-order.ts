/**
 * A request's place among requests that the broker answers in order, each after a disk sync: an agent's posts, or its
 * confirmations. As long as the broker answers earlier requests, it is only slow. So the time limit of a later request
 * counts from the latest of those answers.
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

/**
 * Requests that the broker answers in order, each after a sync: an agent's posts, or its confirmations. While it answers
 * earlier ones, it is slow and not silent, so the time limit of a later one counts from the last of those answers.
 */
export interface PlaceInOrder {
  /** When an earlier request was last answered. That no longer counts once a later one has overtaken this one. */
  advancedAt(): number;
  answered(): void;
}

export class AnswerOrder {
  #sent = 0;
  #last = { nth: 0, at: Number.NEGATIVE_INFINITY };

  /** The place of a request that is sent now. */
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

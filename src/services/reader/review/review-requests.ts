/** Requests to review a member's copies, and who waits for the result. The member's lane makes the reviews. */

import type { HeldCopy } from '../../ports.ts';
import type { PurgedEntries } from './purged-entries.ts';

export interface ReviewAnswer {
  /** Copies that were withdrawn. */
  readonly withdrawn: number;
  /** Entries that were removed, including those of the withdrawn copies. */
  readonly removed: number;
}

export interface ReviewScope {
  readonly channel?: string;
  readonly generation?: number;
  /** Hands off again the copies up to this sequence that the member's consumer has passed over. */
  readonly again?: { readonly upTo: number };
  readonly purged?: PurgedEntries;
  /** Entries to settle, with or without a copy: INBOX sequence → sequence of the post. */
  readonly settles?: ReadonlyMap<number, number>;
}

export class ReviewRequest {
  /** The channel that a leave closes; undefined for other reviews. */
  readonly channel: string | undefined;
  readonly again: ReviewScope['again'];
  readonly purged: PurgedEntries | undefined;
  readonly settles: ReviewScope['settles'];
  /** Entries of the channel that were removed for this request so far. */
  removed = 0;
  /** Entries whose copies were withdrawn for this request so far: INBOX sequence → channel. */
  readonly taken = new Map<number, string>();
  readonly #generation: number;
  readonly settle: (answer: ReviewAnswer) => void;
  readonly refuse: (error: Error) => void;

  constructor(of: ReviewScope & { settle: (answer: ReviewAnswer) => void; refuse: (error: Error) => void }) {
    this.channel = of.channel;
    this.again = of.again;
    this.purged = of.purged;
    this.settles = of.settles;
    this.#generation = of.generation ?? 0;
    this.settle = of.settle;
    this.refuse = of.refuse;
  }

  /** True for copies of the channel, up to the generation that the leave closed. This includes mentions. */
  closes(copy: Pick<HeldCopy, 'channel' | 'generation'>): boolean {
    return copy.channel === this.channel && copy.generation <= this.#generation;
  }
}

export class ReviewRequests {
  readonly #requests = new Map<string, ReviewRequest[]>();

  /** Resolves when the member's lane has made the review; rejects if the review is refused. */
  ask(key: string, of: ReviewScope): Promise<ReviewAnswer> {
    return new Promise((settle, refuse) => {
      const request = new ReviewRequest({ ...of, settle, refuse });
      this.#requests.set(key, [...this.of(key), request]);
    });
  }

  of(key: string): readonly ReviewRequest[] {
    return this.#requests.get(key) ?? [];
  }

  answer(key: string, request: ReviewRequest, answer: ReviewAnswer): void {
    this.#drop(key, request);
    request.settle(answer);
  }

  #drop(key: string, request: ReviewRequest): void {
    const left = this.of(key).filter((each) => each !== request);
    if (left.length === 0) this.#requests.delete(key);
    else this.#requests.set(key, left);
  }

  /** Refuses the requests that follow a changed grant. A leave has to be completed, so it stays for the next review. */
  refuse(key: string, error: Error): void {
    for (const request of this.of(key).filter(({ channel, again }) => channel === undefined && !again)) {
      this.#drop(key, request);
      request.refuse(error);
    }
  }

  answerAll(key: string, answer: ReviewAnswer): void {
    for (const request of this.of(key)) this.answer(key, request, answer);
  }
}

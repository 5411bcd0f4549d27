/** Requests to review a member's copies, and who waits for the result. The member's lane makes the reviews. */

import type { PurgedEntries } from './purged-entries.ts';

export interface ReviewAnswer {
  /** Copies that were withdrawn. */
  readonly withdrawn: number;
  /** Entries that were removed, including those of the withdrawn copies. */
  readonly removed: number;
}

/** All of a member's entries on `channel` up to the sequence `upTo` of INBOX are to be settled, so one purge can remove them. */
export interface Front {
  readonly channel: string;
  readonly upTo: number;
}

export type ReviewRequest =
  /** The member's grant may have changed. */
  | { readonly kind: 'grant' }
  /** A leave has closed the channel, up to this generation of the membership. */
  | { readonly kind: 'leave'; readonly channel: string; readonly generation: number }
  /** The operator has purged entries. */
  | { readonly kind: 'purge'; readonly purged: PurgedEntries }
  /** Entries are to be settled, with or without a copy: INBOX sequence → sequence of the post. */
  | { readonly kind: 'settle'; readonly entries: ReadonlyMap<number, number>; readonly front?: Front | undefined }
  /** The member's consumer has passed over copies up to this sequence, which are to be handed off again. */
  | { readonly kind: 'repair'; readonly upTo: number };

/** A request that has no answer yet. It may take several attempts, so it keeps what they have done. */
export type OpenRequest = ReviewRequest & {
  /** Entries whose copies were withdrawn so far: INBOX sequence → channel. */
  readonly taken: Map<number, string>;
  /** Entries that were purged so far from the channel of a leave, or from those that a grant has taken away. */
  removed: number;
  resolve(answer: ReviewAnswer): void;
  reject(error: Error): void;
};

export class ReviewRequests {
  readonly #requests = new Map<string, OpenRequest[]>();
  readonly #progress = new Map<string, number>();

  /** How many messages the principal's running review has removed. */
  progressOf(principal: string): number {
    return this.#progress.get(principal) ?? 0;
  }

  /** Runs a review, and counts the removals that it reports. */
  counting<T>(principal: string, review: (onRemoved: (count?: number) => void) => Promise<T>): Promise<T> {
    const onRemoved = (count = 1): void => void this.#progress.set(principal, this.progressOf(principal) + count);
    return review(onRemoved).finally(() => this.#progress.delete(principal));
  }

  /** Resolves when the member's lane has made the review; rejects if the review is refused. */
  ask(key: string, request: ReviewRequest): Promise<ReviewAnswer> {
    return new Promise((resolve, reject) => {
      const open: OpenRequest = { ...request, taken: new Map(), removed: 0, resolve, reject };
      this.#requests.set(key, [...this.of(key), open]);
    });
  }

  of(key: string): readonly OpenRequest[] {
    return this.#requests.get(key) ?? [];
  }

  answer(key: string, request: OpenRequest, answer: ReviewAnswer): void {
    this.#drop(key, request);
    request.resolve(answer);
  }

  #drop(key: string, request: OpenRequest): void {
    const left = this.of(key).filter((each) => each !== request);
    if (left.length === 0) this.#requests.delete(key);
    else this.#requests.set(key, left);
  }

  /** Refuses the member's requests. A leave or a repair has to be completed, so it stays for the next review. */
  refuse(key: string, error: Error): void {
    for (const request of this.of(key).filter(({ kind }) => kind !== 'leave' && kind !== 'repair')) {
      this.#drop(key, request);
      request.reject(error);
    }
  }

  answerAll(key: string, answer: ReviewAnswer): void {
    for (const request of this.of(key)) this.answer(key, request, answer);
  }
}

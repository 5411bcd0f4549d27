/** Posts that wait to be sent, in the order of their calls. */
import type { EachOutcome } from '../../services/nats/streams/batch.ts';

/** The outcome of a post that was given up before it could be sent or resent. */
export const NOT_SENT = { kind: 'unanswered', why: 'not-sent' } as const;

/** The period in which a post is in flight, from leaving the queue to its outcome. It can include several attempts to send. */
export interface Turn {
  /**
   * Whether the connection was lost during this turn. If so, the outbox has taken the post back, and ignores the turn's result.
   */
  isCutOff(): boolean;
  /** Whether the connection came back a moment ago, so that the broker may not answer yet. */
  isRecovering(): boolean;
  /** Whether the post may be retried: it is safe to send twice, and neither its caller nor the client has stopped waiting. */
  isPatient(): boolean;
}

/** What the outbox needs to know about a post. The content is not here: only the function `send` has it. */
export interface OutgoingPost {
  readonly channel: string;
  /** An upper bound for the bytes that the post takes up in the store. */
  readonly bytes: number;
  /** Whether the post may be sent twice. False without an id, since a live subscriber could not recognize the duplicate. */
  readonly mayRepeat: boolean;
  /** After this `performance.now()` time, the post is no longer retried. It is the deadline of the call's `Ticket`. */
  readonly deadline: number;
  /** An urgent post is sent ahead of the other queued posts, and is not slowed by the pacer. */
  readonly isUrgent: boolean;
  /** Sends the post, and waits for the broker's answer. */
  send(turn: Turn): Promise<EachOutcome>;
}

export interface QueuedPost extends OutgoingPost {
  /** The post's position in the sending order. Posts are numbered as they enter the outbox's queue. */
  place: number;
  readonly signal: AbortSignal | undefined;
  /**
   * Where the post is on its way:
   * - `in line`: it waits for an earlier call that is not ready.
   * - `refused`: the broker had no space for it, and it is queued again.
   * - `cut off`: the connection was lost while it was in flight. It may have been stored, and is queued again.
   * - `over`: its caller has the outcome.
   */
  phase: 'in line' | 'new' | 'under way' | 'refused' | 'cut off' | 'over';
  /** How often the connection was lost while this post was in flight. */
  cutOffs: number;
  timer?: NodeJS.Timeout;
  end(outcome: EachOutcome): void;
  fail(error: unknown): void;
}

const byTurn = (a: QueuedPost, b: QueuedPost): number => Number(b.isUrgent) - Number(a.isUrgent) || a.place - b.place;

/** A queue of posts in sending order. A post that fails or is aborted while queued is removed only when it reaches the front. */
export class PostQueue {
  #posts: (QueuedPost | undefined)[] = [];
  /** The index of the first post. It replaces `Array.shift`, which would copy a long queue for each post. */
  #front = 0;

  get first(): QueuedPost | undefined {
    while (this.#posts[this.#front]?.phase === 'over') this.dropFirst();
    return this.#posts[this.#front];
  }

  get all(): QueuedPost[] {
    return this.#posts.filter((post): post is QueuedPost => post !== undefined && post.phase !== 'over');
  }

  /** Inserts a post at its position in the sending order, which is nearly always the end of the queue. */
  add(post: QueuedPost): void {
    const before = this.#posts.findLastIndex((each) => each === undefined || byTurn(each, post) < 0);
    this.#posts.splice(before + 1, 0, post);
  }

  dropFirst(): void {
    this.#posts[this.#front] = undefined;
    this.#front++;
    if (2 * this.#front >= this.#posts.length) this.#replace(this.#posts.slice(this.#front));
  }

  /** Moves all posts of the other queue to their places in this one. */
  takeOver(other: PostQueue): void {
    this.#replace([...other.all, ...this.all].sort(byTurn));
    other.#replace([]);
  }

  #replace(posts: (QueuedPost | undefined)[]): void {
    this.#posts = posts;
    this.#front = 0;
  }
}

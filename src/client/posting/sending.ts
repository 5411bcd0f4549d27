/**
 * The attempts to send one post, once the outbox has given it its turn. A post with an id is sent again if it has no answer
 * from a cluster, or if the connection was lost since its call. A post that is made without a connection to a single server
 * fails at once, unless it waits behind others.
 */
import { ELECTIONS_MS, repeated } from '../../services/nats/connection/elections.ts';
import type { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import type { EachOutcome } from '../../services/nats/streams/batch.ts';
import { isCutOff, type Reconnects } from './reconnects.ts';

/** How long a post waits for a lost connection, and for the broker's answer after that. As long as for a cluster's elections. */
const RECONNECT_MS = ELECTIONS_MS;
const NOT_SENT = { kind: 'unanswered', why: 'not-sent' } as const;

export interface SendingSetting {
  readonly broker: GatedBroker;
  readonly reconnects: Reconnects;
  /** How long an unanswered post is sent again with its id, although the connection was not lost. */
  readonly patienceMs: number;
  /** Whether the machine `client` has begun to close. */
  isClosing(): boolean;
}

export interface PostToSend {
  /** Whether the post has an id, by which the broker recognizes a repeat. */
  readonly mayRepeat: boolean;
  readonly signal: AbortSignal | undefined;
  sendOnce(): Promise<EachOutcome>;
}

export class Sending {
  readonly #setting: SendingSetting;
  readonly #post: PostToSend;
  readonly #changesAtCall: number;
  #wasSent = false;
  /** Until when the post is tried after a lost connection. Undefined until this turn has noticed one. */
  #deadline: number | undefined;

  /** Create it at the post's call. */
  constructor(setting: SendingSetting, post: PostToSend) {
    this.#setting = setting;
    this.#post = post;
    this.#changesAtCall = setting.reconnects.changes;
  }

  /** @throws the reason of the signal, if it aborts before the post was ever sent. */
  send(): Promise<EachOutcome> {
    const { broker, patienceMs } = this.#setting;
    this.#deadline = undefined;
    const attempt = (): Promise<EachOutcome> => this.#attempt();
    const mayTryAgain = (outcome: EachOutcome): boolean => this.#mayTryAgain(outcome);
    // A frozen node looks like a slow upload. The time allowed for that must not use up the patience for the next node.
    return repeated(Math.max(patienceMs, RECONNECT_MS), attempt, mayTryAgain, broker.timeoutMs);
  }

  /** Sends the post, and again as soon as a lost connection is back. A pause before that would let later posts pass. */
  async #attempt(): Promise<EachOutcome> {
    const { broker, reconnects } = this.#setting;
    const { signal, sendOnce } = this.#post;
    for (;;) {
      const waitMs = this.#reconnectLeftMs();
      const mayWait = waitMs > 0 && this.#isWanted && !broker.connection.isClosed();
      if (mayWait && broker.shut() !== undefined) await reconnects.untilBack(waitMs, signal);
      if (!this.#wasSent) signal?.throwIfAborted();
      if (signal?.aborted || broker.shut() !== undefined) return NOT_SENT;

      this.#wasSent = true;
      const outcome = await reconnects.orCutOff(sendOnce());
      const isLost = isCutOff(outcome) && broker.shut() !== undefined;
      if (!isLost || !this.#post.mayRepeat) return outcome;
    }
  }

  /** A mesh that has just restarted may drop the first answers too. */
  #mayTryAgain({ kind }: EachOutcome): boolean {
    if (kind !== 'unanswered' || !this.#post.mayRepeat || !this.#isWanted) return false;
    if (this.#isInterrupted) return this.#reconnectLeftMs() > 0 && !this.#setting.broker.connection.isClosed();
    return this.#setting.patienceMs > 0;
  }

  get #isWanted(): boolean {
    return !this.#post.signal?.aborted && !this.#setting.isClosing();
  }

  get #isInterrupted(): boolean {
    return this.#setting.reconnects.changes !== this.#changesAtCall;
  }

  /** The time begins at the first look that finds the post interrupted. */
  #reconnectLeftMs(): number {
    if (!this.#isInterrupted) return 0;
    this.#deadline ??= performance.now() + RECONNECT_MS;
    return this.#deadline - performance.now();
  }
}

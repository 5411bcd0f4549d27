/**
 * Pulls copies from the broker, one pull request at a time, and passes them to the `Receiver`. Copies that the agent's code
 * (the "caller") does not take are given back to the broker.
 *
 * The broker keeps returned copies in a redelivery queue. It moves a copy to the end of that queue when the
 * copy is returned again, or is delivered to a waiting pull. To keep the order, the puller then fetches the
 * rest of that queue too, and sorts it.
 */
import type { Message } from '../../domain/wire/message.ts';
import type { Pull, PullEnd } from '../../services/nats/streams/pull.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { OwnCopies, PulledCopy } from './copies.ts';
import type { PullStep } from './next-step.ts';
import { Pace } from './pace.ts';
import type { Receiver } from './receiver.ts';

/**
 * A prefetched copy that the caller has not taken within this time is given back, since the daemon may have withdrawn it in the
 * meantime, for example because the agent has left the channel.
 */
export const AHEAD_MS = 500;
/**
 * After a pull has come back empty, the broker is assumed to have no copy for this long. The same is assumed once a pull has
 * waited this long without getting a copy.
 */
const EMPTY_MS = 250;

export type PullTrouble = 'pull.lost' | 'copies.shuffled' | 'copies.forgotten';

export interface PullerPorts {
  readonly link: AgentConnection;
  readonly copies: OwnCopies;
  readonly receiver: Receiver;
  /**
   * Called when a copy has arrived or a pull has ended. If the state machine `reading` has to react, `trouble` is the
   * event to send to it.
   */
  changed(trouble?: PullTrouble): void;
}

export class Puller {
  readonly pace = new Pace();
  readonly #setting: PullerPorts;
  #pull: (Pull & { readonly waitingSince: number }) | undefined;
  /** When a pull last came back empty. */
  #emptyAt = Number.NEGATIVE_INFINITY;
  /** The earliest time at which the broker can have answered the last empty pull: when that pull was sent, plus its wait. */
  #emptyFrom = Number.NEGATIVE_INFINITY;
  /** The time at which the prefetched copies become too old to deliver. 0 after `expire()`. */
  #freshUntil = Number.POSITIVE_INFINITY;
  /** Whether the last copy was a redelivery, in which case the broker may have more to redeliver. */
  #isRedelivering = false;
  /**
   * After a crash or a restore, the broker may have forgotten that it delivered some copies. This is the highest sequence among
   * them. It is reset to 0 once the broker has delivered that copy again.
   */
  #forgottenSeq = 0;
  #lastTask: Promise<unknown> = Promise.resolve();

  constructor(setting: PullerPorts) {
    this.#setting = setting;
    setting.copies.onForgotten = (copySeq) => {
      this.#forgottenSeq = Math.max(this.#forgottenSeq, copySeq);
      setting.changed('copies.forgotten');
    };
  }

  get isPulling(): boolean {
    return this.#pull !== undefined;
  }

  /** How long the current pull has been waiting at the broker; negative if no pull is waiting. */
  get waitedMs(): number {
    return performance.now() - (this.#pull?.waitingSince ?? Number.POSITIVE_INFINITY);
  }

  /** If a copy is in transit from the broker, a promise that resolves when its pull has ended. Otherwise undefined. */
  get comingCopy(): Promise<void> | undefined {
    return this.#pull?.taking();
  }

  /** Whether the client has prefetched copies that the caller has not taken, or a pull in flight that may bring some. */
  get isAhead(): boolean {
    return this.isPulling || this.#setting.receiver.isAhead;
  }

  get isStale(): boolean {
    return this.#freshUntil === 0
      ? this.isAhead
      : this.#setting.receiver.isAhead && performance.now() > this.#freshUntil;
  }

  /** Whether the broker has just said that it has no copy. */
  get isEmpty(): boolean {
    return performance.now() - this.#emptyAt <= EMPTY_MS;
  }

  /** Whether a recent pull shows that the broker had no copy at `time` or later. */
  isEmptySince(time: number): boolean {
    return this.isEmpty && this.#emptyFrom >= time;
  }

  /** Whether the broker has no copy, as far as is known. */
  get isDry(): boolean {
    return this.isEmpty || this.waitedMs > EMPTY_MS;
  }

  /** Marks all prefetched copies as stale, so that they are given back. The daemon may have withdrawn some of them. */
  expire(): void {
    if (this.isAhead) this.#freshUntil = 0;
  }

  /**
   * Pulls up to `wanted` copies. If `waitMs` is above 0, it instead waits that long for a single copy. It calls `ended` when
   * the pull ends, unless the pull was cancelled.
   */
  pull(wanted: number, { waitMs, isThorough }: PullStep, ended: () => void): void {
    const { copies, receiver, changed } = this.#setting;
    const batch = waitMs > 0 ? 1 : wanted;
    let found = 0;
    const askedAt = performance.now();
    if (!receiver.isAhead) this.#freshUntil = Number.POSITIVE_INFINITY;
    const pull = copies.pull({
      batch,
      waitMs,
      isThorough,
      copy: (message, copy) => {
        found++;
        this.#offer(message, copy);
        changed(waitMs > 0 && this.#isRedelivering ? 'copies.shuffled' : undefined);
      },
      end: (how) => {
        this.#pull = undefined;
        if (how === 'empty') this.#isRedelivering = false;
        if (how === 'empty' && found === 0) {
          this.#emptyAt = performance.now();
          this.#emptyFrom = askedAt + waitMs;
        }
        if (how !== 'cancelled') ended();
        changed(how === 'gone' || how === 'lost' ? 'pull.lost' : undefined);
      },
    });
    this.#pull = { ...pull, waitingSince: waitMs > 0 ? performance.now() : Number.POSITIVE_INFINITY };
  }

  #offer(message: Message, copy: PulledCopy): void {
    const { receiver } = this.#setting;
    if (!receiver.isAhead && this.#freshUntil > 0) this.#freshUntil = performance.now() + AHEAD_MS;
    this.#emptyAt = Number.NEGATIVE_INFINITY;
    this.#isRedelivering = copy.deliveries > 1;
    if (copy.copySeq >= this.#forgottenSeq) this.#forgottenSeq = 0;
    this.pace.pulled(copy);
    receiver.offerCopy(message, copy);
  }

  /** Pulls all copies that the broker has queued for redelivery, and sorts them into their original order. */
  sort(): Promise<void> {
    return this.#inTurn(() => this.#gather(() => this.#isRedelivering, 0));
  }

  /** Gives the prefetched copies back to the broker, and with `all` also those that the caller has taken but not confirmed. */
  giveBack(which: 'ahead' | 'all'): Promise<void> {
    const { receiver } = this.#setting;
    return this.#inTurn(async () => {
      await this.#gather(() => receiver.isAhead && this.#isRedelivering, 0);
      this.#emptyAt = Number.NEGATIVE_INFINITY;
      this.#isRedelivering = false;
      this.pace.gaveBack(which);
      await receiver.giveBack(which);
    });
  }

  /**
   * If the caller has read and confirmed a post live, before its durable copy arrived, that copy is still at the broker. This
   * pulls and confirms such copies, so that the agent's next client does not get the posts again. Stops at the first copy of a
   * post that the caller has not seen.
   */
  async confirmLateCopies(): Promise<void> {
    const { receiver } = this.#setting;
    await this.#inTurn(() => this.#gather(() => !receiver.isAhead && receiver.awaitsCopies, EMPTY_MS));
    await this.giveBack('ahead');
  }

  /**
   * After a crash or a restore, the broker ignores the confirmation of a copy that it does not remember delivering. This pulls
   * until the last such copy has been delivered again, so that it can be confirmed. Any new copies that arrive are given back.
   */
  async reclaim(): Promise<void> {
    await this.#inTurn(() => this.#gather(() => this.#forgottenSeq > 0, 0));
    this.#forgottenSeq = 0;
    await this.giveBack('ahead');
  }

  /**
   * After a pull was lost, checks whether the agent's durable consumer still exists. If the consumer is gone for good, returns
   * the reason, with which the read must fail.
   */
  async checkConsumer(mayReturn: boolean): Promise<string | undefined> {
    await this.giveBack('ahead');
    const missing = await this.#setting.copies.missing({ mayReturn });
    if (missing !== undefined) {
      this.#emptyAt = performance.now();
      this.#emptyFrom = this.#emptyAt;
    }
    return missing?.isFinal === true ? missing.why : undefined;
  }

  /** Pulls copies one by one, for as long as `more()` is true and the broker has any, and then sorts them. */
  async #gather(more: () => boolean, waitMs: number): Promise<void> {
    const { link, copies, receiver } = this.#setting;
    while (link.isUp() && more()) {
      const how = await new Promise<PullEnd>((end) => {
        copies.pull({ batch: 1, waitMs, copy: (message, copy) => this.#offer(message, copy), end });
      });
      if (how === 'full') continue;
      this.#isRedelivering = false;
      break;
    }
    receiver.sortAhead();
  }

  /** Cancels the current pull, and runs the task once that pull and all earlier tasks have ended. */
  #inTurn(task: () => Promise<void>): Promise<void> {
    const done = Promise.allSettled([this.#lastTask, this.#pull?.cancel()]).then(task);
    this.#lastTask = done;
    return done;
  }
}

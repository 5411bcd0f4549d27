/**
 * One read of the inbox. Copies are pulled only when the caller asks for a post or is about to. The rest stay at the broker,
 * where they keep their order, other readers can get them, and leaving the channel can still withdraw them. The state of the
 * machine `reading` decides whether the loop may pull or deliver at any moment.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ActorRefFrom } from 'xstate';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { readingMachine } from '../../machines/client/reading.machine.ts';
import type { Demand } from './demand.ts';
import type { LiveQueue } from './live-queue.ts';
import { nextPull, nextStep, type PullStep, type Step } from './next-step.ts';
import { AHEAD_MS, type Puller } from './puller.ts';
import type { Receiver, Surfaced } from './receiver.ts';

/** Live posts and copies take turns at this interval, so that neither starves the other. */
const TURN_MS = 250;

export type Reading = ActorRefFrom<typeof readingMachine>;

export interface ReadLoopPorts {
  readonly reading: Reading;
  /** Undefined if this read takes only live posts. */
  readonly puller: Puller | undefined;
  readonly demand: Demand | undefined;
  readonly receiver: Receiver;
  readonly live: LiveQueue;
  /** True for a worker's read. A worker starts all the posts that it asks for in parallel, and takes only durable copies. */
  readonly hasSlots: boolean;
  /**
   * `liveSince` is the time since which only live posts were delivered, with no pull of copies in between. All reads of a
   * client share it, because a program that takes only one post in each read would otherwise never reach the copies.
   */
  readonly turn: { liveSince: number | undefined };
  /** The agent's durable consumer. Undefined in open mode, where a read goes on whatever the state of the connection is. */
  readonly consumer: { readonly durable: string; readonly space: string } | undefined;
  /** Timeout of a request. */
  readonly timeoutMs: number;
  /** Whether the read must end now. @throws Plane3Error `client.closed` if the client was closed by an error. */
  isOver(): boolean;
}

export class ReadLoop {
  readonly #setting: ReadLoopPorts;
  /** The post that the caller is handling now. */
  #current: { readonly since: number; readonly durable: boolean } | undefined;
  /** A timer that gives the prefetched copies back to the broker if the caller does not ask for its next post in time. */
  #slow: NodeJS.Timeout | undefined;
  #isAsked = false;
  #hasEnded = false;
  #wake: (() => void) | undefined;

  constructor(setting: ReadLoopPorts) {
    this.#setting = setting;
  }

  /** Whether the broker is known to have more copies, while the client has no pull in flight and no prefetched copy. */
  get isBehind(): boolean {
    const { reading, puller } = this.#setting;
    if (this.#hasEnded || puller === undefined) return false;
    return !puller.isAhead && puller.pace.hasBacklog && reading.getSnapshot().hasTag('pulling');
  }

  /** Wakes a waiting call of `next`, because a post has arrived or something else has changed. */
  wake(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  /**
   * Returns the next post. Returns undefined if the read is over, or if no post came within `idleMs` and none is pending.
   * @param wanted The most posts that the caller will still take.
   * @param isFillingBatch Whether the caller only adds to a batch that has a post already.
   */
  async next(wanted: number, idleMs: number, isFillingBatch = false): Promise<Surfaced | undefined> {
    const { demand } = this.#setting;
    demand?.want(wanted);
    this.#isAsked = true;
    try {
      return await this.#next(wanted, idleMs, isFillingBatch);
    } finally {
      this.#isAsked = false;
      demand?.rest();
    }
  }

  async #next(wanted: number, idleMs: number, isFillingBatch: boolean): Promise<Surfaced | undefined> {
    const { demand, isOver } = this.#setting;
    // Let timers and I/O run between live posts, even if the caller itself never yields to the event loop.
    if (this.#current?.durable === false) await nextTurn();
    this.#handled();
    const since = performance.now();
    let last: Step['kind'] | undefined;
    while (last !== undefined || !isOver()) {
      const step = this.#nextStep(last, since + idleMs - performance.now(), isFillingBatch);
      if (step.kind === 'end') break;
      if (step.kind === 'ask') demand?.send('pull.empty');
      if (step.kind === 'pull') this.#pull(wanted, step);
      if (step.kind === 'sleep') await this.#sleep(step.ms);
      const post = step.kind === 'take' ? this.#take(since) : undefined;
      if (post !== undefined) return post;
      last = step.kind === 'sleep' ? undefined : step.kind;
    }
    return undefined;
  }

  /** @throws Plane3Error if the machine `reading` says that the read has failed. */
  #nextStep(last: Step['kind'] | undefined, leftMs: number, isFillingBatch: boolean): Step {
    const { reading, puller, consumer } = this.#setting;
    if (last === undefined && puller?.isStale === true) this.#send('copies.stale');
    const state = reading.getSnapshot();
    if (consumer !== undefined && state.hasTag('failed')) throw failureOf(consumer, state.context.why);
    const mayTake = consumer === undefined || state.hasTag('surfacing');
    return nextStep(this.#setting, { last, mayTake, mayPull: state.hasTag('pulling'), leftMs, isFillingBatch });
  }

  /**
   * Prefetches the next posts while a confirmation is still in flight, which saves a round trip. If a prefetched copy has to be
   * given back, the broker still counts that as a delivery. So this is done only for workers, and for readers that are fast
   * enough to pull in batches. It is skipped while live posts are waiting, so that they still get their turn.
   */
  pullEarly(wanted: number): void {
    const { puller, live, hasSlots } = this.#setting;
    if (wanted < 1 || !this.isBehind || !(hasSlots || puller?.pace.isFast) || live.isTimed) return;
    // Stop timing the worker's previous post now. Otherwise, if that post took long, the next call of `next` would treat the
    // copies that are pulled here as stale.
    if (hasSlots) this.#handled();
    const step = nextPull(this.#setting, Number.POSITIVE_INFINITY);
    if (step !== undefined) this.#pull(wanted, step);
  }

  /** Gives the prefetched copies back to the broker, because the caller will not ask for more for a while. */
  pause(): void {
    const { puller } = this.#setting;
    puller?.expire();
    if (puller?.isStale === true) this.#send('copies.stale');
  }

  /** Called when the caller asks for another batch, so that the daemon is asked again whether copies are coming. */
  resume(): void {
    this.#setting.demand?.send('read.resumed');
  }

  /** Tells the daemon again how many posts the waiting caller wants. */
  announce(wanted: number): void {
    this.resume();
    this.#setting.demand?.want(wanted);
  }

  /** Cancels the current pull if it has waited at least `leastMs`, so that the loop sends a new one. */
  endWait(leastMs = 0): void {
    if ((this.#setting.puller?.waitedMs ?? -1) >= leastMs) this.pause();
  }

  end(): void {
    this.#hasEnded = true;
    clearTimeout(this.#slow);
    this.#send('read.ended');
  }

  #take(askedAt: number): Surfaced | undefined {
    const { puller, receiver, demand, turn, hasSlots } = this.#setting;
    const now = performance.now();
    const isCopiesTurn = now - (turn.liveSince ?? now) > TURN_MS && now - askedAt < TURN_MS;
    const copies = puller === undefined || puller.isDry ? 'none' : isCopiesTurn ? 'next' : 'unknown';
    const tookCopy = (): void => demand?.tookCopy();
    const post = hasSlots ? receiver.takeCopy(tookCopy) : receiver.take(copies, tookCopy);
    if (post === undefined) return undefined;
    if (post.durable) tookCopy();
    else turn.liveSince ??= now;
    this.#current = { since: now, durable: post.durable };
    this.#limitAhead();
    return post;
  }

  #limitAhead(): void {
    if (this.#hasEnded || this.#setting.puller?.isAhead !== true) return;
    this.#slow ??= setTimeout(() => this.pause(), AHEAD_MS).unref();
  }

  #handled(): void {
    clearTimeout(this.#slow);
    this.#slow = undefined;
    if (this.#current === undefined) return;
    const { puller } = this.#setting;
    const ms = performance.now() - this.#current.since;
    this.#current = undefined;
    puller?.pace.handled(ms);
    // Check the time here too, because a handler that blocks the event loop also keeps the timer `#slow` from firing.
    if (ms > AHEAD_MS) puller?.expire();
  }

  #pull(wanted: number, step: PullStep): void {
    const { puller, turn, hasSlots } = this.#setting;
    puller?.pull(Math.min(wanted, hasSlots ? puller.pace.available : puller.pace.batch), step, () => {
      turn.liveSince = undefined;
      if (!this.#isAsked) this.#limitAhead();
    });
  }

  /** Waits until `wake` is called, or for at most `ms`. */
  #sleep(ms: number | undefined): Promise<void> {
    return new Promise((resolve) => {
      const timer = ms === undefined ? undefined : setTimeout(resolve, ms);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #send(type: 'copies.stale' | 'read.ended'): void {
    const { reading } = this.#setting;
    if (reading.getSnapshot().status === 'active') reading.send({ type });
  }
}

const failureOf = (consumer: { durable: string; space: string }, reason: string): Error =>
  reason === ''
    ? new Plane3Error('client.pull-lost', { durable: consumer.durable })
    : new Plane3Error('client.no-durable', { ...consumer, reason });

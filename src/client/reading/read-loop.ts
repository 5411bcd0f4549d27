/**
 * One read of the inbox. Copies are pulled only when the caller asks for a post or is about to, so the others stay at the
 * broker: in order, free for other readers, and within reach of a leave. The machine `reading` says what may be done at
 * each moment.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ActorRefFrom } from 'xstate';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { readingMachine } from '../../machines/client/reading.machine.ts';
import type { Demand } from './demand.ts';
import type { LiveQueue } from './live-queue.ts';
import { AHEAD_MS, type Puller } from './puller.ts';
import type { Receiver, Surfaced } from './receiver.ts';

/** Live posts and copies take turns at this interval, so that neither starves the other. */
const TURN_MS = 250;
/** How often a reader looks at the live posts that wait, and how much longer than a request they may delay its end. */
const LOOK_MS = 50;
const UNDECIDED_MS = 2_000;
/** The longest time that a pull waits at the broker. */
const LONGEST_WAIT_MS = 30_000;

export type Reading = ActorRefFrom<typeof readingMachine>;

export interface ReadLoopSetting {
  readonly reading: Reading;
  /** Undefined if only live posts surface. */
  readonly puller: Puller | undefined;
  readonly demand: Demand | undefined;
  readonly receiver: Receiver;
  readonly live: LiveQueue;
  /** The caller starts work on all the posts that it wants at once, and takes only copies. */
  readonly hasSlots: boolean;
  /** Since when only live posts have surfaced, without a pull. It outlasts a read, which may be for a single post. */
  readonly turn: { liveSince: number | undefined };
  /** Undefined in open mode, where nothing depends on the connection. */
  readonly consumer: { readonly durable: string; readonly space: string } | undefined;
  /** Timeout of a request. */
  readonly timeoutMs: number;
  /** Whether the read is to end now. @throws Plane3Error `client.closed` if the client broke down. */
  isOver(): boolean;
}

export class ReadLoop {
  readonly #setting: ReadLoopSetting;
  /** The post that the caller has. */
  #current: { readonly since: number; readonly durable: boolean } | undefined;
  /** Fires when copies have waited too long for the caller. */
  #slow: NodeJS.Timeout | undefined;
  #isAsked = false;
  #hasEnded = false;
  #wake: (() => void) | undefined;

  constructor(setting: ReadLoopSetting) {
    this.#setting = setting;
  }

  /** Whether the broker is known to have copies, and the client has none that has yet to surface. */
  get isBehind(): boolean {
    const { reading, puller } = this.#setting;
    if (this.#hasEnded || puller === undefined) return false;
    return !puller.isAhead && puller.pace.hasBacklog && reading.getSnapshot().hasTag('pulling');
  }

  /** There is a new post, or something else changed. */
  wake(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  /**
   * The next post; undefined if none came within `idleMs` and none is pending, or if the read is over.
   * @param wanted How many more posts the caller takes at most.
   */
  async next(wanted: number, idleMs: number): Promise<Surfaced | undefined> {
    const { demand } = this.#setting;
    demand?.want(wanted);
    this.#isAsked = true;
    try {
      return await this.#next(wanted, idleMs);
    } finally {
      this.#isAsked = false;
      demand?.rest();
    }
  }

  async #next(wanted: number, idleMs: number): Promise<Surfaced | undefined> {
    const { reading, puller, demand, consumer, isOver } = this.#setting;
    // Timers and answers that are due come first, also if the caller never lets the event loop turn.
    if (this.#current?.durable === false) await nextTurn();
    this.#handled();
    const since = performance.now();
    while (!isOver()) {
      if (puller?.isStale === true) this.#send('copies.stale');
      const state = reading.getSnapshot();
      if (consumer !== undefined && state.hasTag('failed')) throw failureOf(consumer, state.context.why);
      const mayTake = consumer === undefined || state.hasTag('surfacing');
      const post = mayTake ? this.#take(since) : undefined;
      if (post !== undefined) return post;
      const leftMs = since + idleMs - performance.now();
      if (mayTake && leftMs <= 0 && this.#isDrained(-leftMs)) break;
      if (leftMs <= 0 && puller?.isEmpty === true) demand?.ask();
      if (state.hasTag('pulling')) this.#pull(wanted, leftMs);
      await this.#changed(leftMs);
    }
    return undefined;
  }

  /**
   * Sends the pull of the caller's next request now, beside a confirmation. A copy that goes back counts as delivered, so
   * this is only for slots, and for a reader that is fast enough to pull in batches. Live posts keep their turn between pulls.
   */
  pullEarly(wanted: number): void {
    const { puller, live, hasSlots } = this.#setting;
    if (wanted < 1 || !this.isBehind || !(hasSlots || puller?.pace.isFast) || live.isTimed) return;
    // The time of a slot's run says nothing about the age of the copies that are pulled after it.
    if (hasSlots) this.#handled();
    this.#pull(wanted, Number.POSITIVE_INFINITY);
  }

  /** Returns the copies that have not surfaced, because the caller keeps its posts for a while. */
  pause(): void {
    const { puller } = this.#setting;
    puller?.expire();
    if (puller?.isStale === true) this.#send('copies.stale');
  }

  /** The caller asks for another batch. */
  resume(): void {
    this.#setting.demand?.renew();
  }

  /** Tells the daemon anew how many posts the waiting caller takes. */
  announce(wanted: number): void {
    this.resume();
    this.#setting.demand?.want(wanted);
  }

  /** Ends a pull that has waited at least this long, so that the broker is asked anew. */
  endWait(leastMs = 0): void {
    if ((this.#setting.puller?.waitedMs ?? -1) >= leastMs) this.pause();
  }

  end(): void {
    this.#hasEnded = true;
    clearTimeout(this.#slow);
    this.#setting.demand?.end();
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
    // A handler that blocks the event loop also delays the timer, and copies that wait in the socket.
    if (ms > AHEAD_MS) puller?.expire();
  }

  /** Whether nothing more is to come now: the broker has no copy and gets none, and no live post is about to surface. */
  #isDrained(overdueMs: number): boolean {
    const { puller, demand, live, timeoutMs } = this.#setting;
    const isEmpty = puller?.isEmptySince(demand?.noneSince ?? Number.POSITIVE_INFINITY) ?? true;
    return isEmpty && (!live.isUndecided || overdueMs > timeoutMs + UNDECIDED_MS);
  }

  /** If something may be there, or it matters whether anything is, it first asks without waiting. */
  #pull(wanted: number, leftMs: number): void {
    const { puller, demand, live, turn } = this.#setting;
    if (puller === undefined || puller.isPulling) return;
    // At the end of a read, the daemon's answer and one more pull decide.
    const isEnding = leftMs <= 0 && puller.isEmpty;
    if (isEnding && demand?.isAsking === true && !demand.isComing) return;
    const isLast = isEnding && !puller.isEmptySince(demand?.noneSince ?? 0);
    const mayWait =
      (puller.isEmpty && !isLast) || (leftMs === Number.POSITIVE_INFINITY && live.isEmpty && puller.pace.isCaughtUp);
    const waitMs = leftMs > 0 ? Math.ceil(Math.min(leftMs, LONGEST_WAIT_MS)) : LOOK_MS;
    const batch = this.#setting.hasSlots ? puller.pace.available : puller.pace.batch;
    puller.pull(Math.min(wanted, batch), mayWait ? waitMs : 0, () => {
      turn.liveSince = undefined;
      if (!this.#isAsked) this.#limitAhead();
    });
  }

  /** Resolves at the next change, or when it is time to look again. A pull ends by itself. */
  #changed(leftMs: number): Promise<void> {
    const { puller, live } = this.#setting;
    const isLooking = leftMs === Number.POSITIVE_INFINITY ? live.isTimed : !live.isEmpty;
    const restMs = isLooking ? LOOK_MS : puller === undefined ? Math.min(leftMs, LONGEST_WAIT_MS) : undefined;
    return new Promise((resolve) => {
      const timer = restMs === undefined ? undefined : setTimeout(resolve, restMs > 0 ? restMs : LOOK_MS);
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

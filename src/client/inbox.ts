/**
 * Surfaces posts to the agent, one at a time. Copies are pulled only when the loop asks for a post, so the others stay at
 * the broker: in order, free for other readers, and within reach of a leave. When the loop ends (limit, break, error or
 * abort), unconfirmed copies go back to the broker, so the next reader gets them at once.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { Message } from '../domain/wire/message.ts';
import type { Pull, PullEnd } from '../services/nats/streams/pull.ts';
import type { OwnCopies } from './copies.ts';
import type { Link } from './link.ts';
import type { LiveQueue } from './live-queue.ts';
import { Pace } from './pace.ts';
import type { PulledCopy, Receiver, Surfaced } from './receiver.ts';

export interface ReadOptions {
  /** The maximum number of posts. */
  readonly limit?: number;
  /** Ends after this many milliseconds without a post. Default 0: ends when nothing is pending now. */
  readonly idleMs?: number;
  /** Keeps waiting for new posts. */
  readonly follow?: boolean;
  readonly signal?: AbortSignal;
}

/** A copy that has not surfaced this long after it arrived goes back: it may have been withdrawn since. */
const AHEAD_MS = 500;
/** Live posts and copies take turns at this interval, so that neither starves the other. */
const TURN_MS = 250;
/** How often a reader looks at the live posts that wait, and how much longer than a request they may delay its end. */
const LOOK_MS = 50;
const UNDECIDED_MS = 2_000;
/** The longest time that a pull waits at the broker. */
const LONGEST_WAIT_MS = 30_000;
/** The pause after a lost pull. */
const AFTER_LOSS_MS = 250;

export interface InboxSetting {
  readonly link: Link;
  /** Undefined in open mode, where only live posts surface. */
  readonly copies: OwnCopies | undefined;
  readonly receiver: Receiver;
  readonly member: string;
  readonly live: LiveQueue;
}

export class Inbox {
  readonly #setting: InboxSetting;
  #ring: () => void = () => {};
  #reading: Promise<void> | undefined;
  /**
   * Set while the caller holds a post. The generator is suspended then and cannot clean up by itself, so `close` calls
   * this.
   */
  #endAtPost: (() => Promise<void>) | undefined;
  #closed: { reason: string; asked: boolean } | undefined;
  /** Since when only live posts have surfaced, without a look at the copies. */
  #liveSince: number | undefined;

  constructor(setting: InboxSetting) {
    this.#setting = setting;
  }

  /** Why the inbox was closed; undefined while it is open. */
  get closedBecause(): string | undefined {
    return this.#closed?.reason;
  }

  /** Wakes the reader: there is a new post, or something else changed. */
  ring(): void {
    this.#ring();
  }

  /**
   * Ends the reader: silently if this was asked for, otherwise with `client.closed`. Does not wait for a loop whose
   * caller holds a post, because that caller may be the one who closes.
   */
  async close(closed: { reason: string; asked: boolean }): Promise<void> {
    this.#closed ??= closed;
    this.#ring();
    await (this.#endAtPost?.() ?? this.#reading);
  }

  /**
   * Confirms the copies of posts that were confirmed before their copies came, which the next client would surface
   * again. Stops at the first new copy of another post: redeliveries keep their order only if all of them go back.
   */
  async confirmLateCopies(): Promise<void> {
    const { link, copies, receiver } = this.#setting;
    let isRedelivery = false;
    const copy = (message: Message, pulled: PulledCopy): void => {
      isRedelivery = pulled.deliveries > 1;
      receiver.offerCopy(message, pulled);
    };
    while (copies !== undefined && link.isUp() && (receiver.isAhead ? isRedelivery : receiver.awaitsCopies)) {
      const how = await new Promise<PullEnd>((end) => {
        copies.pull({ batch: 1, waitMs: TURN_MS, copy, end });
      });
      if (how !== 'full') break;
    }
    await receiver.giveBack('ahead');
  }

  /**
   * Surfaces live, backfilled and durable posts, each once. The caller confirms each post after showing it.
   * @param keep For a batch: `idleMs` counts only before the first post, and this is awaited before the posts go back.
   * @throws Plane3Error `client.reading` if there is a reader already, `client.closed`, `client.no-durable` if the
   *   consumer is gone (with `follow`: for good), `client.pull-lost`.
   */
  async *read(
    { limit = Number.POSITIVE_INFINITY, idleMs = 0, follow = false, signal }: ReadOptions = {},
    keep?: () => Promise<void>,
  ): AsyncGenerator<Surfaced, void, void> {
    const { link, copies, receiver, live, member } = this.#setting;
    if (this.#closed !== undefined) throw new Plane3Error('client.closed', { member, reason: this.#closed.reason });
    if (this.#reading !== undefined) throw new Plane3Error('client.reading', { member });
    let finished = () => {};
    this.#reading = new Promise((resolve) => {
      finished = resolve;
    });
    const ring = () => this.#ring();
    signal?.addEventListener('abort', ring);
    let pull: Pull | undefined;
    let losses = 0;
    let lastEnd: PullEnd | undefined;
    /** Whether the broker had no copy when it was last asked. */
    let isDry = false;
    let taken = 0;
    let quietSince = performance.now();
    /** When the pull was sent, or when the next one may be. */
    let pullAt = 0;
    const pace = new Pace();
    /** When the oldest copy arrived that has not surfaced. */
    let aheadSince = 0;
    let returning: Promise<void> | undefined;
    let slow: NodeJS.Timeout | undefined;
    const giveBack = (which: 'ahead' | 'all'): Promise<void> => {
      clearTimeout(slow);
      [isDry, lastEnd] = [false, undefined];
      returning = Promise.allSettled([returning, pull?.cancel()]).then(() => receiver.giveBack(which));
      return returning;
    };
    const stopHearing = link.hear({
      // A pull does not survive a reconnect, and the broker does not report that.
      restored: () => void giveBack('ahead').then(ring),
    });
    const extending = copies && setInterval(() => receiver.extend(), copies.extendEveryMs).unref();
    const end = (): Promise<void> => {
      clearInterval(extending);
      return giveBack('all');
    };
    try {
      while (taken < limit && signal?.aborted !== true && this.#closed === undefined) {
        if (returning !== undefined) {
          const awaited: Promise<void> = returning;
          await awaited;
          if (returning === awaited) returning = undefined;
          continue;
        }
        const now = performance.now();
        if (receiver.isAhead && now - aheadSince > AHEAD_MS) {
          void giveBack('ahead');
          continue;
        }
        isDry ||= follow && pace.isCaughtUp && pull !== undefined && now - pullAt > TURN_MS;
        const isCopiesTurn = now - (this.#liveSince ?? now) > TURN_MS && now - quietSince < TURN_MS;
        // Without a connection nothing surfaces: the broker may have cut it because the grant was narrowed.
        const mayTake = copies === undefined || link.isUp();
        const post = mayTake ? receiver.take(isDry ? 'none' : isCopiesTurn ? 'next' : 'unknown') : undefined;
        if (post !== undefined) {
          taken++;
          if (keep !== undefined) idleMs = 0;
          if (!post.durable && copies !== undefined) this.#liveSince ??= now;
          if (pull !== undefined || receiver.isAhead) slow = setTimeout(giveBack, AHEAD_MS, 'ahead');
          this.#endAtPost = end;
          yield post;
          this.#endAtPost = undefined;
          clearTimeout(slow);
          // Timers and answers that are due come first, also if the caller never lets the event loop turn.
          if (!post.durable) await nextTurn();
          quietSince = performance.now();
          pace.handled(quietSince - now);
          if (quietSince - now > AHEAD_MS) void giveBack('ahead');
          else if (pull === undefined && quietSince - pullAt > TURN_MS) [isDry, lastEnd] = [false, undefined];
          continue;
        }
        if (copies !== undefined && (lastEnd === 'gone' || lastEnd === 'lost')) {
          isDry = await copies.isMissing({ mayReturn: follow });
          if (!follow && ++losses > 2) throw new Plane3Error('client.pull-lost', { durable: copies.durable });
          lastEnd = undefined;
          pullAt = performance.now() + AFTER_LOSS_MS;
          continue;
        }
        const left = follow ? LONGEST_WAIT_MS : Math.min(LONGEST_WAIT_MS, idleMs - (now - quietSince));
        // Only an empty pull proves that nothing is pending.
        if (left <= 0 && (lastEnd === 'empty' || copies === undefined)) {
          if (!live.isUndecided || -left > link.broker.timeoutMs + UNDECIDED_MS) {
            this.#endAtPost = end;
            if (keep !== undefined && taken > 0) await giveBack('ahead').then(keep);
            return;
          }
        }
        const bell = this.#bell();
        let rest: number | undefined;
        if (copies === undefined) {
          rest = Math.max(1, left);
        } else if (pull === undefined && link.isUp() && now >= pullAt) {
          pullAt = now;
          // If something may be there, or it matters whether anything is, first ask without waiting.
          const mayWait = lastEnd === 'empty' || (follow && live.isEmpty && pace.isCaughtUp);
          const batch = lastEnd === 'empty' ? 1 : Math.min(pace.batch, limit - taken);
          let found = 0;
          pull = copies.pull({
            batch,
            waitMs: batch > 1 || !mayWait ? 0 : left > 0 ? Math.ceil(left) : LOOK_MS,
            copy: (message, copy) => {
              found++;
              if (!receiver.isAhead) aheadSince = performance.now();
              pace.pulled(copy);
              receiver.offerCopy(message, copy);
              ring();
            },
            end: (how) => {
              pull = undefined;
              lastEnd = how === 'empty' && found > 0 ? 'full' : how;
              isDry = lastEnd === 'empty';
              if (how !== 'cancelled') this.#liveSince = undefined;
              ring();
            },
          });
        } else if (pull === undefined) {
          if (!follow && !link.isUp()) throw new Plane3Error('client.pull-lost', { durable: copies.durable });
          rest = AFTER_LOSS_MS;
        }
        await bell(live.isEmpty ? rest : LOOK_MS);
      }
      const broken = this.#brokenBy();
      if (broken !== undefined) throw new Plane3Error('client.closed', { member, reason: broken });
    } finally {
      signal?.removeEventListener('abort', ring);
      stopHearing();
      this.#endAtPost = undefined;
      await end();
      this.#ring = () => {};
      this.#reading = undefined;
      finished();
    }
  }

  /** The reason if it was closed without being asked to. */
  #brokenBy(): string | undefined {
    return this.#closed?.asked === false ? this.#closed.reason : undefined;
  }

  /** Prepares the wake-up before the caller waits, so that an event in between is not missed. */
  #bell(): (restMs?: number) => Promise<void> {
    const rung = new Promise<void>((resolve) => {
      this.#ring = resolve;
    });
    const ring = this.#ring;
    return async (restMs) => {
      if (restMs === undefined) return rung;
      const timer = setTimeout(ring, restMs);
      await rung;
      clearTimeout(timer);
    };
  }
}

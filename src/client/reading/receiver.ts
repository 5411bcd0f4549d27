/**
 * Merges live posts, backfill and durable copies, and keeps track of what the caller does with each post.
 *
 *   V1  A post surfaces once, however it arrives. `receipts.ts` says what counts as the same post.
 *   V2  A redelivered copy surfaces again, unless the caller has confirmed the post or still holds it.
 *   V3  A copy is confirmed only after the caller has said that the post was surfaced. Later copies of the same post
 *       are then confirmed without surfacing.
 *   V4  No copy is skipped: it surfaces, belongs to a post that has surfaced, or goes back to the broker.
 */
import { linkOf } from '../../domain/client/child.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Note } from '../../domain/wire/parked.ts';
import { type Abortable, mustNotBeAborted } from '../abort.ts';
import type { Ignored } from '../ignored.ts';
import type { Patience, WaitOptions } from '../patience.ts';
import type { Confirmed, PulledCopy } from './copies.ts';
import type { LiveQueue, Uncopied } from './live-queue.ts';
import { noteOf, type ParkDetails } from './park-note.ts';
import { type Receipt, Receipts } from './receipts.ts';

export type Source = 'live' | 'backfill' | 'durable';

/** A post as it is surfaced to the agent. */
export interface Surfaced {
  readonly message: Message;
  readonly channel: string;
  /** Sequence of the post in the stream CHAT; null if it arrived live. */
  readonly seq: number | null;
  /** Whether this is a durable copy, which is redelivered until it is confirmed. */
  readonly durable: boolean;
  readonly source: Source;
  /** The copy was delivered before and not confirmed. */
  readonly redelivered: boolean;
  /** 1 the first time. For a durable copy this counts its deliveries to all processes of the agent. */
  readonly attempt: number;
  /**
   * Call this after showing the post: it acknowledges the copy and waits for the broker's answer. May be called again,
   * and after the loop has ended.
   */
  confirm(): Promise<Confirmed>;
  /**
   * Puts the post off: later posts go ahead, and it surfaces again after `delayMs`. The default is 1 s, doubled with
   * each attempt up to 5 minutes. A post without a copy comes again only to this client. Does nothing once the post is
   * confirmed.
   * @throws Plane3Error `client.delay` unless `delayMs` is between 0 and 30 days.
   */
  retryLater(options?: { readonly delayMs?: number }): Promise<void>;
  /**
   * Sets a durable post aside, with the reason: it blocks nothing and does not surface again until it is retried, as by
   * `cotal parked`. The sender of a direct post is told that first, with the exit code but not the reason. False if it was no
   * longer pending. It waits for a daemon or broker that is offline. After an error it may be called again.
   * @throws Plane3Error `rail.silent` after `waitMs`, `rail.refused`, `park.no-copy`, `park.unanswered`, `park.note`.
   */
  park(reason: string | Error, options?: ParkDetails & WaitOptions): Promise<boolean>;
  /**
   * False once the post was purged or withdrawn, or any reader of the agent has confirmed or parked it. Also false for
   * a child job whose request has ended, which the daemon then removes. Always false for a post without a copy.
   * @throws Plane3Error `rail.silent` without a daemon, `rail.refused`, `client.closed`, `child.unknown`.
   */
  isPending(options?: Abortable): Promise<boolean>;
  /**
   * A post is kept from the agent's other readers until the loop asks for the next one. Call this to work on it beside
   * the loop: it is then kept until it is confirmed or put off, or the loop ends.
   */
  hold(): void;
}

export interface ReceiverSetting {
  /** How many posts are remembered. */
  readonly remembered: number;
  readonly live: LiveQueue;
  /** Called when a post without a copy was queued. */
  announced(): void;
  /** Called when `runs` may have changed. `returned` is the sequence of a post whose copy goes back to the broker. */
  runsChanged?(returned?: number): void;
  /** Whether posts of this channel may still be queued. */
  isJoined(channel: string): boolean;
  /** Whether the copy is of a membership whose leave the daemon has not answered yet. */
  isLeaving(copy: PulledCopy): boolean;
  isPending(copy: PulledCopy, signal?: AbortSignal): Promise<boolean>;
  /** As `isPending`, and false for an orphan. */
  isChildPending(copy: PulledCopy, id: string, signal?: AbortSignal): Promise<boolean>;
  /** Whether a question of this client takes the post as its reply. Such a post is confirmed without surfacing. */
  isTaken?(message: Message, seq: number | null, isCopy: boolean): boolean;
  /** Asks the daemon to park the post of this copy. False if the copy is gone. */
  park(copy: PulledCopy, note: Note, signal?: AbortSignal): Promise<boolean>;
  /**
   * Called before `park`. A park removes the copy, so work that came after it would not be repeated after a crash.
   * @returns Whether the sender was told of the park.
   */
  beforePark?(
    post: Pick<Surfaced, 'message' | 'seq' | 'isPending'>,
    note: Note,
    signal?: AbortSignal,
  ): Promise<boolean>;
  /** Runs an attempt, for whose end a close waits. @throws Plane3Error `client.closed` once the client has begun to close. */
  beforeClose(attempt: () => Promise<void>): Promise<void>;
  readonly patience: Patience;
  readonly ignored?: Ignored;
}

const LONGEST_DELAY_MS = 30 * 24 * 3_600_000;
/**
 * How long a copy is put off while the leave of its channel is unanswered. The leave withdraws the copy. If the leave is
 * never carried out, the copy is still there for the next client.
 */
const LEAVING_MS = 10_000;
const backOffMs = (attempt: number): number => Math.min(1_000 * 2 ** (attempt - 1), 300_000);

export class Receiver {
  readonly #setting: ReceiverSetting;
  readonly #receipts: Receipts;
  /** Copies that were pulled and have not surfaced, in order. */
  readonly #ahead = new Map<Receipt, { message: Message; copy: PulledCopy }>();
  /** Posts that have surfaced and were neither confirmed nor returned, in order. */
  readonly #open = new Set<Receipt>();
  /** The attempts to park a post that are in flight. `isReadOver`: the post goes back unless the attempt parks it. */
  readonly #parks = new Set<{ readonly receipt: Receipt; isReadOver: boolean }>();
  /** The post that surfaced last. */
  #current: Receipt | undefined;
  #anonymousCount = 0;
  /** The confirmations, returns and parks that are in progress. */
  readonly #requests = new Set<Promise<unknown>>();

  constructor(setting: ReceiverSetting) {
    this.#setting = setting;
    this.#receipts = new Receipts({
      remembered: setting.remembered,
      isNeeded: (receipt) => this.#ahead.has(receipt) || (this.#open.has(receipt) && receipt.copies.size > 0),
      forgotten: (receipt) => void this.#open.delete(receipt),
    });
  }

  /** Whether a copy was pulled and has not surfaced. */
  get isAhead(): boolean {
    return this.#ahead.size > 0;
  }

  /** Whether the caller has confirmed a post before its copy came, so that the broker may still have the copy. */
  get awaitsCopies(): boolean {
    return this.#receipts.awaitsCopies;
  }

  /** The durable posts that the caller works on, each with its sequence and the time at which it surfaced. */
  get runs(): [seq: number, since: number][] {
    return [...this.#open].flatMap(({ state, copies, seq, surfacedAt = 0 }) =>
      state !== 'passed' && copies.size > 0 && seq !== null ? [[seq, surfacedAt]] : [],
    );
  }

  /** Shows a post that was not pulled to the client's questions. Returns whether one of them has taken it as its reply. */
  isTaken(message: Message, seq: number): boolean {
    return this.#setting.isTaken?.(message, seq, false) === true;
  }

  /** Queues a live post or backfill. A live post without an id cannot be matched with its copy, so it is dropped if it expects one. */
  offerUncopied(post: Uncopied, delayMs = 0): void {
    const { message, seq, copy } = post;
    const arrival = this.#receipts.arrived(message, { isLive: seq === null });
    const isNameless = message.id === '' && seq === null;
    if (isNameless ? copy === 'expected' : seq === null && arrival.isRetry) return;
    const key = isNameless ? `nameless ${++this.#anonymousCount}` : this.#receipts.keyAt(arrival.key, seq);
    const known = this.#receipts.get(key);
    const isNew = known === undefined || (known.state === 'new' && known.notBefore === 0 && !this.#ahead.has(known));
    if (isNew) this.#queue(key, post, delayMs);
  }

  #queue(key: string, post: Uncopied, delayMs: number): void {
    const { live, isJoined, announced } = this.#setting;
    if (!isJoined(post.message.channel)) return;
    live.add(key, post, delayMs);
    announced();
  }

  offerCopy(message: Message, copy: PulledCopy): void {
    const { channel, seq } = copy;
    const arrival = this.#receipts.arrived(message, { isLive: false });
    const receipt = this.#receipts.openFor(arrival, copy);
    this.#setting.live.copyArrived({ channel, seq, key: receipt.key, heardAt: arrival.heardAt });
    // A stream that was created anew assigns its sequences again. The confirmation of an older post must not settle this copy.
    for (const other of this.#open) other.copies.delete(copy.copySeq);
    receipt.copies.set(copy.copySeq, copy);
    const { state, notBefore } = receipt;
    const isFirst = copy.deliveries === 1;
    const delayMs = notBefore - performance.now();
    if (state === 'confirmed') void this.#confirmCopies(receipt);
    else if (isFirst && delayMs > 0) void this.#return(receipt, delayMs);
    else if (state === 'new' || (state === 'passed' && !isFirst)) this.#ahead.set(receipt, { message, copy });
  }

  /** Puts the copies that have not surfaced into the order in which they were handed off. */
  sortAhead(): void {
    const sorted = [...this.#ahead].sort(([, a], [, b]) => a.copy.copySeq - b.copy.copySeq);
    this.#ahead.clear();
    for (const [receipt, pulled] of sorted) this.#ahead.set(receipt, pulled);
  }

  /**
   * The next post to surface, or undefined.
   * @param copies What is known about the copies at the broker; see `LiveQueue.take`.
   * @param skipped Called for a copy that is confirmed without surfacing.
   */
  take(copies: 'next' | 'unknown' | 'none', skipped?: () => void): Surfaced | undefined {
    const { live, isTaken } = this.#setting;
    if (this.#current?.state === 'current') {
      this.#current.state = 'passed';
      this.#setting.runsChanged?.();
    }
    const uncopied = live.take(this.isAhead ? 'next' : copies);
    if (uncopied !== undefined) {
      const { key, message, seq, copy } = uncopied;
      const receipt = this.#receipts.open(key, { seq, awaitsCopy: copy === 'expected' || copy === 'possible' });
      if (receipt.state !== 'confirmed' && isTaken?.(message, seq, false)) void this.#confirm(receipt);
      if (receipt.state === 'confirmed') return this.take(copies, skipped);
      receipt.attempt++;
      const source = seq === null ? 'live' : 'backfill';
      return this.#surface(receipt, { message, channel: message.channel, seq, source, redelivered: false }, uncopied);
    }
    return this.takeCopy(skipped);
  }

  /** As `take`, but it surfaces only copies. A caller that uses it directly holds every post that it gets. */
  takeCopy(skipped?: () => void): Surfaced | undefined {
    const { isLeaving, isTaken } = this.#setting;
    for (const [receipt, { message, copy }] of this.#ahead) {
      this.#ahead.delete(receipt);
      if (isLeaving(copy)) {
        receipt.unseen++;
        void this.#return(receipt, LEAVING_MS);
        continue;
      }
      const { channel, seq } = copy;
      if (isTaken?.(message, seq, true)) {
        void this.#confirm(receipt);
        skipped?.();
        continue;
      }
      const deliveries = copy.deliveries - receipt.unseen;
      receipt.attempt = Math.max(receipt.attempt + 1, deliveries);
      return this.#surface(receipt, { message, channel, seq, source: 'durable', redelivered: deliveries > 1 });
    }
    return undefined;
  }

  #surface(
    receipt: Receipt,
    post: Pick<Surfaced, 'message' | 'channel' | 'seq' | 'source' | 'redelivered'>,
    uncopied?: Uncopied,
  ): Surfaced {
    const { key, attempt } = receipt;
    const { ignored } = this.#setting;
    let isParked = false;
    const isPending = async ({ signal }: Abortable = {}, asChild = false): Promise<boolean> => {
      mustNotBeAborted(signal);
      const checks = [...receipt.copies.values()].map((copy) =>
        asChild ? this.#setting.isChildPending(copy, post.message.id, signal) : this.#setting.isPending(copy, signal),
      );
      return (await Promise.all(checks)).includes(true);
    };
    const parkOnce = async (note: Note, { signal }: Abortable): Promise<boolean> => {
      const copies = [...receipt.copies.values()];
      const copy = copies.at(-1);
      if (copy === undefined && uncopied !== undefined && !isParked) {
        throw new Plane3Error('park.no-copy', { id: post.message.id, channel: post.channel });
      }
      if (copy === undefined || receipt.state === 'confirmed') return isParked;
      await this.#whileParking(receipt, async () => {
        // An orphan is parked like any other post, because its reason may still be of use.
        const isTold = !isParked && (await this.#setting.beforePark?.({ ...post, isPending }, note, signal));
        // An abort after the notice would make the notice untrue, so only the request's timeout ends this wait.
        const ending = isTold ? undefined : signal;
        if (!isParked && (await this.#track(this.#setting.park(copy, note, ending)))) isParked = true;
        await this.#forget(receipt, isParked ? copies : []);
      });
      return isParked;
    };
    receipt.state = 'current';
    this.#current = receipt;
    this.#open.add(receipt);
    receipt.surfacedAt = performance.now();
    this.#setting.runsChanged?.();
    return {
      ...post,
      durable: uncopied === undefined,
      attempt,
      confirm: () => this.#confirm(receipt),
      retryLater: async (options = {}) => {
        ignored?.options('retryLater()', options, ['delayMs']);
        const { delayMs = backOffMs(attempt) } = options;
        if (!(Number.isFinite(delayMs) && delayMs >= 0 && delayMs <= LONGEST_DELAY_MS)) {
          throw new Plane3Error('client.delay', { input: String(delayMs), most: LONGEST_DELAY_MS });
        }
        if (receipt.state === 'confirmed') return;
        receipt.notBefore = performance.now() + delayMs;
        if (uncopied !== undefined && receipt.copies.size === 0) this.#queue(key, uncopied, delayMs);
        await this.#return(receipt, delayMs);
      },
      park: async (reason, options) => {
        ignored?.options('park()', options, ['exitCode', 'stderr', 'silentChildren', 'waitMs', 'signal']);
        const note = noteOf(reason, options);
        const wait = options ?? {};
        return this.#setting.patience.repeat(() => parkOnce(note, wait), wait);
      },
      isPending: (options) => {
        ignored?.options('isPending()', options, ['signal']);
        return isPending(options, linkOf(post.message) !== undefined);
      },
      hold: () => {
        if (this.#open.has(receipt)) receipt.state = 'held';
      },
    };
  }

  /** The sender is told before the post is parked. So neither a close nor the end of the read may come between the two. */
  #whileParking(receipt: Receipt, steps: () => Promise<void>): Promise<void> {
    return this.#setting.beforeClose(async () => {
      const park = { receipt, isReadOver: false };
      this.#parks.add(park);
      try {
        await steps();
      } finally {
        this.#parks.delete(park);
        if (park.isReadOver && this.#open.has(receipt)) await this.#return(receipt, 0);
      }
    });
  }

  /** Tells the broker that the caller is still working on the posts that it holds. */
  extend(): void {
    for (const { state, copies } of this.#open) {
      if (state !== 'passed') for (const copy of copies.values()) copy.extend();
    }
  }

  /** Returns the copies that have not surfaced, and with `all` also those that the caller has not confirmed. */
  async giveBack(which: 'ahead' | 'all'): Promise<void> {
    for (const receipt of this.#ahead.keys()) receipt.unseen++;
    const receipts = new Set([...(which === 'all' ? this.#open : []), ...this.#ahead.keys()]);
    for (const park of which === 'all' ? this.#parks : []) {
      park.isReadOver = true;
      receipts.delete(park.receipt);
    }
    await Promise.all([...receipts].map((receipt) => this.#return(receipt, 0)));
  }

  /** Gives the post's copies back to the broker. The receipt keeps them, because the caller may still confirm the post. */
  async #return(receipt: Receipt, delayMs: number): Promise<void> {
    this.#close(receipt, 'new');
    await Promise.all([...receipt.copies.values()].map((copy) => this.#track(copy.giveBack(delayMs))));
  }

  #confirm(own: Receipt): Promise<Confirmed> {
    // The caller's receipt may have been forgotten. If the post has arrived again since, it has a new receipt.
    const receipt = this.#receipts.get(own.key) ?? own;
    this.#close(receipt, 'confirmed');
    this.#receipts.remember(receipt);
    return this.#confirmCopies(receipt);
  }

  /**
   * Acknowledges the copies of a parked post, because the daemon removes only one of them, and an older daemon none. The
   * post does not count as confirmed, so it surfaces again when it is retried.
   */
  async #forget(receipt: Receipt, copies: readonly PulledCopy[]): Promise<void> {
    for (const copy of copies) {
      const outcome = await this.#track(copy.confirm());
      if (outcome.kind === 'unanswered') throw new Plane3Error('park.unanswered', { reason: outcome.why });
      receipt.copies.delete(copy.copySeq);
    }
    Object.assign(receipt, { attempt: 0, unseen: 0, notBefore: performance.now() });
    this.#close(receipt, 'new');
  }

  #close(receipt: Receipt, state: 'new' | 'confirmed'): void {
    receipt.state = state;
    this.#open.delete(receipt);
    this.#ahead.delete(receipt);
    const isReturned = state === 'new' && receipt.copies.size > 0;
    this.#setting.runsChanged?.((isReturned && receipt.seq) || undefined);
  }

  /** Confirms all copies of a post. A post has several only if the daemon handed it off again after a crash. */
  #confirmCopies(receipt: Receipt): Promise<Confirmed> {
    let all: Promise<Confirmed> | undefined;
    for (const copy of receipt.copies.values()) {
      const own = this.#track(copy.confirm()).then((outcome) => {
        if (outcome.kind !== 'confirmed') return outcome;
        if (receipt.copies.get(copy.copySeq) === copy) receipt.copies.delete(copy.copySeq);
        receipt.settled = outcome;
        return outcome;
      });
      all = all?.then(async (first) => (first.kind === 'unanswered' ? first : own)) ?? own;
    }
    return all ?? Promise.resolve(receipt.settled);
  }

  #track<T>(request: Promise<T>): Promise<T> {
    const done = (): void => void this.#requests.delete(request);
    this.#requests.add(request);
    request.then(done, done);
    return request;
  }

  /** Resolves when no confirmation or return is in progress. Each one ends with an answer or a timeout. */
  async answered(): Promise<void> {
    while (this.#requests.size > 0) await Promise.allSettled(this.#requests);
  }
}

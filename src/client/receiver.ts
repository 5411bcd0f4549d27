/**
 * Merges live posts, backfill and durable copies, and keeps track of what the caller does with each post.
 *
 *   V1  A post is identified by (from.id, channel, id) and surfaces once, however it arrives. An empty id identifies
 *       nothing.
 *   V2  A redelivered copy surfaces again, unless the caller has confirmed the post or still holds it.
 *   V3  A copy is confirmed only after the caller has said that the post was surfaced. Later copies of the same post
 *       are then confirmed without surfacing.
 *   V4  The number of remembered posts is bounded. A forgotten post surfaces again: delivery is at-least-once.
 */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { duplicateKey, type Message } from '../domain/wire/message.ts';
import type { LiveQueue, Uncopied } from './live-queue.ts';

/** The outcome of a confirmation. */
export type Confirmed =
  /** The broker acknowledged it and will not redeliver the copy. */
  | { kind: 'confirmed' }
  /**
   * There was no copy to confirm: the post arrived live or as backfill. A copy that arrives later is confirmed
   * automatically.
   */
  | { kind: 'noted' }
  /** The broker did not answer. The copy will be redelivered, and then confirmed without being surfaced again. */
  | { kind: 'unanswered'; why: string };

/**
 * Identifies a copy of a post without an id. The copy's sequence alone is not enough: a broker that lost the end of its
 * store assigns the same sequences again.
 */
const namelessKey = ({ ts }: Message, { copySeq, channel, seq, generation }: PulledCopy): string =>
  JSON.stringify(['copy', copySeq, channel, seq, generation, ts]);

/** A durable copy that was pulled and not confirmed yet. */
export interface PulledCopy {
  readonly channel: string;
  /** Sequence of the post in the stream CHAT. */
  readonly seq: number;
  readonly generation: number;
  /**
   * Sequence of the copy in the stream DLV. It stays the same when the copy is redelivered, but a broker that lost the
   * end of its store may assign it to another copy.
   */
  readonly copySeq: number;
  /** How often the broker has delivered it, including this time. */
  readonly deliveries: number;
  /** How many copies the broker had not delivered yet. */
  readonly behind: number;
  confirm(): Promise<Confirmed>;
  /** Returns the copy to the broker, which redelivers it after `delayMs`. Resolves with its answer or a timeout. */
  giveBack(delayMs: number): Promise<unknown>;
  /** Starts the broker's ack wait anew. */
  extend(): void;
}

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
   * A post is kept from the agent's other readers until the loop asks for the next one. Call this to work on it beside
   * the loop: it is then kept until it is confirmed or put off, or the loop ends.
   */
  hold(): void;
}

interface Receipt {
  readonly key: string;
  /**
   *   new         it has not surfaced, or went back
   *   current     it is the post that the loop is at
   *   held        the caller works on it beside the loop
   *   passed      the loop went on without confirming it
   *   confirmed   the caller is done with it
   */
  state: 'new' | 'current' | 'held' | 'passed' | 'confirmed';
  /** Unconfirmed copies of the post, by their sequence. */
  readonly copies: Map<number, PulledCopy>;
  attempt: number;
  /** Deliveries that went back without surfacing; they are no attempts. */
  unseen: number;
  /** Until when it was put off. */
  notBefore: number;
  /** It surfaced without a copy, and one may still come. */
  awaitsCopy: boolean;
  /** The last answered confirmation. */
  settled: Confirmed;
}

export interface ReceiverSetting {
  /** How many posts are remembered. */
  readonly remembered: number;
  readonly live: LiveQueue;
  /** Called when a post without a copy was queued. */
  announced(): void;
  /** Whether posts of this channel may still be queued. */
  isJoined(channel: string): boolean;
  /** False for a copy of a membership that the agent has left. It is skipped, neither confirmed nor returned. */
  isWanted(copy: PulledCopy): boolean;
}

const LONGEST_DELAY_MS = 30 * 24 * 3_600_000;
const backOffMs = (attempt: number): number => Math.min(1_000 * 2 ** (attempt - 1), 300_000);

export class Receiver {
  readonly #setting: ReceiverSetting;
  readonly #receipts = new Map<string, Receipt>();
  /** Copies that were pulled and have not surfaced, in order. */
  readonly #ahead = new Map<Receipt, { message: Message; copy: PulledCopy }>();
  /** Posts that have surfaced and were neither confirmed nor returned, in order. */
  readonly #open = new Set<Receipt>();
  #current: Receipt | undefined;
  #nameless = 0;
  readonly #requests = new Set<Promise<unknown>>();

  constructor(setting: ReceiverSetting) {
    this.#setting = setting;
  }

  /** Whether a copy was pulled and has not surfaced. */
  get isAhead(): boolean {
    return this.#ahead.size > 0;
  }

  /** Whether the broker may have a copy of a post that the caller confirmed without it. */
  get awaitsCopies(): boolean {
    return [...this.#receipts.values()].some(({ state, awaitsCopy }) => state === 'confirmed' && awaitsCopy);
  }

  offerUncopied(post: Uncopied, delayMs = 0): void {
    const key = duplicateKey(post.message) ?? `nameless ${++this.#nameless}`;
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
    this.#setting.live.copyArrived(message, copy.seq);
    const receipt = this.#receiptOf(duplicateKey(message) ?? namelessKey(message, copy));
    // A stream that was created anew assigns its sequences again. Confirming the older post must not settle this one.
    for (const other of this.#open) other.copies.delete(copy.copySeq);
    receipt.copies.set(copy.copySeq, copy);
    receipt.awaitsCopy = false;
    const { state, notBefore } = receipt;
    const isFirst = copy.deliveries === 1;
    const delayMs = notBefore - performance.now();
    if (state === 'confirmed') void this.#confirmCopies(receipt);
    else if (isFirst && delayMs > 0) void this.#return(receipt, delayMs);
    else if (state === 'new' || (state === 'passed' && !isFirst)) this.#ahead.set(receipt, { message, copy });
  }

  /**
   * The next post to surface, or undefined.
   * @param copies What is known about the copies at the broker; see `LiveQueue.take`.
   */
  take(copies: 'next' | 'unknown' | 'none'): Surfaced | undefined {
    const { live, isWanted } = this.#setting;
    if (this.#current?.state === 'current') this.#current.state = 'passed';
    const uncopied = live.take(this.isAhead ? 'next' : copies);
    if (uncopied !== undefined) {
      const receipt = this.#receiptOf(uncopied.key);
      if (receipt.state === 'confirmed') return this.take(copies);
      receipt.awaitsCopy = uncopied.copy === 'expected' || uncopied.copy === 'possible';
      receipt.attempt++;
      const { message, seq } = uncopied;
      const source = seq === null ? 'live' : 'backfill';
      return this.#surface(receipt, { message, channel: message.channel, seq, source, redelivered: false }, uncopied);
    }
    for (const [receipt, { message, copy }] of this.#ahead) {
      this.#ahead.delete(receipt);
      if (!isWanted(copy)) {
        this.#open.delete(receipt);
        this.#receipts.delete(receipt.key);
        continue;
      }
      const { channel, seq } = copy;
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
    receipt.state = 'current';
    this.#current = receipt;
    this.#open.add(receipt);
    return {
      ...post,
      durable: uncopied === undefined,
      attempt,
      confirm: () => this.#confirm(receipt),
      retryLater: async ({ delayMs = backOffMs(attempt) } = {}) => {
        if (!(Number.isFinite(delayMs) && delayMs >= 0 && delayMs <= LONGEST_DELAY_MS)) {
          throw new Plane3Error('client.delay', { input: String(delayMs), most: LONGEST_DELAY_MS });
        }
        if (receipt.state === 'confirmed') return;
        receipt.notBefore = performance.now() + delayMs;
        if (uncopied !== undefined && receipt.copies.size === 0) this.#queue(key, uncopied, delayMs);
        await this.#return(receipt, delayMs);
      },
      hold: () => {
        if (this.#open.has(receipt)) receipt.state = 'held';
      },
    };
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
    await Promise.all([...receipts].map((receipt) => this.#return(receipt, 0)));
  }

  /** The copies are kept, because the caller may still confirm the post. */
  async #return(receipt: Receipt, delayMs: number): Promise<void> {
    this.#close(receipt, 'new');
    await Promise.all([...receipt.copies.values()].map((copy) => this.#track(copy.giveBack(delayMs))));
  }

  #confirm(own: Receipt): Promise<Confirmed> {
    // The post may have been forgotten, and have arrived again since.
    const receipt = this.#receipts.get(own.key) ?? own;
    this.#close(receipt, 'confirmed');
    this.#remember(receipt);
    return this.#confirmCopies(receipt);
  }

  #close(receipt: Receipt, state: 'new' | 'confirmed'): void {
    receipt.state = state;
    this.#open.delete(receipt);
    this.#ahead.delete(receipt);
  }

  async #confirmCopies(receipt: Receipt): Promise<Confirmed> {
    const outcomes = await Promise.all(
      [...receipt.copies.values()].map(async (copy) => {
        const outcome = await this.#track(copy.confirm());
        if (outcome.kind !== 'confirmed') return outcome;
        if (receipt.copies.get(copy.copySeq) === copy) receipt.copies.delete(copy.copySeq);
        receipt.settled = outcome;
        return outcome;
      }),
    );
    return outcomes.find(({ kind }) => kind === 'unanswered') ?? receipt.settled;
  }

  #track<T>(request: Promise<T>): Promise<T> {
    this.#requests.add(request);
    return request.finally(() => this.#requests.delete(request));
  }

  /** Resolves when no confirmation or return is in progress. Each one ends with an answer or a timeout. */
  async answered(): Promise<void> {
    while (this.#requests.size > 0) await Promise.allSettled(this.#requests);
  }

  #receiptOf(key: string): Receipt {
    const receipt: Receipt = this.#receipts.get(key) ?? {
      key,
      state: 'new',
      copies: new Map(),
      attempt: 0,
      unseen: 0,
      notBefore: 0,
      awaitsCopy: false,
      settled: { kind: 'noted' },
    };
    this.#remember(receipt);
    return receipt;
  }

  /** Makes this the newest post, and forgets the oldest ones, except those with a copy that still has to go back. */
  #remember(receipt: Receipt): void {
    this.#receipts.delete(receipt.key);
    this.#receipts.set(receipt.key, receipt);
    if (this.#receipts.size <= this.#setting.remembered) return;
    for (const old of this.#receipts.values()) {
      if (old === receipt || this.#receipts.size <= this.#setting.remembered) return;
      if (this.#ahead.has(old) || (this.#open.has(old) && old.copies.size > 0)) continue;
      this.#receipts.delete(old.key);
      this.#open.delete(old);
    }
  }
}

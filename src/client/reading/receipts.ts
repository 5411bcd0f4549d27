/**
 * Remembers which posts the client has seen (a "receipt" for each), to recognize them when they come again.
 *
 *   T1  Two copies are the same post if sequence and body agree. A live post matches a copy if id and body agree.
 *   T2  A live post is a sender's retry if one with its id and content came in the last two hours: the broker forwards
 *       duplicates to subscribers, although it does not store them. An empty id matches nothing.
 *   T3  The memory is bounded; a forgotten post is delivered again. Posts that were delivered live and still await their
 *       durable copies are counted separately, so that a backlog of other copies cannot evict them.
 *   T4  If restoring a backup makes a confirmed post pending again, the post counts as new, because the restore has also undone
 *       the reply to it.
 */
import { digestOf } from '../../domain/client/digest.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Confirmed, PulledCopy } from './copies.ts';

const RETRY_WINDOW_MS = 2 * 3_600_000;

export interface Receipt {
  readonly key: string;
  /** Sequence of the post in the stream CHAT; null if the post has only arrived live so far. */
  seq: number | null;
  /**
   * What the caller has done with the post:
   * - `new`: it has not been delivered to the caller, or was given back.
   * - `current`: the read loop has just yielded it.
   * - `held`: the caller has called `hold()`, and works on it while the loop goes on.
   * - `passed`: the loop has moved on, and the post was not confirmed.
   * - `confirmed`: the caller is done with it.
   */
  state: 'new' | 'current' | 'held' | 'passed' | 'confirmed';
  /** Unconfirmed copies of the post, by their sequence. */
  readonly copies: Map<number, PulledCopy>;
  attempt: number;
  /** How many times a copy was given back before the caller saw it. Those deliveries do not count as attempts. */
  unseen: number;
  /** The post is not delivered again before this time, as `retryLater` has asked. */
  notBefore: number;
  /** When the post was last delivered to the caller. */
  surfacedAt?: number;
  /** The post was delivered to the caller live or as backfill, and its durable copy may still arrive. */
  awaitsCopy: boolean;
  /**
   * If the store was restored from a backup, each copy carries the id of that restore. This is the id on the post's latest
   * copy: null if that copy had none, and undefined if no copy has arrived yet.
   */
  restore?: string | null;
  /** The result of the last confirmation that the broker answered. A repeated `confirm` returns it. */
  settled: Confirmed;
}

/** What is known about a post when it arrives. */
export interface Arrival {
  /** Identifies the post. A live post and its durable copy have the same key. */
  readonly key: string;
  /**
   * When this post first arrived live; undefined if it never did. If the sender has retried the post (a retry has a later
   * `ts`), the first attempt counts. Only this time shows the post's order among the live posts, because a copy, backfill or a
   * retry can arrive at any time.
   */
  readonly heardAt: number | undefined;
  /** Whether this is a sender's retry: a post with the same id and content has arrived before. */
  readonly isRetry: boolean;
}

export interface ReceiptsOptions {
  /** How many posts are remembered in order to recognize duplicates. */
  readonly remembered: number;
  /** Whether the post has a copy that must still be delivered or given back. Such a post is never forgotten. */
  isNeeded(receipt: Receipt): boolean;
  forgotten(receipt: Receipt): void;
}

export class Receipts {
  readonly #setting: ReceiptsOptions;
  /** The receipts of posts that still await their copy, and all other receipts. Each map has the least recently used first. */
  readonly #awaiting = new Map<string, Receipt>();
  readonly #others = new Map<string, Receipt>();
  /**
   * When each post first arrived, keyed by its sender, channel and digest. `ts` is the sender's timestamp, and `at` is the time
   * of arrival by this process's monotonic clock.
   */
  readonly #arrivals = new Map<string, { readonly ts: number; readonly at: number; readonly isLive: boolean }>();

  constructor(setting: ReceiptsOptions) {
    this.#setting = setting;
  }

  /** Whether the caller has confirmed a post that it got live or as backfill, and whose durable copy has not arrived yet. */
  get awaitsCopies(): boolean {
    return [...this.#awaiting.values()].some(({ state }) => state === 'confirmed');
  }

  arrived(message: Message, { isLive }: { isLive: boolean }): Arrival {
    const { from, channel, id, ts } = message;
    const content = `${from.id} ${channel} ${digestOf(message)}`;
    const [key, at] = [`${content} ${ts}`, performance.now()];
    const first = this.#arrivals.get(content);
    if (first !== undefined && at - first.at < RETRY_WINDOW_MS) {
      const heardAt = first.isLive && first.ts <= ts ? first.at : undefined;
      return { key, heardAt, isRetry: id !== '' && first.ts !== ts };
    }
    if (first !== undefined) this.#arrivals.delete(content);
    this.#arrivals.set(content, { ts, at, isLive });
    if (this.#arrivals.size > this.#setting.remembered) this.#arrivals.delete(this.#arrivals.keys().next().value ?? '');
    return { key, heardAt: undefined, isRetry: false };
  }

  /** Returns the post's key, with the sequence appended if an identical post is already known under a different sequence. */
  keyAt(key: string, seq: number | null): string {
    return seq === null || (this.get(key)?.seq ?? seq) === seq ? key : `${key} ${seq}`;
  }

  /** Returns the receipt of the post that this copy belongs to, and creates it if needed. */
  openFor(arrival: Arrival, { seq, restore }: PulledCopy): Receipt {
    let key = this.keyAt(arrival.key, seq);
    const isUndone = (known: Receipt | undefined): boolean =>
      known?.state === 'confirmed' && known.restore !== undefined && known.restore !== restore;
    if (restore !== undefined && isUndone(this.get(key))) key = `${key} ${restore}`;
    const receipt = this.open(key, { seq, awaitsCopy: false });
    receipt.restore = restore ?? receipt.restore ?? null;
    return receipt;
  }

  get(key: string): Receipt | undefined {
    return this.#others.get(key) ?? this.#awaiting.get(key);
  }

  /** Returns the client's record ("receipt") of the post with this key, and creates it if there is none. */
  open(key: string, { seq, awaitsCopy }: Pick<Receipt, 'seq' | 'awaitsCopy'>): Receipt {
    const receipt: Receipt = this.get(key) ?? {
      key,
      seq,
      state: 'new',
      copies: new Map(),
      attempt: 0,
      unseen: 0,
      notBefore: 0,
      awaitsCopy,
      settled: { kind: 'noted' },
    };
    receipt.seq ??= seq;
    receipt.awaitsCopy &&= awaitsCopy;
    this.remember(receipt);
    return receipt;
  }

  /** Marks the receipt as the most recently used, and forgets the oldest receipts beyond the limit. */
  remember(receipt: Receipt): void {
    const { remembered, isNeeded, forgotten } = this.#setting;
    const receipts = receipt.awaitsCopy ? this.#awaiting : this.#others;
    this.#awaiting.delete(receipt.key);
    this.#others.delete(receipt.key);
    receipts.set(receipt.key, receipt);
    if (receipts.size <= remembered) return;
    for (const old of receipts.values()) {
      if (old === receipt || receipts.size <= remembered) return;
      if (isNeeded(old)) continue;
      receipts.delete(old.key);
      forgotten(old);
    }
  }
}

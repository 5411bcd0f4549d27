/**
 * What the client remembers of posts, to recognize them when they come again.
 *
 *   T1  Two copies are one post if sequence and body agree. A live post is that of a copy if id and body agree.
 *   T2  A live post is a retry if one with its id and content came in the last two hours: the broker passes on what it
 *       does not store. An empty id matches nothing.
 *   T3  The memory is bounded; a forgotten post surfaces again. Posts that still await their copies have a bound of
 *       their own, so that those copies do not push them out.
 *   T4  A post that a restore has brought back after its confirmation is a new one: its reply has gone with the old store.
 */
import { digestOf } from '../../domain/client/digest.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Confirmed, PulledCopy } from './copies.ts';

const RETRY_WINDOW_MS = 2 * 3_600_000;

export interface Receipt {
  readonly key: string;
  /** Sequence of the post in the stream CHAT; null while it is only known live. */
  seq: number | null;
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
  /** When it last surfaced. */
  surfacedAt?: number;
  /** It surfaced without a copy, and one may still come. */
  awaitsCopy: boolean;
  /** The mark of a restore on its latest copy; null if that had none, undefined before the first copy. */
  restore?: string | null;
  /** The last answered confirmation. */
  settled: Confirmed;
}

/** A post as it arrives. */
export interface Arrival {
  /** The same for the live post and its copy. */
  readonly key: string;
  /**
   * When it, or an earlier attempt to send it, arrived live; undefined if none has before. A copy, backfill or a retry
   * can arrive at any time, and so does not tell the post's place among the live ones. A retry is told by its later `ts`.
   */
  readonly heardAt: number | undefined;
  /** It was sent anew, after one with this id and content. */
  readonly isRetry: boolean;
}

export interface ReceiptsSetting {
  /** How many posts are remembered. */
  readonly remembered: number;
  /** Whether the post has a copy that still has to surface or go back. It is not forgotten then. */
  isNeeded(receipt: Receipt): boolean;
  forgotten(receipt: Receipt): void;
}

export class Receipts {
  readonly #setting: ReceiptsSetting;
  /** Both are in the order of their last use. */
  readonly #awaiting = new Map<string, Receipt>();
  readonly #others = new Map<string, Receipt>();
  /** The first arrival of each content. `ts` is its sender's, `at` by our monotonic clock. */
  readonly #arrivals = new Map<string, { readonly ts: number; readonly at: number; readonly isLive: boolean }>();

  constructor(setting: ReceiptsSetting) {
    this.#setting = setting;
  }

  /** Whether the broker may have a copy of a post that the caller confirmed without it. */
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

  /** The key of the post with this sequence. The same bytes may have been stored twice. */
  keyAt(key: string, seq: number | null): string {
    return seq === null || (this.get(key)?.seq ?? seq) === seq ? key : `${key} ${seq}`;
  }

  /** The receipt of a copy's post. */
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

  /** The receipt of a post, which is made if there is none. */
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

  /** Makes this the newest post, and forgets the oldest ones. */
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

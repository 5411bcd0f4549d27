/**
 * Fetches the posts for all slots of a worker from one read. One pull covers all slots that are free or only wait for a
 * confirmation. It never pulls more, so the remaining posts keep their order and stay available to other workers. A post is
 * handed only to a free slot.
 */
import type { SlotRead } from '../reading/inbox.ts';
import type { Surfaced } from '../reading/receiver.ts';
import type { Dismissal } from './dismissal.ts';

interface FreeSlot {
  fill(post: Surfaced | undefined): void;
  fail(error: unknown): void;
}

export class Intake {
  readonly #read: SlotRead;
  readonly #dismissal: Dismissal;
  /** The slots that wait for a post, in the order in which they became free. */
  readonly #freeSlots = new Set<FreeSlot>();
  /** The confirmations that slots wait for. */
  readonly #confirmations = new Set<Promise<unknown>>();
  #remaining: number;
  #isFilling = false;
  /** Set while a page of posts that need no run is being confirmed. */
  #dismissing: Promise<number> | undefined;

  /** @param limit How many posts to take in all. */
  constructor(read: SlotRead, dismissal: Dismissal, limit: number) {
    this.#read = read;
    this.#dismissal = dismissal;
    this.#remaining = limit;
  }

  /**
   * Waits for a post, after the earlier callers got theirs. Undefined once the worker's limit is reached or the read is over.
   * @param signal Aborts when the slot no longer wants a post. If it has just got one, that post goes back to the broker.
   */
  take(signal: AbortSignal): Promise<Surfaced | undefined> {
    signal.throwIfAborted();
    const taken = new Promise<Surfaced | undefined>((fill, fail) => {
      const slot = { fill, fail };
      this.#freeSlots.add(slot);
      signal.addEventListener('abort', () => {
        this.#giveUp(slot);
        taken.then(giveBack, () => {});
      });
    });
    if (!this.#isFilling) void this.#fillSlots();
    return taken;
  }

  /** Prefetches a slot's next post while its confirmation is in flight, since the slot is free as soon as that is answered. */
  pullBeside(confirmation: Promise<unknown>): void {
    const forget = (): void => void this.#confirmations.delete(confirmation);
    this.#confirmations.add(confirmation);
    confirmation.then(forget, forget);
    // The confirmations of one turn of the event loop share a pull.
    if (this.#confirmations.size === 1) setImmediate(() => this.#pullEarly());
  }

  /** Ends the read. It first waits for a page that is being confirmed, so that the outcomes of those posts are reported. */
  async end(): Promise<void> {
    await Promise.allSettled([this.#dismissing]);
    await this.#read.end();
  }

  /** Prefetches posts, unless a page is to be confirmed in bulk: that page would have to stop at the first prefetched post. */
  #pullEarly(): void {
    if (!this.#dismissal.isDue && this.#dismissing === undefined) this.#read.pullEarly(this.#wanted());
  }

  async #dismissPage(): Promise<void> {
    this.#dismissing = this.#dismissal.dismissPage(this.#remaining, this.#read.stopped);
    this.#remaining -= await this.#dismissing;
    this.#dismissing = undefined;
  }

  #wanted(): number {
    return Math.min(this.#freeSlots.size + this.#confirmations.size, this.#remaining);
  }

  #giveUp(slot: FreeSlot): void {
    this.#freeSlots.delete(slot);
    slot.fill(undefined);
    // A slot stops waiting only when the worker drains or has reached its limit, so no slot will ask for a post again.
    this.#read.stopPulling();
  }

  async #fillSlots(): Promise<void> {
    this.#isFilling = true;
    try {
      while (this.#freeSlots.size > 0 && this.#remaining > 0) {
        if (this.#dismissal.isDue && this.#read.isBehind()) {
          await this.#dismissPage();
          continue;
        }
        const post = await this.#read.next(() => this.#wanted());
        if (post === undefined) break;
        this.#handOut(post);
      }
      for (const slot of this.#freeSlots) slot.fill(undefined);
    } catch (error) {
      for (const slot of this.#freeSlots) slot.fail(error);
    }
    this.#freeSlots.clear();
    this.#isFilling = false;
  }

  #handOut(post: Surfaced): void {
    const [slot] = this.#freeSlots;
    if (slot === undefined) {
      giveBack(post);
      return;
    }
    this.#freeSlots.delete(slot);
    this.#remaining--;
    slot.fill(post);
  }
}

function giveBack(post: Surfaced | undefined): void {
  void post?.retryLater({ delayMs: 0 });
}

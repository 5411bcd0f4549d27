/**
 * Fetches posts for a worker, which has one slot for each post that it may run at a time. All slots share one read. Each pull
 * asks the broker for one post for every slot that is free, or that only waits for its last post to be confirmed. It never asks
 * for more, so the remaining posts keep their order and stay available to other workers. A post is handed only to a free slot.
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
  /** The worker's slots (each runs one post at a time) that are waiting for a post, in the order in which they became free. */
  readonly #freeSlots = new Set<FreeSlot>();
  /** The confirmations of finished posts that the broker has yet to answer. After each, the worker can take another post. */
  readonly #confirmations = new Set<Promise<unknown>>();
  #remaining: number;
  #isFilling = false;
  /** Set while a batch of posts that the worker skips is being confirmed. */
  #dismissing: Promise<number> | undefined;

  /** @param limit How many posts to take in all. */
  constructor(read: SlotRead, dismissal: Dismissal, limit: number) {
    this.#read = read;
    this.#dismissal = dismissal;
    this.#remaining = limit;
  }

  /**
   * Waits for the next post. Callers are served in order. Returns undefined once the worker has taken as many posts as its option
   * `limit` allows, or has stopped reading.
   * @param signal Aborts when the caller no longer wants a post. If it has just been given one, that post
   *   goes back to the broker.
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

  /** Prefetches a post while a finished post is being confirmed, since the worker can start another as soon as that is done. */
  pullBeside(confirmation: Promise<unknown>): void {
    const forget = (): void => void this.#confirmations.delete(confirmation);
    this.#confirmations.add(confirmation);
    confirmation.then(forget, forget);
    // Start a single pull for all the confirmations that begin in this turn of the event loop.
    if (this.#confirmations.size === 1) setImmediate(() => this.#pullEarly());
  }

  /**
   * Stops reading posts. If a batch of skipped posts is being confirmed, it waits for that, so that their outcomes are reported.
   */
  async end(): Promise<void> {
    await Promise.allSettled([this.#dismissing]);
    await this.#read.end();
  }

  /**
   * Prefetches posts, unless skipped posts are being confirmed in bulk or are about to be. A prefetched post counts as delivered,
   * and bulk confirmation has to stop at such a post.
   */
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
    // A caller of `take` gives up only when the worker drains or has taken its last post, so no more posts will be needed.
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

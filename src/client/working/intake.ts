/**
 * Takes the posts for all slots of a worker from one read. It pulls at once for all slots that are free or only wait for a
 * confirmation, and for no others, so the other posts stay in order and free for other workers. Only a free slot gets a post.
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
  /** In the order in which they became free. */
  readonly #freeSlots = new Set<FreeSlot>();
  /** The confirmations that slots wait for. */
  readonly #confirmations = new Set<Promise<unknown>>();
  #remaining: number;
  #isFilling = false;
  /** While a page of posts without a run is confirmed. */
  #dismissing: Promise<number> | undefined;

  /** @param limit How many posts to take in all. */
  constructor(read: SlotRead, dismissal: Dismissal, limit: number) {
    this.#read = read;
    this.#dismissal = dismissal;
    this.#remaining = limit;
  }

  /**
   * Waits for a post, behind the earlier callers. Undefined at the limit, and once the read is over.
   * @param signal The slot is given up. If it has just got a post, that post goes back.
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

  /** A slot is free once this confirmation is answered, so its next post is pulled meanwhile. */
  pullBeside(confirmation: Promise<unknown>): void {
    const forget = (): void => void this.#confirmations.delete(confirmation);
    this.#confirmations.add(confirmation);
    confirmation.then(forget, forget);
    // The confirmations of one turn of the event loop share a pull.
    if (this.#confirmations.size === 1) setImmediate(() => this.#pullEarly());
  }

  /** Ends the read, once every post that it has confirmed has its outcome. */
  async end(): Promise<void> {
    await Promise.allSettled([this.#dismissing]);
    await this.#read.end();
  }

  /** A post that is pulled would end the page of a dismissal. */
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
    // Slots are given up only in a drain or at the limit, so no slot will ask for a post again.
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

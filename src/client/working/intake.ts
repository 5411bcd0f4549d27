/**
 * Fetches posts for a worker, which has one slot for each post that it may run at a time. All slots share one read. Each pull
 * asks the broker for one post for every slot that is free, or that only waits for its last post to be confirmed. It never asks
 * for more, so the remaining posts keep their order and stay available to other workers. A post is handed only to a free slot.
 * The machine `intake` says when a page of posts is confirmed instead, and how many posts are left to take.
 */
import { setImmediate } from 'node:timers';
import { type ActorRefFrom, type SnapshotFrom, waitFor } from 'xstate';
import type { IntakeEvent, intakeMachine } from '../../machines/work/intake.machine.ts';
import type { SlotRead } from '../reading/inbox.ts';
import type { Surfaced } from '../reading/receiver.ts';

export type IntakeActor = ActorRefFrom<typeof intakeMachine>;
type State = SnapshotFrom<typeof intakeMachine>;

interface FreeSlot {
  fill(post: Surfaced | undefined): void;
  fail(error: unknown): void;
}

export class Intake {
  readonly #read: SlotRead;
  readonly #actor: IntakeActor;
  /** The worker's slots (each runs one post at a time) that are waiting for a post, in the order in which they became free. */
  readonly #freeSlots = new Set<FreeSlot>();
  /** The confirmations of finished posts that the broker has yet to answer. After each, the worker can take another post. */
  readonly #confirmations = new Set<Promise<unknown>>();
  #isFilling = false;

  constructor(read: SlotRead, actor: IntakeActor) {
    this.#read = read;
    this.#actor = actor;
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

  /** Notes whether the worker will run a post that it has pulled. */
  judged(getsRun: boolean): void {
    if (!getsRun) this.#send('post.unwanted');
    else if (this.#state.context.streak > 0) this.#send('post.due');
  }

  /** Takes no more posts. Those that the slots hold stay reserved. */
  stop(): void {
    this.#read.stopPulling();
    this.#send('stop.requested');
  }

  /** Ends the read, once the posts of a page that is being confirmed have their outcomes. */
  async end(): Promise<void> {
    this.#send('stop.requested');
    await this.#pageEnded();
    await this.#read.end();
  }

  get #state(): State {
    return this.#actor.getSnapshot();
  }

  #send(type: Extract<IntakeEvent['type'], `post.${string}` | 'backlog.found' | 'stop.requested'>): void {
    if (this.#state.status === 'active') this.#actor.send({ type });
  }

  async #pageEnded(): Promise<void> {
    // The wait rejects if the actor is stopped or fails, and then the page has ended too.
    await waitFor(this.#actor, (state) => !state.hasTag('paging')).catch(() => {});
  }

  #pullEarly(): void {
    if (this.#state.hasTag('prefetching')) this.#read.pullEarly(this.#wanted());
  }

  #wanted(): number {
    const slots = this.#freeSlots.size + this.#confirmations.size;
    return Math.min(slots, this.#state.context.remaining ?? slots);
  }

  #giveUp(slot: FreeSlot): void {
    this.#freeSlots.delete(slot);
    slot.fill(undefined);
    // A caller of `take` gives up only when the worker drains or has taken its last post, so no more posts will be needed.
    this.stop();
  }

  async #fillSlots(): Promise<void> {
    this.#isFilling = true;
    try {
      while (this.#freeSlots.size > 0 && this.#state.status === 'active') {
        if (this.#state.hasTag('pageDue') && this.#read.isBehind()) {
          this.#send('backlog.found');
          await this.#pageEnded();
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
    if (this.#state.context.remaining !== null) this.#send('post.taken');
    slot.fill(post);
  }
}

function giveBack(post: Surfaced | undefined): void {
  void post?.retryLater({ delayMs: 0 });
}

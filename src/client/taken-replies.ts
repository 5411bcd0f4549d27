/** Confirms the replies and outcomes that have ended direct questions, in batches and after `ask` has returned. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import type { Message } from '../domain/wire/message.ts';
import type { PostState } from '../domain/wire/rail.ts';
import type { Journal } from '../services/ports.ts';
import { batched, fittingCount } from './batches.ts';
import { type AskDaemon, ifKnown } from './lookups.ts';

type Reply = { from: string; id: string; replyTo: string };

const GATHER_MS = 200;
const AGAIN_MS = 3_000;
/** A reply is heard before it is stored. These are the waits for that. */
const STORED_WAITS_MS = [0, 30, 300, 1_000];
const REMEMBERED = 10_000;
/** An earlier daemon confirms only posts that have a copy, and those are the first. */
const COPIES = 256;

const replyOf = ({ from, id, replyTo = '' }: Message): Reply => ({ from: from.id, id, replyTo });
const keyOf = (message: Message): string => JSON.stringify([replyOf(message), message.ts]);

export class TakenReplies {
  readonly #ask: AskDaemon;
  readonly #journal: Journal;
  /** The latest replies, whether confirmed or not. */
  readonly #taken = new Set<string>();
  readonly #due = new Map<string, { reply: Reply; isStored: boolean }>();
  #timer: NodeJS.Timeout | undefined;
  #why = '';

  constructor(ask: AskDaemon, journal: Journal) {
    this.#ask = ask;
    this.#journal = journal;
  }

  /** @param isStored It was read from a store, and not only heard. */
  add(message: Message, isStored: boolean): void {
    const key = keyOf(message);
    if (this.#taken.has(key)) return;
    const [oldest = key] = this.#taken.add(key);
    if (this.#taken.size > REMEMBERED) this.#taken.delete(oldest);
    this.#due.set(key, { reply: replyOf(message), isStored });
    this.#later(GATHER_MS);
  }

  /** @param isCopy The client's reader has its copy, and confirms that itself. */
  has(message: Message, isCopy: boolean): boolean {
    if (this.#taken.size === 0) return false;
    if (isCopy) this.#due.delete(keyOf(message));
    return this.#taken.has(keyOf(message));
  }

  /** Resolves when all that were taken so far are confirmed, or the daemon has failed to do that. */
  async confirm(): Promise<void> {
    if (this.#due.size > 0) await this.#inTurn('');
  }

  async close(): Promise<void> {
    await this.confirm();
    if (this.#due.size > 0)
      this.#journal.tell('client.unconfirmed-replies', { count: this.#due.size, reason: this.#why });
    this.#due.clear();
    clearTimeout(this.#timer);
  }

  #later(ms: number): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.confirm();
    }, ms).unref();
  }

  readonly #inTurn = batched<void, void>(async () => {
    await this.#confirmDue().catch((error: unknown) => {
      this.#why = messageOf(error);
      // A retired agent has nothing pending.
      if (error instanceof Plane3Error && Object(error.facts).code === 'rail.no-lifecycle') this.#due.clear();
    });
    if (this.#due.size > 0) this.#later(AGAIN_MS);
    return [];
  });

  async #confirmDue(): Promise<void> {
    const all = [...this.#due];
    this.#why = 'the daemon has not found them yet';
    for (const waitMs of STORED_WAITS_MS) {
      if (!all.some(([key]) => this.#due.has(key))) return;
      await pause(waitMs);
      for (const left = all.filter(([key]) => this.#due.has(key)); left.length > 0; ) {
        const part = left.splice(0, fittingCount(left.map(([, { reply }]) => reply)));
        const states = await this.#settle(part.map(([, { reply }]) => reply));
        for (const [at, [key, { isStored }]] of part.entries()) {
          const isSure = isStored || waitMs === STORED_WAITS_MS.at(-1);
          if (states[at]?.state === 'pending' || (states[at]?.state === 'absent' && isSure)) this.#due.delete(key);
        }
      }
    }
  }

  async #settle(replies: Reply[]): Promise<PostState[]> {
    const answer = await ifKnown(this.#ask('settlePosts', { replies }));
    if (answer !== undefined) return answer.states;
    const states = new Map<string, PostState>(replies.map((reply) => [JSON.stringify(reply), { state: 'absent' }]));
    for (let [after, more, others] = [0, true, 0]; more && others < COPIES; ) {
      const page = await this.#ask('peekPending', { after });
      for (const { seq, msg } of page.items) {
        const key = JSON.stringify(replyOf(msg));
        if (!states.has(key)) others++;
        else states.set(key, { state: (await this.#ask('confirmPost', { seq })).again ? 'unknown' : 'pending' });
      }
      ({ after, more } = page);
    }
    return replies.map((reply) => states.get(JSON.stringify(reply)) ?? { state: 'absent' });
  }
}

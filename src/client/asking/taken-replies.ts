/** Confirms the replies and outcomes that have ended direct questions, in batches and after `ask` has returned. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { PostState } from '../../domain/wire/rail.ts';
import type { Journal } from '../../services/ports.ts';
import { batched, fits, fittingCount } from '../batches.ts';
import { type AskDaemon, ifKnown } from '../daemon.ts';
import { Lookups } from '../lookups.ts';

type Reply = { from: string; id: string; replyTo: string };
/** `seq`: undefined until it is known to be stored. `asked`: the sequence of its question. */
type Due = { readonly reply: Reply; readonly identity: string; seq: number | undefined; readonly asked: number };

const GATHER_MS = 200;
const AGAIN_MS = 3_000;
/** A reply is heard before it is stored. These are the waits for that. */
const STORED_WAITS_MS = [0, 30, 300, 1_000];
const REMEMBERED = 10_000;
/** An earlier daemon confirms only posts that have a copy, and those are the first. */
const COPIES = 256;

const replyOf = ({ from, id, replyTo = '' }: Message): Reply => ({ from: from.id, id, replyTo });
const keyOf = (message: Message): string => JSON.stringify([replyOf(message), message.ts]);
/** A repeated reply is stored once, with its first time. Replies without an id differ only in their times. */
const identityOf = (message: Message): string => JSON.stringify([replyOf(message), message.id || message.ts]);

export class TakenReplies {
  readonly #ask: AskDaemon;
  readonly #journal: Journal;
  readonly #lookups: Lookups;
  readonly #channel: string;
  /** The latest replies, whether confirmed or not. */
  readonly #taken = new Set<string>();
  readonly #due = new Map<string, Due>();
  #timer: NodeJS.Timeout | undefined;
  #why = '';

  /** @param channel The agent's own. */
  constructor(ask: AskDaemon, channel: string, journal: Journal) {
    this.#lookups = new Lookups(ask);
    this.#channel = channel;
    this.#ask = ask;
    this.#journal = journal;
  }

  add(message: Message, seqs: Pick<Due, 'seq' | 'asked'>): void {
    const key = keyOf(message);
    if (this.#taken.has(key)) return;
    const [oldest = key] = this.#taken.add(key);
    if (this.#taken.size > REMEMBERED) this.#taken.delete(oldest);
    this.#due.set(key, { reply: replyOf(message), identity: identityOf(message), ...seqs });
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
    let left = [...this.#due];
    this.#why = 'the daemon has not found them yet';
    for (const waitMs of STORED_WAITS_MS) {
      await pause(waitMs);
      // Another reader of the agent may have confirmed it. Only the history tells that from a reply that is not stored yet.
      if (waitMs > 0) await Promise.all(left.map(([, due]) => due.seq ?? this.#findStored(due)));
      for (const rest = [...left]; rest.length > 0; ) {
        const part = rest.splice(0, fittingCount(rest.map(([, { reply }]) => reply)));
        const states = await this.#settle(part.map(([, due]) => due));
        for (const [key, due] of part) {
          const [state, isSure] = [states.get(due)?.state, due.seq !== undefined || waitMs === STORED_WAITS_MS.at(-1)];
          if (state === 'pending' || (state === 'absent' && isSure)) this.#due.delete(key);
        }
      }
      left = left.filter(([key]) => this.#due.has(key));
      if (left.length === 0) return;
    }
  }

  async #findStored(due: Due): Promise<void> {
    const { items } = await this.#lookups.history(this.#channel, { id: due.reply.replyTo, after: due.asked });
    due.seq = items.find(({ msg }) => identityOf(msg) === due.identity)?.seq;
  }

  /** By their sequences if the daemon is an earlier one, or if their ids are empty or fit into no request. */
  async #settle(all: Due[]): Promise<Map<Due | undefined, PostState>> {
    const named = all.filter(({ reply }) => reply.id !== '' && fits(reply));
    const replies = named.map(({ reply }) => reply);
    const answer = named.length > 0 ? await ifKnown(this.#ask('settlePosts', { replies })) : undefined;
    const states = new Map(answer?.states.map((state, at) => [named[at], state]));
    const rest = all.filter((due) => !states.has(due));
    const unknown = new Map(rest.flatMap((due) => (due.seq === undefined ? [[due.identity, due]] : [])));
    for (let [after, more, others] = [0, true, 0]; more && others < COPIES && unknown.size > 0; ) {
      const page = await this.#ask('peekPending', { after });
      for (const { seq, msg } of page.items) {
        const due = unknown.get(identityOf(msg));
        if (due === undefined) others++;
        else due.seq ??= seq;
      }
      ({ after, more } = page);
    }
    for (const due of rest) {
      const confirmed = due.seq === undefined ? undefined : await this.#ask('confirmPost', { seq: due.seq });
      states.set(due, { state: confirmed === undefined ? 'absent' : confirmed.again ? 'unknown' : 'pending' });
    }
    return states;
  }
}

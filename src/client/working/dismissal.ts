/**
 * Confirms in bulk the pending posts that a worker skips, at two round trips for each batch ("page"). Pulling many at once would
 * also take posts that must be run, so the worker only peeks at its pending posts, and tells the daemon which ones to remove.
 *
 *   N1  a page ends before the first post that needs a run, or at a delivered one after the last that this worker pulled
 *   N2  each removed post is reported as an outcome, and counts towards the worker's option `limit`
 *   N3  if the daemon does not answer or is too old, the posts are pulled one by one
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import { type DataOf, HISTORY_MAX } from '../../domain/wire/rail.ts';
import { orAborted } from '../abort.ts';
import { fittingCount } from '../batches.ts';
import { isSilence } from '../daemon.ts';
import type { JobSetting } from './job.ts';
import type { WorkOutcome } from './outcome.ts';
import { notRun, sharedLookups, whyNoRun } from './selection.ts';

export interface DismissalSetting extends Pick<JobSetting, 'client' | 'runner' | 'rules' | 'deadline'> {
  /** The posts that the worker has taken and is working on. */
  held(): Message[];
  dismissed(outcome: WorkOutcome): void;
}

type Peeked = DataOf<'peekPending'>['items'][number];
type Unwanted = Pick<Peeked, 'seq' | 'msg'> & { readonly key: number; readonly reason: string };

/**
 * Confirming a batch of skipped posts takes two round trips: one to peek at them and one to confirm them. That beats pulling them
 * one by one only if there are several, so a batch is tried only after the worker has skipped this many posts in a row.
 */
const ROUND_TRIPS = 2;

const identityOf = ({ from, channel, id, ts }: Message): string => JSON.stringify([from.id, channel, id, ts]);

export class Dismissal {
  readonly #setting: DismissalSetting;
  /** How many posts in a row were confirmed without being run. */
  #streak = 0;
  /** How many posts in a row were pulled one by one and skipped. It restarts when a bulk confirmation has to stop early. */
  #pulled = 0;
  /** Bulk confirmation is next tried when `#pulled` reaches this value. It doubles after each try that confirmed nothing. */
  #dueAfter = ROUND_TRIPS;
  /** The sequence of the post that was judged last, of those that were pulled. */
  #pulledSeq = 0;

  constructor(setting: DismissalSetting) {
    this.#setting = setting;
  }

  get isDue(): boolean {
    return this.#pulled >= this.#dueAfter;
  }

  /** Records whether the worker will run or skip a post that it has pulled. */
  note(getsRun: boolean, seq: number): void {
    this.#pulledSeq = seq;
    this.#streak = getsRun ? 0 : this.#streak + 1;
    this.#pulled = getsRun ? 0 : this.#pulled + 1;
  }

  /**
   * Confirms up to `limit` posts that need no run, and resolves with their number.
   * @param stopped Aborts when the worker stops taking posts. A confirmation that was already sent is still waited for.
   */
  async dismissPage(limit: number, stopped: AbortSignal): Promise<number> {
    // The more posts were skipped in a row, the more are peeked at. So little is read in vain if posts to run
    // and posts to skip are mixed.
    const size = Math.min(this.#streak ** 2, limit);
    let confirmed: Unwanted[] = [];
    let isWhole = false;
    try {
      const page = await orAborted(this.#peek(size, stopped), stopped);
      confirmed = await this.#confirm(page.unwanted, stopped);
      isWhole = page.goesOn && confirmed.length === page.unwanted.length;
    } catch (error) {
      if (!(error instanceof Plane3Error || stopped.aborted)) throw error;
    }
    this.#streak += confirmed.length;
    if (!isWhole || confirmed.length === 0) this.#pulled = 0;
    this.#dueAfter = confirmed.length > 0 ? ROUND_TRIPS : Math.min(2 * this.#dueAfter, HISTORY_MAX);
    for (const { seq, msg, reason } of confirmed) {
      const post = { channel: msg.channel, seq, id: msg.id, from: msg.from.id };
      this.#setting.dismissed({ outcome: 'confirmed', ...post, attempt: 1, reason: notRun(reason) });
    }
    return confirmed.length;
  }

  /**
   * Returns the oldest pending posts that the worker skips, stopping at the first that it must run. `goesOn` is true if all the
   * posts seen can be skipped and more are pending.
   */
  async #peek(size: number, signal: AbortSignal): Promise<{ unwanted: Unwanted[]; goesOn: boolean }> {
    const { client, runner, rules } = this.#setting;
    await runner.ready?.();
    const held = new Set(this.#setting.held().map(identityOf));
    const limit = Math.min(size + held.size, HISTORY_MAX);
    const page = await client.daemon.ask('peekPending', { limit, keys: true }, { signal });
    const others = page.items.filter(({ msg }) => !held.has(identityOf(msg)));
    // If the daemon left out a post because it is too large, ignore the whole page: that post may need a run, and its position
    // among the others is unknown.
    const items = page.omitted ? [] : others.filter((item) => !this.#wasPassed(item)).slice(0, size);
    const worker = { principal: client.principal, lookups: sharedLookups(client.lookups) };
    const unwanted: Unwanted[] = [];
    // Check the posts one at a time. A check may search the history, which is wasted on posts after the first that needs a run.
    for (const item of items) {
      signal.throwIfAborted();
      const { key, seq, msg } = item;
      const reason = this.#mustBePulled(item) ? undefined : await whyNoRun(msg, worker, rules);
      if (reason === undefined || key === undefined) return { unwanted, goesOn: false };
      // Leave out a reply to one of this client's own `ask` calls. `TakenReplies` confirms it, and the worker reports no outcome.
      if (!client.receiver.isTaken(msg, seq)) unwanted.push({ key, seq, msg, reason });
    }
    return { unwanted, goesOn: page.more && !others.some((item) => this.#wasPassed(item)) };
  }

  /**
   * Whether a pull has passed this delivered post, such as one that a killed worker holds. A page passes it too, but is
   * followed by a pull, because the post may be due again.
   */
  #wasPassed({ seq, delivered }: Peeked): boolean {
    return delivered && seq < this.#pulledSeq;
  }

  /**
   * Whether the post must be pulled in the usual way, and not confirmed in bulk. That is so if it was delivered before, or if the
   * agent is leaving its channel. An agent may have joined a channel several times, and a peek does not show for which of those
   * memberships the post is pending, so the first (generation 1) is assumed.
   */
  #mustBePulled({ msg: { channel }, delivered }: Peeked): boolean {
    return delivered || this.#setting.client.memberships.isLeaving({ channel, generation: 1 });
  }

  /**
   * Confirms the posts, and returns those that this worker confirmed. Another reader of the agent may have got the rest first.
   */
  async #confirm(unwanted: Unwanted[], stopped: AbortSignal): Promise<Unwanted[]> {
    if (unwanted.length === 0) return [];
    const { client, deadline } = this.#setting;
    const named = unwanted.map(({ key, seq, msg }) => ({ key, channel: msg.channel, seq }));
    const args = { posts: named.slice(0, fittingCount(named)), unread: true };
    let mayBeDone = false;
    const attempt = () =>
      client.daemon.askWhileClosing('confirmPosts', args, { signal: deadline }).catch((error: unknown) => {
        mayBeDone ||= isSilence(error);
        throw error;
      });
    const { states = [] } = await client.patience.repeat(attempt, { signal: stopped });
    return unwanted.filter((_, at) => states[at] === 'confirmed' || (mayBeDone && states[at] === 'absent'));
  }
}

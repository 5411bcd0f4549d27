/**
 * Confirms a backlog of posts that the worker does not run, at two round trips for a page. Pulling several at once would also
 * take the posts that do need a run, so the worker peeks at them instead, and tells the daemon which ones to remove.
 *
 *   N1  a page ends before the first post that needs a run, or that was delivered to a reader other than this worker's slots
 *   N2  each removed post is reported as an outcome, and counts towards the worker's limit
 *   N3  if the daemon is away or too old, the posts are pulled one by one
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
  /** The posts that the worker's slots hold. */
  held(): Message[];
  dismissed(outcome: WorkOutcome): void;
}

type Peeked = DataOf<'peekPending'>['items'][number];
type Unwanted = Pick<Peeked, 'seq' | 'msg'> & { readonly key: number; readonly reason: string };

/** A page costs two round trips, a peek and a confirmation, so it pays off only after this many skipped posts in a row. */
const ROUND_TRIPS = 2;

const identityOf = ({ from, channel, id, ts }: Message): string => JSON.stringify([from.id, channel, id, ts]);

export class Dismissal {
  readonly #setting: DismissalSetting;
  /** How many posts in a row were confirmed without being run. */
  #streak = 0;
  /** How many posts in a row were pulled singly and not run, since the last page that had to end early. */
  #pulled = 0;
  /** The value of `#pulled` at which the next page is tried. It doubles after each peek that confirmed nothing. */
  #dueAfter = ROUND_TRIPS;

  constructor(setting: DismissalSetting) {
    this.#setting = setting;
  }

  get isDue(): boolean {
    return this.#pulled >= this.#dueAfter;
  }

  /** Records whether a post that a slot has pulled needs a run. */
  note(getsRun: boolean): void {
    this.#streak = getsRun ? 0 : this.#streak + 1;
    this.#pulled = getsRun ? 0 : this.#pulled + 1;
  }

  /**
   * Confirms up to `limit` posts that need no run, and resolves with their number.
   * @param stopped Aborts when the worker stops taking posts. A confirmation that was already sent is still waited for.
   */
  async dismissPage(limit: number, stopped: AbortSignal): Promise<number> {
    // The page size grows with the run of skipped posts, so that little is read in vain when wanted and
    // unwanted posts are mixed.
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

  /** Returns the oldest pending posts, up to the first that needs a run. `goesOn` says that the next page may begin with more. */
  async #peek(size: number, signal: AbortSignal): Promise<{ unwanted: Unwanted[]; goesOn: boolean }> {
    const { client, runner, rules } = this.#setting;
    await runner.ready?.();
    const held = new Set(this.#setting.held().map(identityOf));
    const limit = Math.min(size + held.size, HISTORY_MAX);
    const page = await client.daemon.ask('peekPending', { limit, keys: true }, { signal });
    // If a post was omitted for its size, its position is unknown and it may need a run, so the whole page is ignored.
    const items = page.omitted ? [] : page.items.filter(({ msg }) => !held.has(identityOf(msg))).slice(0, size);
    const worker = { principal: client.principal, lookups: sharedLookups(client.lookups) };
    const unwanted: Unwanted[] = [];
    // Judge the posts in turn, because judging one may search the history, which is in vain behind the first that needs a run.
    for (const item of items) {
      signal.throwIfAborted();
      const { key, seq, msg } = item;
      const reason = this.#mustBePulled(item) ? undefined : await whyNoRun(msg, worker, rules);
      if (reason === undefined || key === undefined) return { unwanted, goesOn: false };
      // Leave out a reply that an `ask` of this client consumes. `TakenReplies` confirms it, and it is not
      // reported as an outcome.
      if (!client.receiver.isTaken(msg, seq)) unwanted.push({ key, seq, msg, reason });
    }
    return { unwanted, goesOn: page.more };
  }

  /**
   * Whether the post must be pulled and not removed here: it was delivered before, or the agent is leaving its channel. A peek
   * does not show which membership a post belongs to, so the oldest one (generation 1) is assumed.
   */
  #mustBePulled({ msg: { channel }, delivered }: Peeked): boolean {
    return delivered || this.#setting.client.memberships.isLeaving({ channel, generation: 1 });
  }

  /** Resolves with the posts that this worker has confirmed. Another reader may have been faster with the others. */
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

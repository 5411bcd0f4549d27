/** Finds the child job that an earlier run has asked, or asks it, and waits for its reply. */
import { setTimeout as pause } from 'node:timers/promises';
import { directChannel } from '../../domain/client/direct.ts';
import { isNamed } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { CHILDREN_MAX } from '../../domain/wire/kept.ts';
import { type ChildId, childId, type JobKey, type Link, readChildId } from '../../domain/wire/link.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { Admission } from '../../domain/wire/rail.ts';
import { type Abortable, orAborted } from '../abort.ts';
import { ask } from '../asking/ask.ts';
import type { AskOptions } from '../asking/call.ts';
import type { Job } from '../asking/jobs.ts';
import type { Assembly } from '../assembly.ts';
import { isRefusal } from '../daemon.ts';
import type { DirectRequest } from '../posting/direct.ts';

export type Question = DirectRequest & { readonly id: string };

/** A worker ends the run of a withdrawn job well within this time. */
const WITHDRAWAL_MS = 10_000;
const WATCH_MS = 5_000;

export const isUnanswered = (
  error: unknown,
  outcome: 'parked' | 'no-reply' | 'gone',
): error is Plane3Error<'ask.unanswered'> =>
  error instanceof Plane3Error && error.is('ask.unanswered') && error.facts.outcome === outcome;

/** One serves all questions of a run. */
export class ChildSearch {
  readonly #client: Assembly;
  readonly #link: Link;
  readonly #parent: JobKey;
  /** The ids of the children that the run has waited for. */
  readonly #awaited = new Set<string>();

  constructor(client: Assembly, link: Link) {
    this.#client = client;
    this.#link = link;
    this.#parent = { channel: link.channel, seq: link.seq, id: link.id };
  }

  /**
   * An id stays used after its post has gone, so a child that is asked anew gets the next number behind its id.
   * @param question Its id is a stem.
   */
  async answerTo(question: Question, options: AskOptions): Promise<Message> {
    const admission = await this.#admit({ id: question.id }, options);
    const latest = admission?.state === 'known' ? admission : { number: 1, seq: undefined };
    for (let { number } = latest; ; number++) {
      const child = { ...question, id: childId({ stem: question.id, number }) };
      const isLatest = number === latest.number;
      const isNew = isLatest && admission?.state === 'new';
      const earlier = isNew ? undefined : await this.#look(child, isLatest ? latest.seq : undefined, options);
      const reply = earlier && this.#isLost(earlier) ? undefined : await this.#await(child, earlier, options);
      if (reply !== undefined) return reply;
    }
  }

  /** Waits for the child with this id, which is not asked anew. Undefined if the job has no such child. */
  async waitAgain(question: Question, options: AskOptions): Promise<Message | undefined> {
    const admission = await this.#admit({ id: question.id, onlyKnown: true }, options);
    if (admission === undefined) {
      const earlier = await this.#look(question, undefined, options);
      return earlier.seq === null && earlier.state === 'gone' ? undefined : this.#await(question, earlier, options);
    }
    if (admission.state !== 'known' || !isNamed(admission.to ?? question.to, question.to)) return undefined;
    const { stem } = readChildId(question.id) as ChildId;
    const child = { ...question, id: childId({ stem, number: admission.number }) };
    return this.#await(child, await this.#look(child, admission.seq, options), options);
  }

  /** Rejects some time after the parent has ended, or at the signal. */
  async watchParent(signal: AbortSignal): Promise<never> {
    for (;;) {
      await pause(WATCH_MS, undefined, { signal, ref: false });
      const standing = await this.#client.lookups.standing(this.#parent, signal).catch(() => 'unknown');
      if (standing === 'unwanted') return this.#awaitWithdrawal({ signal });
    }
  }

  /** Undefined with a daemon of 0.8.0, which keeps nothing of a child. */
  async #admit(child: { id: string; onlyKnown?: true }, options: Abortable): Promise<Admission | undefined> {
    const admission = await this.#client.lookups.admission({ ...child, parent: this.#parent }, options.signal);
    if (admission === undefined) await this.#mustBeWanted(options);
    if (admission?.state === 'unwanted') await this.#awaitWithdrawal(options);
    if (admission?.state !== 'full') return admission;
    const { bound } = admission;
    throw new Plane3Error(bound === 'job' ? 'child.too-many' : 'child.no-room', { most: CHILDREN_MAX[bound] });
  }

  /** @param seq Of the child's post, if the daemon knows that it was asked. */
  async #look(question: Question, seq: number | undefined, options: Abortable): Promise<Job> {
    const { jobs } = this.#client;
    if (seq === undefined) return jobs.look(question, options);
    const reply = await jobs.keptReply(question, seq, options);
    if (reply !== undefined) return { to: question.to, id: question.id, seq, state: 'answered', reply };
    let job = await jobs.look(question, options);
    // A look misses a post that gets its entry and leaves the history between two of its reads.
    if (job.state === 'gone' && job.seq === null) job = await jobs.look(question, options);
    if (job.why === 'daemon') {
      const reason = `the state of ${question.id} is not known yet`;
      throw new Plane3Error('rail.silent', { op: 'postStates', rail: 'ctl.delivery', reason });
    }
    return { ...job, seq: job.seq ?? seq };
  }

  /** Whether the child was asked, and no reply will come. A reader that has confirmed it may reply while this run lasts. */
  #isLost({ id, state, why, seq }: Job): boolean {
    if (why === 'no-notice') return !this.#awaited.has(id);
    return why === 'cancelled' || (state === 'gone' && seq !== null);
  }

  /** Posts the question unless it was asked. Undefined if that shows that it was asked before, and is lost. */
  async #await(question: Question, earlier: Job | undefined, options: AskOptions): Promise<Message | undefined> {
    const { reply, state = 'gone', seq = null } = earlier ?? {};
    if (reply !== undefined) {
      const post = { ...question, channel: directChannel(question.to) };
      return this.#client.tracing.sending({ operation: 'ask', post }, async () => reply);
    }
    this.#awaited.add(question.id);

    // Of a purged child that has no row, only the broker's memory of ids shows that it was asked before.
    let isDuplicate = false;
    const onAsked: AskOptions['onAsked'] = (posted, post) => {
      isDuplicate = posted.duplicate;
      options.onAsked?.(posted, post);
    };
    const isNewId = state === 'gone' && seq === null;
    const child = { parent: this.#link, askedSeq: seq ?? undefined };
    try {
      return await ask(this.#client, question, { ...options, isNewId, onAsked }, child);
    } catch (error) {
      if (!isUnanswered(error, 'gone')) throw error;
      await this.#mustBeWanted(options);
      if (isDuplicate && seq === null) return undefined;
      throw error;
    }
  }

  async #mustBeWanted(options: Abortable): Promise<void> {
    const standing = await this.#client.lookups.standing(this.#parent, options.signal).catch((error: unknown) => {
      throw isRefusal(error, 'rail.unknown-op') ? new Plane3Error('child.old-daemon', {}) : error;
    });
    if (standing === 'unwanted') await this.#awaitWithdrawal(options);
  }

  /** The run of a job that is no longer wanted is about to be ended. An error before that would count as its failure. */
  async #awaitWithdrawal({ signal }: Abortable): Promise<never> {
    const { channel, seq } = this.#parent;
    await orAborted(pause(WITHDRAWAL_MS, undefined, { ref: false }), signal);
    throw new Plane3Error('work.withdrawn', { channel, seq });
  }
}

/**
 * Implements the effects of the machine `question`, and sends it their results as events. Posts and errors are kept here,
 * because everything that the machine holds is visible to inspectors.
 */
import { type Actor, createActor, fromCallback, fromPromise, type SnapshotFrom } from 'xstate';
import { markOf } from '../../domain/client/direct.ts';
import { Findings } from '../../domain/client/question.ts';
import { nameOf } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import {
  type AskedFact,
  type HeardFact,
  LOOK_MS,
  type LookFact,
  questionMachine,
  type RecallFact,
} from '../../machines/client/question.machine.ts';
import { invokerOf, type Traced } from '../../machines/effects.ts';
import { onAbort } from '../abort.ts';
import { warnOfUsedId } from '../unused.ts';
import type { Asker, Call } from './call.ts';
import { Progress } from './progress.ts';
import { ReplySearch } from './reply-search.ts';

/**
 * With more than `MANY_OPEN` open questions, a child job is polled only every `LONG_REST_MS`. The more children a job has, the
 * longer each waits, so the number of polls would grow with the square of their number. The longer interval still notices a
 * cancellation within the promised 10 s.
 */
const MANY_OPEN = 500;
const LONG_REST_MS = 8_000;

/** Maps each actor to its `Question`, so that effects can find it. Passing it as input would expose the post to inspectors. */
const questions = new WeakMap<object, Question>();
const questionOf = (input: Traced): Question => questions.get(invokerOf(input)) as Question;

/** The machine learns only the code of an error, because the error's message may quote a post. */
function effectOf<Fact>(work: (question: Question, signal: AbortSignal) => Promise<Fact>) {
  return fromPromise<Fact, Traced>(({ input, signal }) => {
    const question = questionOf(input);
    return work(question, signal).catch((error: unknown) => {
      if (!signal.aborted) question.failure ??= error;
      throw new Error(error instanceof Plane3Error ? error.code : 'unexpected');
    });
  });
}

/** All questions share one machine definition, because `provide` is too expensive to call for each. */
const machine = questionMachine.provide({
  actors: {
    hearReplies: fromCallback(({ input, sendBack }) => questionOf(input).listen(sendBack)),
    recallQuestion: effectOf((question, signal) => question.recall(signal)),
    postQuestion: effectOf((question, signal) => question.post(signal)),
    findReply: effectOf((question, signal) => question.look(signal)),
    timeWait: fromCallback(({ input, sendBack }) => after(input.waitMs, () => sendBack({ type: 'wait.ended' }))),
    // The pause between polls ends on a whole second, so that many questions poll at once and their requests are batched.
    timeRest: fromCallback(({ input, sendBack }) =>
      after(questionOf(input).restMs - (performance.now() % 1_000), () => sendBack({ type: 'rest.ended' })),
    ),
  },
});

/** @returns A function that stops the timer. */
function after(ms: number, elapsed: () => void): () => void {
  const timer = setTimeout(elapsed, ms);
  return () => clearTimeout(timer);
}

export class Question {
  readonly findings: Findings;
  readonly search: ReplySearch;
  /** What the call returns in the state `Answered`. */
  answer: Message | undefined;
  /** What the call throws in the state `Failed`. */
  failure: unknown;
  readonly #asker: Asker;
  readonly #call: Call;
  readonly #progress: Progress;
  readonly #actor: Actor<typeof machine>;

  constructor(asker: Asker, call: Call) {
    const { principal, actor: parent } = asker;
    const { id, named, options, address, waitMs } = call;
    const recipient = address?.principal ?? call.recipient;
    this.#asker = asker;
    this.#call = call;
    this.#progress = new Progress(options);
    this.findings = new Findings({ id, asker: principal, recipient, isDirect: address !== undefined });
    this.search = new ReplySearch({ asker, call, findings: this.findings, progress: this.#progress });

    this.#actor = createActor(machine, { id: 'question', input: { named, waitMs }, parent });
    questions.set(this.#actor, this);
  }

  /** The time until the next poll. Replies arrive by subscription, but progress notes are only found by polling. */
  get restMs(): number {
    const { message, channel, options } = this.#call;
    if (message?.parent === undefined || options.onProgress !== undefined) return LOOK_MS;
    return this.#asker.listeners.openCount(channel) > MANY_OPEN ? LONG_REST_MS : LOOK_MS;
  }

  /** Runs the machine, and resolves with its final snapshot. */
  run(): Promise<SnapshotFrom<typeof machine>> {
    const actor = this.#actor;
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(this.#call.options.signal, () => actor.send({ type: 'call.aborted' }));
      const complete = (): void => {
        stopListening();
        this.#takeOutcome();
        resolve(actor.getSnapshot());
      };
      actor.subscribe({ complete, error: reject });
      actor.start();
    });
  }

  /** @returns A function that stops listening. */
  listen(tell: (fact: HeardFact) => void): () => void {
    const { channel, id } = this.#call;
    return this.#asker.listeners.add(channel, id, {
      bound: () => tell({ type: 'live.bound' }),
      heard: (message, seq) => this.#hear(message, seq),
      lost: (failure) => this.#fail(failure),
    });
  }

  async recall(signal: AbortSignal): Promise<RecallFact> {
    const { id, address, options, ticket } = this.#call;
    await this.search.recall(signal);
    this.findings.thread.seq ??= this.#call.askedSeq;
    const { seq, question } = this.findings.thread;
    const hasDirectAnswer = address !== undefined && this.findings.answer !== undefined;
    if (seq === undefined && !hasDirectAnswer) return { type: 'question.missing' };
    ticket.end();
    this.#warnOfUsedId(question);
    options.onAsked?.({ id, seq: seq ?? null, duplicate: true, delivery: 'unknown' }, question);
    return { type: 'question.known' };
  }

  async post(signal: AbortSignal): Promise<AskedFact> {
    const { direct } = this.#asker;
    const { message, hasRandomId, options, address, ticket } = this.#call;
    const { channel } = address ?? this.#call;
    if (message === undefined) throw new Plane3Error('post.malformed', { channel, reason: 'it is empty' });
    const how = { ticket, signal };
    const posted = await (address ? direct.send(address, message, how) : direct.sendOnChannel(message, how));
    ticket.end();
    this.findings.thread.seq = posted.seq;
    // With a random id, a duplicate can only be a retry within this call, so it is not reported as a duplicate.
    const duplicate = !hasRandomId && posted.duplicate;
    if (duplicate) this.#warnOfUsedId(undefined);
    options.onAsked?.({ ...posted, duplicate });

    const mayHaveOutcome = duplicate || this.findings.outcome() !== undefined;
    // If the daemon seems to be down, poll at once instead of waiting, because the first poll is what tells the caller so.
    const isDaemonAway = posted.delivery === 'queued' || posted.direct?.to === null;
    return { type: mayHaveOutcome || isDaemonAway ? 'question.known' : 'question.stored' };
  }

  #warnOfUsedId(earlier: Message | undefined): void {
    const { message } = this.#call;
    // A child job needs no warning: its id is derived from its content, so the same id always means the same content.
    if (message !== undefined && message.parent === undefined) warnOfUsedId(this.#asker.ignored, message, earlier);
  }

  async look(signal: AbortSignal): Promise<LookFact> {
    const { record, pending = [] } = (await this.search.look(signal)) ?? {};
    const outcome = this.findings.outcome(record);
    if (outcome !== undefined) return { type: 'outcome.found', outcome };
    if (record?.readers === 0) this.#progress.noReader();
    for (const message of pending) this.#tellIfAskingBack(message);
    if (record?.hasNote) await this.#tellProgress(signal);
    return { type: 'outcome.missing' };
  }

  async #tellProgress(signal: AbortSignal): Promise<void> {
    const { address, options } = this.#call;
    if (address === undefined || options.onProgress === undefined) return;
    const text = await this.#asker.lookups.note(nameOf(address.name), this.findings.thread.seq ?? 0, signal);
    if (text !== undefined) this.#progress.noted(text).catch((error: unknown) => this.#fail(error));
  }

  /** Handles a post of the question's thread. @param seq The post's sequence; undefined if it arrived live. */
  #hear(message: Message, seq: number | undefined): void {
    const { findings } = this;
    if (seq !== undefined && !this.#isAfterQuestion(seq)) return;
    if (!this.#actor.getSnapshot().hasTag('asked')) {
      // The question is not sent yet, so a notice may belong to an older one with this id. If not, a later poll finds it again.
      if (!findings.isNotice(message)) findings.addPost(message, seq);
      return;
    }
    findings.addPost(message, seq);
    const outcome = findings.outcome();
    if (outcome === undefined) {
      this.#tellIfAskingBack(message);
      return;
    }
    this.#actor.send({ type: 'outcome.found', outcome });
    // The machine may still be waiting for the question's acknowledgement. Claim the reply now, so no reader delivers it.
    if (this.#actor.getSnapshot().status === 'active') this.#takeOutcome();
  }

  /** Whether a stored post is newer than the question. Until the question's sequence is known, only a random id proves that. */
  #isAfterQuestion(seq: number): boolean {
    const questionSeq = this.findings.thread.seq;
    return questionSeq === undefined ? this.#call.hasRandomId : seq > (questionSeq ?? 0);
  }

  #tellIfAskingBack(message: Message): void {
    if (!this.findings.isAskingBack(message)) return;
    // Defer the callback, because it may call the client while the reader is still in the middle of handling this post.
    Promise.resolve()
      .then(() => this.#progress.askedBack(message))
      .catch((error: unknown) => this.#fail(error));
  }

  #fail(failure: unknown): void {
    if (this.#actor.getSnapshot().status !== 'active') return;
    this.failure ??= failure;
    this.#actor.send({ type: 'call.failed' });
  }

  /** Fixes the answer once the machine has an outcome. For a direct question, it queues the answer and notices for confirmation. */
  #takeOutcome(): void {
    const { outcome } = this.#actor.getSnapshot().context;
    if (outcome === null) return;
    if (outcome.state === 'answered') this.answer ??= this.findings.answer;
    const { address, options } = this.#call;
    if (address === undefined || options.keepPending) return;
    const { thread, notices } = this.findings;
    const used = this.answer === undefined ? notices : [...notices, this.answer];
    for (const reply of used.filter((each) => markOf(each)?.reply)) {
      this.#asker.taken.add(reply, { seq: thread.seqOf(reply), asked: thread.seq ?? 0 });
    }
  }
}

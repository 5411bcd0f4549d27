/** The work of the machine `question`. It reports facts to the machine, and keeps the posts and errors that the machine must not hold. */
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
 * The more children a job asks, the longer each waits, so their looks grow with the square of their number. Among more than
 * so many open questions, a child rests for as long as the 10 s of a cancel allow.
 */
const MANY_OPEN = 500;
const LONG_REST_MS = 8_000;

/** An effect finds its question by the actor that invoked it. As an input, the question would be shown to the inspector. */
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

/** All questions share one definition, which is costly to make. */
const machine = questionMachine.provide({
  actors: {
    hearReplies: fromCallback(({ input, sendBack }) => questionOf(input).listen(sendBack)),
    recallQuestion: effectOf((question, signal) => question.recall(signal)),
    postQuestion: effectOf((question, signal) => question.post(signal)),
    findReply: effectOf((question, signal) => question.look(signal)),
    timeWait: fromCallback(({ input, sendBack }) => after(input.waitMs, () => sendBack({ type: 'wait.ended' }))),
    // Each rest ends at a whole second, so that the looks of many questions share their requests.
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

  /** The time until the next look. Replies are heard live, but notes of progress come only with a look. */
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
    // Only an earlier attempt of this call can have used a random id.
    const duplicate = !hasRandomId && posted.duplicate;
    if (duplicate) this.#warnOfUsedId(undefined);
    options.onAsked?.({ ...posted, duplicate });

    const mayHaveOutcome = duplicate || this.findings.outcome() !== undefined;
    // The first look tells the caller that no daemon answers, so that look must not wait.
    const isDaemonAway = posted.delivery === 'queued' || posted.direct?.to === null;
    return { type: mayHaveOutcome || isDaemonAway ? 'question.known' : 'question.stored' };
  }

  #warnOfUsedId(earlier: Message | undefined): void {
    const { message } = this.#call;
    // The id of a child derives from its content.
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

  /** @param seq Undefined for a live post. */
  #hear(message: Message, seq: number | undefined): void {
    const { findings } = this;
    if (seq !== undefined && !this.#isAfterQuestion(seq)) return;
    if (!this.#actor.getSnapshot().hasTag('asked')) {
      // A notice may be about an older question with this id. If it is about this question, a look finds it again.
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
    // While the machine waits for the question's acknowledgement, the reader must not surface the reply.
    if (this.#actor.getSnapshot().status === 'active') this.#takeOutcome();
  }

  /** Until the question's sequence is known, only a random id proves that a stored reply is not an older one. */
  #isAfterQuestion(seq: number): boolean {
    const questionSeq = this.findings.thread.seq;
    return questionSeq === undefined ? this.#call.hasRandomId : seq > (questionSeq ?? 0);
  }

  #tellIfAskingBack(message: Message): void {
    if (!this.findings.isAskingBack(message)) return;
    // The callback may call the client, so it must not run in the middle of the reader's step.
    Promise.resolve()
      .then(() => this.#progress.askedBack(message))
      .catch((error: unknown) => this.#fail(error));
  }

  #fail(failure: unknown): void {
    if (this.#actor.getSnapshot().status !== 'active') return;
    this.failure ??= failure;
    this.#actor.send({ type: 'call.failed' });
  }

  /** Once the machine has an outcome, the answer is fixed. A direct question's answer and notices are then confirmed. */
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

/** Asks a question and waits for its reply: the work of the machine `question`. It never pulls, so it uses up no other post. */
import { randomUUID } from 'node:crypto';
import { createActor, fromCallback, fromPromise, waitFor } from 'xstate';
import { type DirectOutcome, directChannel, markOf } from '../../domain/client/direct.ts';
import { agentNamed, isNamed, nameOf, Thread } from '../../domain/client/thread.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { parseChannel } from '../../domain/names.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { PostState } from '../../domain/wire/rail.ts';
import { chatOfChannel } from '../../domain/wire/subjects.ts';
import {
  type AskedFact,
  type HeardFact,
  LOOK_MS,
  type LookFact,
  questionMachine,
  type RecallFact,
} from '../../machines/client/question.machine.ts';
import type { AgentConnection } from '../agent-connection.ts';
import type { Lookups } from '../lookups.ts';
import type { Address } from '../posting/addresses.ts';
import { type Direct, type DirectRequest, isDirectRequest } from '../posting/direct.ts';
import type { Posted, PostRequest } from '../posting/posting.ts';
import type { Jobs } from './jobs.ts';
import type { ReplyListeners } from './reply-listeners.ts';
import type { TakenReplies } from './taken-replies.ts';

export interface AskOptions {
  /** How long to wait for a reply once the question is stored, in milliseconds. Default: 5 minutes. */
  readonly waitMs?: number;
  /** Ends the wait with its reason. The question stays. */
  readonly signal?: AbortSignal;
  /** Called when the question is stored, or known to have been asked before; `earlier` is that post, if it was found. */
  readonly onAsked?: (question: Posted, earlier?: Message) => void;
  /** Called when the recipient of a direct question asks back. Its question is no answer, and stays pending. */
  readonly onQuestion?: (question: Message) => void;
  /** Called once if a direct question is pending while no reader of its recipient is connected. */
  readonly onNoReader?: () => void;
  /** The `id` was never used before, so the history is not searched for it. */
  readonly isNewId?: boolean;
  /** Only a reply of this agent counts: a name or a principal. */
  readonly from?: string;
  /** The reply to a direct question also stays in the agent's inbox. */
  readonly keepPending?: boolean;
  /** Called during the wait when the broker or the daemon stops answering, and with undefined when both are back. */
  readonly onAway?: (what: 'broker' | 'daemon' | undefined) => void;
}

/** What the questions of a client share. */
export interface Asker {
  readonly agent: { readonly space: string; readonly principal: string; readonly open: boolean };
  readonly link: AgentConnection;
  readonly direct: Direct;
  readonly jobs: Jobs;
  readonly lookups: Lookups;
  readonly listeners: ReplyListeners;
  readonly taken: TakenReplies;
}

/** A longer timer would fire at once. */
const LONGEST_WAIT_MS = 2 ** 31 - 1;

const ENDS = {
  parked: 'has parked it',
  'no-reply': 'is done with it, and had no output',
  recipient: 'does not have it: it was retired, has left its channel, or took no direct posts',
  quota: 'does not have it: it was at its quota of pending posts',
  removed: 'does not have it: it is neither pending nor in the history, as after a purge',
  cancelled: 'does not have it: it was cancelled',
};

export class Question {
  /** The question of each running machine. All share one definition, which is costly to make. */
  static readonly #running = new WeakMap<object, Question>();
  static readonly #machine = questionMachine.provide({
    actors: {
      hearReplies: fromCallback(({ system, sendBack }) => (Question.#running.get(system) as Question).#hear(sendBack)),
      recallQuestion: Question.#effect((question, left) => question.#recall(left)),
      postQuestion: Question.#effect((question, left) => question.#post(left)),
      findReply: Question.#effect((question, left) => question.#look(left)),
    },
    // At a whole second, so that all questions look together.
    delays: { lookAgain: () => LOOK_MS - (performance.now() % 1_000) },
  });

  static #effect<Fact>(work: (question: Question, left: AbortSignal) => Promise<Fact>) {
    return fromPromise<Fact, undefined>(({ system, signal }) => {
      const question = Question.#running.get(system) as Question;
      return work(question, signal).catch((error: unknown) => {
        if (!signal.aborted) question.#failure ??= error;
        throw error;
      });
    });
  }

  readonly #asker: Asker;
  readonly #request: PostRequest | DirectRequest;
  readonly #options: AskOptions;
  /** Where replies come. */
  readonly #channel: string;
  /** Whose reply counts. */
  readonly #from: string | undefined;
  /** Of a direct question. */
  #address: Address | undefined;
  readonly #id: string;
  readonly #thread: Thread;
  /** Why no reply will come. */
  #end: keyof typeof ENDS | undefined;
  /** The record has shown it as pending, so an earlier notice of a park is out of date. */
  #wasPending = false;
  /** From the daemon's record: only the first park of a post makes a notice. */
  #parkCode: number | undefined;
  /** From here on, a reply is one to this call. */
  #isAsked = false;
  /** Its answer was kept from the client's reader, so it must be returned whatever else happens. */
  #isTaken = false;
  #hadNoReader = false;
  readonly #askedBack = new Set<string>();
  #away: 'broker' | 'daemon' | undefined;
  /** Up to where the history was read. */
  #after = 0;
  /** Why the last look failed. */
  #unread: string | undefined;
  #isOmitted = false;
  #failure: unknown;
  #fail: (failure: unknown) => void = () => {};

  constructor(asker: Asker, request: PostRequest | DirectRequest, options: AskOptions) {
    const { principal } = asker.agent;
    this.#asker = asker;
    this.#request = request;
    this.#options = options;
    const from = isDirectRequest(request) ? request.to : options.from;
    this.#from = from === undefined ? undefined : agentNamed(from);
    this.#channel = isDirectRequest(request) ? directChannel(principal) : parseChannel(request.channel);
    this.#id = request.id ?? randomUUID();
    this.#thread = new Thread(this.#id, principal);
  }

  async reply(): Promise<Message> {
    const { waitMs = 300_000, signal, isNewId } = this.#options;
    const { agent, link, direct } = this.#asker;
    const [channel, id, request] = [this.#channel, this.#id, this.#request];
    if (id === '') throw new Plane3Error('post.malformed', { channel, reason: 'a reply cannot name an empty id' });
    if (!(typeof waitMs === 'number' && waitMs >= 0 && waitMs <= LONGEST_WAIT_MS)) {
      throw new Plane3Error('ask.wait', { input: String(waitMs), most: LONGEST_WAIT_MS });
    }
    if (isDirectRequest(request)) this.#address = await direct.addressOfQuestion(request, { signal });
    await link.renewFor('sub', chatOfChannel(agent.space, channel));
    signal?.throwIfAborted();
    const actor = createActor(Question.#machine, { input: { named: request.id !== undefined && !isNewId, waitMs } });
    Question.#running.set(actor.system, this);
    await waitFor(actor.start(), ({ status }) => status === 'done', signal && { signal }).catch((error: unknown) => {
      this.#failure = error;
    });
    const state = this.#isTaken ? 'Answered' : actor.getSnapshot().value;
    actor.stop();
    if (state === 'Answered') {
      this.#take();
      return this.#answer ?? this.#unanswered();
    }
    if (state !== 'TimedOut') throw this.#failure;
    const why = this.#unread ?? (this.#isOmitted ? 'is too large to be read from there' : undefined);
    const doubt = why === undefined ? '' : `; one may be in the history, but ${why}`;
    throw new Plane3Error('ask.timeout', { id, channel, seconds: waitMs / 1_000, doubt });
  }

  /** Replies and outcomes, oldest first. */
  get #replies(): Message[] {
    return this.#thread.replies.filter((reply) => this.#isFromRecipient(reply) && !this.#isQuestion(reply));
  }

  /** A reply counts more than an outcome: a parked question may have been retried. */
  get #answer(): Message | undefined {
    return this.#replies.find((reply) => this.#outcomeOf(reply) === undefined);
  }

  get #isOver(): boolean {
    return this.#end !== undefined || this.#answer !== undefined;
  }

  #isFromRecipient({ from }: Message): boolean {
    const recipient = this.#address?.principal ?? this.#from;
    return recipient === undefined || isNamed(from.id, recipient);
  }

  #isQuestion(message: Message): boolean {
    const mark = this.#address && markOf(message);
    return mark !== undefined && !mark.reply && mark.outcome === undefined;
  }

  #outcomeOf(message: Message | undefined): DirectOutcome | undefined {
    return message && this.#address && markOf(message)?.outcome;
  }

  /** Has what ended a direct question confirmed, and the outcomes before it. */
  #take(): void {
    if (this.#address === undefined || this.#options.keepPending) return;
    const answer = this.#answer;
    for (const reply of this.#replies) {
      const isUsed = markOf(reply)?.reply && (reply === answer || this.#outcomeOf(reply));
      if (isUsed) this.#asker.taken.add(reply, { seq: this.#thread.seqOf(reply), asked: this.#thread.seq ?? 0 });
    }
  }

  #unanswered(): never {
    const end = this.#end ?? 'recipient';
    const outcome = end === 'parked' || end === 'no-reply' ? end : 'gone';
    const notice = this.#replies.findLast((reply) => this.#outcomeOf(reply) === outcome);
    const exitCode = (outcome === 'parked' ? this.#parkCode : undefined) ?? (notice && markOf(notice)?.exitCode);
    const what = `${ENDS[end]}${exitCode ? ` (exit code ${exitCode})` : ''}`;
    const name = notice?.from.id ?? (outcome === 'gone' ? undefined : this.#address?.principal) ?? this.#from ?? '';
    const advice =
      outcome === 'parked'
        ? '"cotal parked" shows why, and can retry it; the same id then waits for that run.'
        : 'The same id gives this outcome again.';
    throw new Plane3Error('ask.unanswered', { id: this.#id, name, what, outcome, exitCode, advice });
  }

  /**
   * @param seq Undefined for a live post.
   * @param isPast It is from the history, so a question in return may have been answered.
   */
  #add(message: Message, seq?: number, isPast = false): void {
    this.#thread.add(message, seq);
    const { principal } = this.#asker.agent;
    if (message.replyTo !== this.#id || this.#address === undefined || !this.#isAsked) return;
    const cancelled = message.from.id === principal ? markOf(message)?.cancelled : undefined;
    if (cancelled !== undefined && cancelled === this.#thread.seq) this.#end ??= 'cancelled';
    if (!this.#isFromRecipient(message) || (seq !== undefined && seq <= (this.#thread.seq ?? 0))) return;
    // A park that is not news may have been retried since, which only the record says.
    if (seq === undefined || this.#outcomeOf(message) === 'no-reply') this.#end ??= this.#outcomeOf(message);
    if (!isPast && this.#isQuestion(message) && !this.#askedBack.has(message.id)) {
      this.#askedBack.add(message.id);
      // Later, because the same page may have the answer.
      Promise.resolve()
        .then(() => this.#isOver || this.#options.onQuestion?.(message))
        .catch(this.#fail);
    }
  }

  #hear(tell: (fact: HeardFact) => void): () => void {
    const heard = (message: Message, seq?: number): void => {
      this.#add(message, seq);
      if (this.#isOver) tell({ type: 'reply.found' });
    };
    this.#fail = (failure) => {
      this.#failure ??= failure;
      tell({ type: 'live.lost' });
    };
    return this.#asker.listeners.add(this.#channel, this.#id, {
      bound: () => tell({ type: 'live.bound' }),
      heard,
      offered: (message, seq) => {
        // Without the sequence of the question, a copy may be that of an older reply.
        if (!this.#isAsked || (this.#request.id !== undefined && this.#thread.seq === undefined)) return;
        heard(message, seq ?? undefined);
        this.#isTaken ||= this.#isOver;
        if (this.#isOver) this.#take();
      },
      lost: this.#fail,
    });
  }

  async #recall(left: AbortSignal): Promise<RecallFact> {
    const { lookups, jobs } = this.#asker;
    const [id, thread, address, { text, parts }] = [this.#id, this.#thread, this.#address, this.#request];
    await this.#reading(left, async () => {
      const read = await lookups.history(address?.channel ?? this.#channel, { id, after: 0 }, left);
      for (const { msg, seq } of read.items) thread.add(msg, seq);
      this.#isOmitted ||= read.isCut;
      this.#after = address === undefined ? read.after : (thread.seq ?? 0);
      if (thread.seq !== undefined || address === undefined) return;
      // The reply may have outlasted its question.
      const { items } = await lookups.pending(this.#channel, { id, after: 0 }, left);
      for (const { msg, seq } of items) thread.add(msg, seq);
      // Without a text it cannot be sent again, so only the record can tell its sequence.
      if (!text && !parts?.length) thread.seq = (await jobs.look({ to: address.name, id })).seq ?? undefined;
    });
    if (thread.seq === undefined && (address === undefined || this.#answer === undefined)) {
      return { type: 'question.missing' };
    }
    this.#isAsked = true;
    this.#options.onAsked?.({ id, seq: thread.seq ?? null, duplicate: true, delivery: 'unknown' }, thread.question);
    return { type: 'question.known' };
  }

  async #post(left: AbortSignal): Promise<AskedFact> {
    const [id, request, address, { direct }] = [this.#id, this.#request, this.#address, this.#asker];
    const posted = await direct.inTurn(() => {
      left.throwIfAborted();
      this.#isAsked = true;
      return address
        ? direct.send(address, { ...request, id }, { signal: left })
        : direct.post({ ...request, channel: this.#channel, id }, { signal: left });
    });
    this.#thread.seq = posted.seq;
    this.#after = posted.seq ?? 0;
    const duplicate = request.id !== undefined && posted.duplicate;
    this.#options.onAsked?.({ ...posted, duplicate });
    // A look also finds out that no daemon answers.
    const isNew = !duplicate && !this.#isOver && posted.delivery !== 'queued' && posted.direct?.to !== null;
    return { type: isNew ? 'question.stored' : 'question.known' };
  }

  async #look(left: AbortSignal): Promise<LookFact> {
    const { lookups } = this.#asker;
    const [id, address, asked] = [this.#id, this.#address, this.#thread.seq ?? 0];
    await this.#reading(left, async () => {
      // First, so that a reply which was the recipient's last act is still found.
      const state = address && !this.#isOver ? await this.#stateOf(address, asked, left) : undefined;
      for (const source of ['history', 'pending'] as const) {
        if (this.#answer !== undefined) return;
        const read = await lookups[source](
          this.#channel,
          { id, after: source === 'history' ? this.#after : asked },
          left,
        );
        left.throwIfAborted();
        for (const { msg, seq } of read.items) this.#add(msg, seq, source === 'history');
        this.#isOmitted ||= read.isCut;
        if (source === 'history') this.#after = read.after;
      }
      if (state !== undefined) this.#judge(state);
    });
    return { type: this.#isOver ? 'reply.found' : 'reply.missing' };
  }

  /** A refusal, as to an agent that no longer takes direct posts, must not keep the replies from being read. */
  #stateOf({ name }: Address, seq: number, left: AbortSignal): Promise<PostState> {
    return this.#asker.lookups.state(nameOf(name), seq, left).catch((error: unknown) => {
      if (error instanceof Plane3Error && error.is('rail.refused')) return { state: 'absent' };
      throw error;
    });
  }

  /** Absence alone proves nothing: a reader may confirm first and reply later. */
  #judge({ state, why = 'removed', readers, exitCode }: PostState): void {
    this.#parkCode = exitCode;
    if (readers === 0 && !this.#hadNoReader && !this.#isOver) this.#options.onNoReader?.();
    this.#hadNoReader ||= readers === 0;
    this.#wasPending ||= state === 'pending';
    const isToldParked = !this.#wasPending && this.#outcomeOf(this.#replies.at(-1)) === 'parked';
    if (state === 'parked' || (state === 'absent' && isToldParked)) this.#end ??= 'parked';
    if (state === 'gone' && !(why === 'removed' && this.#isOmitted)) this.#end ??= why;
  }

  /** Notes why a read has failed. Without a daemon, live replies are still heard. */
  async #reading(left: AbortSignal, read: () => Promise<void>): Promise<void> {
    if (this.#asker.agent.open) return;
    try {
      await read();
      left.throwIfAborted();
      this.#unread = undefined;
      this.#tellAway(undefined);
    } catch (error) {
      if (!(error instanceof Plane3Error) || left.aborted) throw error;
      this.#unread = messageOf(error);
      if (error.is('rail.silent')) this.#tellAway(this.#away ?? (this.#asker.link.isUp() ? 'daemon' : 'broker'));
    }
  }

  #tellAway(what: 'broker' | 'daemon' | undefined): void {
    if (what !== this.#away) this.#options.onAway?.(what);
    this.#away = what;
  }
}

/** Asks a question and waits for its reply: the work of the machine `question`. It never pulls, so it uses up no other post. */
import { randomUUID } from 'node:crypto';
import { createActor, waitFor } from 'xstate';
import { directChannel, markOf } from '../domain/client/direct.ts';
import { agentNamed, isInThread, isNamed, Thread } from '../domain/client/thread.ts';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { parseChannel } from '../domain/names.ts';
import { type Message, readPost } from '../domain/wire/message.ts';
import type { DataOf } from '../domain/wire/rail.ts';
import { chatOfChannel } from '../domain/wire/subjects.ts';
import { type HeardFact, type LookFact, questionMachine } from '../machines/client/question.machine.ts';
import { ask, listen } from '../services/bind-effects.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { listen as subscribe } from '../services/nats/connection/listening.ts';
import type { Stoppable } from '../services/ports.ts';
import { type Address, type Direct, type DirectRequest, isDirectRequest } from './direct.ts';
import type { Link } from './link.ts';
import type { Posted, PostRequest } from './posting.ts';

export interface AskOptions {
  /** How long to wait for a reply once the question is stored, in milliseconds. Default: 5 minutes. */
  readonly waitMs?: number;
  /** Ends the wait with its reason. The question stays. */
  readonly signal?: AbortSignal;
  /** Called when the question is stored, or known to have been asked before. */
  readonly onAsked?: (question: Posted) => void;
  /** Only a reply of this agent counts: a name or a principal. */
  readonly from?: string;
  /** The reply to a direct question also stays in the agent's inbox. */
  readonly keepPending?: boolean;
  /** Called during the wait when the broker or the daemon stops answering, and with undefined when both are back. */
  readonly onAway?: (what: 'broker' | 'daemon' | undefined) => void;
}

/** What a question needs of its agent. */
interface Asker {
  readonly space: string;
  readonly principal: string;
  readonly open: boolean;
  post(request: PostRequest): Promise<Posted>;
  thread(channel: string, id: string, page: { after: number }): Promise<DataOf<'readThread'>>;
}

/** A longer timer would fire at once. */
const LONGEST_WAIT_MS = 2 ** 31 - 1;

const OUTCOMES = {
  parked: 'has parked it',
  'no-reply': 'is done with it, and had no output',
  gone: 'does not have it: it was retired, has left its channel, or took no direct posts',
};

export class Question {
  readonly #agent: Asker;
  readonly #link: Link;
  readonly #direct: Direct;
  readonly #request: PostRequest | DirectRequest;
  readonly #options: AskOptions;
  /** Where replies come. */
  readonly #channel: string;
  /** Whose reply counts. */
  readonly #from: string | undefined;
  /** Of a direct question. */
  #address: Address | undefined;
  /** Its recipient does not have it, and never will. */
  #isGone = false;
  #away: 'broker' | 'daemon' | undefined;
  readonly #id: string;
  readonly #thread: Thread;
  /** Up to where the history was read. */
  #after = 0;
  /** Why the last reading of the history failed. */
  #unread: string | undefined;
  #isOmitted = false;
  #failure: unknown;

  constructor(agent: Asker, link: Link, direct: Direct, request: PostRequest | DirectRequest, options: AskOptions) {
    this.#agent = agent;
    this.#link = link;
    this.#request = request;
    this.#direct = direct;
    this.#options = options;
    const from = isDirectRequest(request) ? request.to : options.from;
    this.#from = from === undefined ? undefined : agentNamed(from);
    this.#channel = isDirectRequest(request) ? directChannel(agent.principal) : parseChannel(request.channel);
    this.#id = request.id ?? randomUUID();
    this.#thread = new Thread(this.#id, agent.principal);
  }

  async reply(): Promise<Message> {
    const { waitMs = 300_000, signal, onAsked } = this.#options;
    const [channel, id, thread, request] = [this.#channel, this.#id, this.#thread, this.#request];
    if (id === '') throw new Plane3Error('post.malformed', { channel, reason: 'a reply cannot name an empty id' });
    if (!(typeof waitMs === 'number' && waitMs >= 0 && waitMs <= LONGEST_WAIT_MS)) {
      throw new Plane3Error('ask.wait', { input: String(waitMs), most: LONGEST_WAIT_MS });
    }
    if (isDirectRequest(request)) this.#address = await this.#direct.address(request.to);
    const address = this.#address;
    await this.#link.renewFor('sub', chatOfChannel(this.#agent.space, channel));
    signal?.throwIfAborted();
    const named = request.id !== undefined;
    const effect = <Fact extends { type: string }>(work: (left: AbortSignal) => Promise<Fact>) =>
      ask<Fact, undefined>((_, left) =>
        work(left).catch((error: unknown) => {
          this.#failure ??= error;
          throw error;
        }),
      );
    const machine = questionMachine.provide({
      actors: {
        hearReplies: listen((tell) => this.#hear(tell)),
        recallQuestion: effect(async (left) => {
          await this.#readHistory(address?.channel ?? channel, left, () => thread.seq !== undefined);
          if (thread.seq === undefined) return { type: 'question.missing' };
          if (address !== undefined) this.#after = thread.seq ?? 0;
          onAsked?.({ id, seq: thread.seq, duplicate: true, delivery: 'unknown' });
          return { type: 'question.stored' };
        }),
        postQuestion: effect(async () => {
          const posted = await (address
            ? this.#direct.send(address, { ...request, id }, {})
            : this.#agent.post({ ...request, channel, id }));
          thread.seq = posted.seq;
          this.#after = posted.seq ?? 0;
          onAsked?.({ ...posted, duplicate: named && posted.duplicate });
          return { type: 'question.stored' };
        }),
        findReply: effect(async (left): Promise<LookFact> => {
          // First, so that a reply which was its last act is still found.
          const isGone = await this.#isRecipientGone();
          await this.#readHistory(channel, left, () => this.#answer !== undefined);
          this.#isGone = isGone && this.#unread === undefined;
          return { type: this.#isGone || this.#replies.length > 0 ? 'reply.found' : 'reply.missing' };
        }),
      },
    });
    const actor = createActor(machine, { input: { named, waitMs } }).start();
    const ended = waitFor(actor, ({ status }) => status === 'done', signal && { signal });
    const { value } = await ended.finally(() => actor.stop());
    if (value === 'Answered') {
      const [answer, last] = [this.#answer, this.#answer ?? this.#replies.at(-1)];
      if (address && last && !this.#options.keepPending) await this.#direct.confirmReply(last, thread.seq ?? 0);
      return answer ?? this.#unanswered();
    }
    if (value !== 'TimedOut') throw this.#failure;
    const why = this.#unread ?? (this.#isOmitted ? 'is too large to be read from there' : undefined);
    const doubt = why === undefined ? '' : `; one may be in the history, but ${why}`;
    throw new Plane3Error('ask.timeout', { id, channel, seconds: waitMs / 1_000, doubt });
  }

  get #replies(): Message[] {
    const from = this.#address?.principal ?? this.#from;
    return this.#thread.replies.filter((reply) => from === undefined || isNamed(reply.from.id, from));
  }

  /** A reply counts more than an outcome: a parked question may have been retried. */
  get #answer(): Message | undefined {
    return this.#replies.find((reply) => this.#address === undefined || markOf(reply)?.outcome === undefined);
  }

  #unanswered(): never {
    const last = this.#replies.at(-1);
    const { outcome = 'gone', exitCode } = (last && markOf(last)) ?? {};
    const what = `${OUTCOMES[outcome]}${exitCode ? ` (exit code ${exitCode})` : ''}`;
    const facts = { id: this.#id, name: last?.from.id ?? this.#from ?? '', what, outcome, exitCode };
    throw new Plane3Error('ask.unanswered', facts);
  }

  /** It was retired or has left since the question was stored, or did not exist then. */
  async #isRecipientGone(): Promise<boolean> {
    if (this.#address === undefined) return false;
    return this.#direct.address(this.#address.name).then(
      ({ joinCursor = 0 }) => joinCursor >= (this.#thread.seq ?? 1),
      (error: unknown) => error instanceof Plane3Error && error.is('direct.unknown'),
    );
  }

  #hear(tell: (fact: HeardFact) => void): Stoppable {
    const { space, principal: member } = this.#agent;
    const lose = (failure: Error): void => {
      this.#failure ??= failure;
      tell({ type: 'live.lost' });
    };
    const closed = (reason: string): void => lose(new Plane3Error('client.closed', { member, reason }));
    const subject = chatOfChannel(space, this.#channel);
    const stopHearing = watchOf(this.#link.connection).hear({ closed });
    const subscription = subscribe(this.#link.broker, {
      to: [
        {
          subject,
          message: (heard) => {
            const read = readPost(space, heard.subject, heard.data);
            if (read.kind !== 'post' || !isInThread(read.message, this.#id)) return;
            this.#thread.add(read.message);
            if (this.#replies.length > 0) tell({ type: 'reply.found' });
          },
        },
      ],
      bound: () => tell({ type: 'live.bound' }),
      lost: (reason) => {
        if (this.#link.connection.isClosed()) return closed(reason);
        const isDenied = !this.#agent.open && !this.#link.allows('sub', subject);
        lose(new Plane3Error(isDenied ? 'ask.denied' : 'ask.deaf', { member, channel: this.#channel, reason }));
      },
    });
    return {
      stop: async () => {
        stopHearing();
        subscription.stop();
      },
    };
  }

  /** Reads on until `isDone`, or to the end. Without a daemon, live replies are still heard. */
  async #readHistory(channel: string, left: AbortSignal, isDone: () => boolean): Promise<void> {
    try {
      for (let more = !this.#agent.open; more && !isDone() && !left.aborted; ) {
        const page = await this.#agent.thread(channel, this.#id, { after: this.#after });
        if (left.aborted) return;
        this.#tellAway(undefined);
        for (const { msg, seq } of page.items) this.#thread.add(msg, seq);
        if (page.omitted !== undefined) this.#isOmitted = true;
        [this.#after, more, this.#unread] = [page.after, page.more, undefined];
      }
    } catch (error) {
      if (!(error instanceof Plane3Error)) throw error;
      this.#unread = messageOf(error);
      if (error.is('rail.silent') && !left.aborted)
        this.#tellAway(this.#away ?? (this.#link.isUp() ? 'daemon' : 'broker'));
    }
  }

  #tellAway(what: 'broker' | 'daemon' | undefined): void {
    if (what !== this.#away) this.#options.onAway?.(what);
    this.#away = what;
  }
}

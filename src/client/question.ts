/** Asks a question and waits for its reply: the work of the machine `question`. It never pulls, so it uses up no post. */
import { randomUUID } from 'node:crypto';
import { createActor, waitFor } from 'xstate';
import { isInThread, Thread } from '../domain/client/thread.ts';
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
import type { Link } from './link.ts';
import type { Posted, PostRequest } from './posting.ts';

export interface AskOptions {
  /** How long to wait for a reply once the question is stored, in milliseconds. Default: 5 minutes. */
  readonly waitMs?: number;
  /** Ends the wait with its reason. The question stays. */
  readonly signal?: AbortSignal;
  /** Called when the question is stored, or known to have been asked before. */
  readonly onAsked?: (question: Posted) => void;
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

export class Question {
  readonly #agent: Asker;
  readonly #link: Link;
  readonly #request: PostRequest;
  readonly #channel: string;
  readonly #id: string;
  readonly #thread: Thread;
  /** Up to where the history was read. */
  #after = 0;
  /** Why the last reading of the history failed. */
  #unread: string | undefined;
  #isOmitted = false;
  #failure: unknown;

  constructor(agent: Asker, link: Link, request: PostRequest) {
    this.#agent = agent;
    this.#link = link;
    this.#request = request;
    this.#channel = parseChannel(request.channel);
    this.#id = request.id ?? randomUUID();
    this.#thread = new Thread(this.#id, agent.principal);
  }

  async reply({ waitMs = 300_000, signal, onAsked }: AskOptions): Promise<Message> {
    const [channel, id, thread] = [this.#channel, this.#id, this.#thread];
    if (id === '') throw new Plane3Error('post.malformed', { channel, reason: 'a reply cannot name an empty id' });
    if (!(typeof waitMs === 'number' && waitMs >= 0 && waitMs <= LONGEST_WAIT_MS)) {
      throw new Plane3Error('ask.wait', { input: String(waitMs), most: LONGEST_WAIT_MS });
    }
    await this.#link.renewFor('sub', chatOfChannel(this.#agent.space, channel));
    signal?.throwIfAborted();
    const named = this.#request.id !== undefined;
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
          await this.#readHistory(left, () => thread.seq !== undefined);
          if (thread.seq === undefined) return { type: 'question.missing' };
          onAsked?.({ id, seq: thread.seq, duplicate: true, delivery: 'unknown' });
          return { type: 'question.stored' };
        }),
        postQuestion: effect(async () => {
          const posted = await this.#agent.post({ ...this.#request, id });
          thread.seq = posted.seq;
          this.#after = posted.seq ?? 0;
          onAsked?.({ ...posted, duplicate: named && posted.duplicate });
          return { type: 'question.stored' };
        }),
        findReply: effect(async (left): Promise<LookFact> => {
          await this.#readHistory(left, () => thread.firstReply !== undefined);
          return { type: thread.firstReply === undefined ? 'reply.missing' : 'reply.found' };
        }),
      },
    });
    const actor = createActor(machine, { input: { named, waitMs } }).start();
    const ended = waitFor(actor, ({ status }) => status === 'done', signal && { signal });
    const { value } = await ended.finally(() => actor.stop());
    if (value === 'Answered' && thread.firstReply !== undefined) return thread.firstReply;
    if (value !== 'TimedOut') throw this.#failure;
    const why = this.#unread ?? (this.#isOmitted ? 'is too large to be read from there' : undefined);
    const doubt = why === undefined ? '' : `; one may be in the history, but ${why}`;
    throw new Plane3Error('ask.timeout', { id, channel, seconds: waitMs / 1_000, doubt });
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
            if (this.#thread.firstReply !== undefined) tell({ type: 'reply.found' });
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
  async #readHistory(left: AbortSignal, isDone: () => boolean): Promise<void> {
    try {
      for (let more = !this.#agent.open; more && !isDone() && !left.aborted; ) {
        const page = await this.#agent.thread(this.#channel, this.#id, { after: this.#after });
        if (left.aborted) return;
        for (const { msg, seq } of page.items) this.#thread.add(msg, seq);
        if (page.omitted !== undefined) this.#isOmitted = true;
        [this.#after, more, this.#unread] = [page.after, page.more, undefined];
      }
    } catch (error) {
      if (!(error instanceof Plane3Error)) throw error;
      this.#unread = messageOf(error);
    }
  }
}

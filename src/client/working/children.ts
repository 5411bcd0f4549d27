/**
 * Asks the child jobs of one run. A child's id derives from its parent and its content, so a repeated run finds the replies
 * that an earlier run got, and nothing has to be stored.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { mustBeBelow } from '../../domain/client/child.ts';
import { directChannel } from '../../domain/client/direct.ts';
import { agentNamed, nameOf } from '../../domain/client/thread.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { plainCopy } from '../../domain/plain-copy.ts';
import type { Message } from '../../domain/wire/message.ts';
import { type Abortable, onAbort, orAborted } from '../abort.ts';
import { ask } from '../asking/ask.ts';
import type { AskOptions } from '../asking/call.ts';
import type { Job } from '../asking/jobs.ts';
import type { Assembly } from '../assembly.ts';
import {
  aFunction,
  aNumber,
  anObject,
  aSignal,
  checkArgument,
  checkOptions,
  type Expected,
  refuseUnknown,
} from '../check-options.ts';
import { isRefusal } from '../daemon.ts';
import { LONGEST_TIMER_MS } from '../options.ts';
import type { DirectRequest } from '../posting/direct.ts';
import { digestOf, type Parent } from './parent.ts';

/** Without a `contextId`, the child gets one that derives from the sender and the `contextId` of its parent. */
export type ChildRequest = Pick<DirectRequest, 'to' | 'text' | 'parts' | 'mentions' | 'contextId'>;

export interface ChildOptions extends Omit<AskOptions, 'isNewId' | 'from' | 'keepPending' | 'waitMs'> {
  /** How long to wait for a reply, in milliseconds. Default: for as long as the run lasts. */
  readonly waitMs?: number;
}

const aString: Expected = { words: 'a string', accepts: (value) => typeof value === 'string' };
const anArray: Expected = { words: 'an array', accepts: Array.isArray };

const REQUEST_FIELDS: Readonly<Record<keyof ChildRequest, Expected>> = {
  to: aString,
  text: aString,
  parts: anArray,
  mentions: anArray,
  contextId: aString,
};
const CHILD_OPTIONS: Readonly<Record<keyof ChildOptions, Expected>> = {
  waitMs: aNumber(0, LONGEST_TIMER_MS),
  signal: aSignal,
  onAsked: aFunction,
  onQuestion: aFunction,
  onNoReader: aFunction,
  onProgress: aFunction,
  onAway: aFunction,
};

/** A worker ends the run of a withdrawn job well within this time. */
const WITHDRAWAL_MS = 10_000;

type Question = ChildRequest & { readonly id: string };

/** Whether an earlier run has asked the child, and no reply will come. */
const isLost = ({ state, why, seq }: Job): boolean =>
  why === 'no-notice' || why === 'cancelled' || (state === 'gone' && seq !== null);

const isUnanswered = (error: unknown, outcome: 'parked' | 'gone'): boolean =>
  error instanceof Plane3Error && error.is('ask.unanswered') && error.facts.outcome === outcome;

/** Whether another run of the parent would end with the same error of `Children.ask`. */
export const isHopeless = (error: unknown): boolean =>
  isUnanswered(error, 'parked') ||
  (error instanceof Plane3Error && ['child.circle', 'child.depth'].includes(error.code));

export class Children {
  readonly #client: Assembly;
  readonly #parent: Parent;
  readonly #run: AbortSignal | undefined;
  /** How many equal questions the run has asked, by their digest. */
  readonly #counts = new Map<string, number>();

  /** @param run Aborts when the run is over. */
  constructor(client: Assembly, parent: Parent, run?: AbortSignal) {
    this.#client = client;
    this.#parent = parent;
    this.#run = run;
  }

  /** @param label Tells equal questions apart, in place of their count. */
  async ask(request: ChildRequest, options: ChildOptions = {}, label?: string): Promise<Message> {
    checkOptions(options, CHILD_OPTIONS);
    refuseUnknown(options, CHILD_OPTIONS);
    const question = this.#questionOf(request, label);
    const call = new AbortController();
    const listeners = [this.#run, options.signal].map((each) => onAbort(each, () => call.abort(each?.reason)));
    const { signal } = call;
    const how = { ...plainCopy(options), waitMs: options.waitMs ?? LONGEST_TIMER_MS, signal };
    try {
      return await this.#client.patience.repeat(() => this.#answerTo(question, how), {
        waitMs: how.waitMs,
        signal,
      });
    } finally {
      for (const stopListening of listeners) stopListening();
    }
  }

  /** Checks and copies the request, and gives it its id. */
  #questionOf(request: ChildRequest, label: string | undefined): Question {
    checkArgument('the request', request, anObject);
    checkArgument('to', request.to, aString);
    checkOptions(request, REQUEST_FIELDS);
    refuseUnknown(request, REQUEST_FIELDS);
    const { member, seed, link } = this.#parent;
    const to = agentNamed(request.to);
    mustBeBelow(link, to);
    const { parts, mentions = [], contextId = this.#parent.contextId } = this.#client.direct.compose(request);
    const content = digestOf(nameOf(to), parts, mentions, contextId);
    const count = this.#counts.get(content) ?? 0;
    this.#counts.set(content, count + 1);
    const id = `child-${digestOf(member, seed, content, label ?? count)}`;
    return { to, id, parts, mentions, ...(contextId !== undefined && { contextId }) };
  }

  /** An id stays used after its post has gone, so a child that is asked anew gets the next number behind its id. */
  async #answerTo(question: Question, options: AskOptions): Promise<Message> {
    await this.#mustBeWanted(options);
    for (let number = 1; ; number++) {
      const id = number === 1 ? question.id : `${question.id}-${number}`;
      const reply = await this.#askUnlessLost({ ...question, id }, options);
      if (reply !== undefined) return reply;
    }
  }

  async #askUnlessLost(question: Question, options: AskOptions): Promise<Message | undefined> {
    const earlier = await this.#client.jobs.look(question, options);
    if (earlier.reply !== undefined) {
      const post = { ...question, channel: directChannel(question.to) };
      return this.#client.tracing.sending({ operation: 'ask', post }, async () => earlier.reply);
    }
    if (isLost(earlier)) return undefined;

    // After a purge, only the broker's memory of ids shows that the child was asked before.
    let isDuplicate = false;
    const onAsked: AskOptions['onAsked'] = (posted, post) => {
      isDuplicate = posted.duplicate;
      options.onAsked?.(posted, post);
    };
    const isNewId = earlier.state === 'gone';
    try {
      return await ask(this.#client, question, { ...options, isNewId, onAsked }, this.#parent.link);
    } catch (error) {
      if (!isUnanswered(error, 'gone')) throw error;
      await this.#mustBeWanted(options);
      if (isDuplicate && earlier.seq === null) return undefined;
      throw error;
    }
  }

  /** The run of a job that is no longer wanted is about to be ended. An error before that would count as its failure. */
  async #mustBeWanted({ signal }: Abortable): Promise<void> {
    const { channel, seq, id } = this.#parent.link;
    const standing = await this.#client.lookups.standing({ channel, seq, id }, signal).catch((error: unknown) => {
      throw isRefusal(error, 'rail.unknown-op') ? new Plane3Error('child.old-daemon', {}) : error;
    });
    if (standing !== 'unwanted') return;
    await orAborted(pause(WITHDRAWAL_MS, undefined, { ref: false }), signal);
    throw new Plane3Error('work.withdrawn', { channel, seq });
  }
}

/**
 * Names the child jobs of one run. A child's id derives from its parent and its content, so a repeated run finds the replies
 * that an earlier run got.
 */

import { mustBeBelow } from '../../domain/client/child.ts';
import { directChannel } from '../../domain/client/direct.ts';
import { agentNamed, nameOf } from '../../domain/client/thread.ts';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { plainCopy } from '../../domain/plain-copy.ts';
import { readChildId } from '../../domain/wire/link.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { SilentChild } from '../../domain/wire/parked.ts';
import { onAbort } from '../abort.ts';
import type { AskOptions } from '../asking/call.ts';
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
import { LONGEST_TIMER_MS } from '../options.ts';
import { isMeshAway } from '../patience.ts';
import type { DirectRequest } from '../posting/direct.ts';
import { ChildSearch, isUnanswered, type Question } from './child-search.ts';
import { digestOf, type Parent } from './parent.ts';

/**
 * An `id` names a step: it tells equal questions apart, in place of their count. The id of one of the job's children, as an
 * error names it, means that child, and needs no text. Without a `contextId`, the child gets one that derives from the sender
 * and the `contextId` of its parent.
 */
export type ChildRequest = Pick<DirectRequest, 'to' | 'id' | 'text' | 'parts' | 'mentions' | 'contextId'>;

export interface ChildOptions extends Omit<AskOptions, 'isNewId' | 'from' | 'keepPending' | 'waitMs'> {
  /** How long to wait for a reply, in milliseconds. Default: for as long as the run lasts. */
  readonly waitMs?: number;
}

const aString: Expected = { words: 'a string', accepts: (value) => typeof value === 'string' };
const anArray: Expected = { words: 'an array', accepts: Array.isArray };

const REQUEST_FIELDS: Readonly<Record<keyof ChildRequest, Expected>> = {
  to: aString,
  id: aString,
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

/** Whether another run of the parent would end with the same error of `Children.ask`. */
export const isHopeless = (error: unknown): boolean =>
  isUnanswered(error, 'parked') ||
  (error instanceof Plane3Error && ['child.circle', 'child.depth', 'child.too-many'].includes(error.code));

/** The child whose lack of output is this error of `Children.ask`. */
export const silentChildOf = (error: unknown): SilentChild | undefined =>
  isUnanswered(error, 'no-reply') ? { to: nameOf(error.facts.name), id: error.facts.id } : undefined;

const isOutage = (error: unknown): boolean =>
  isMeshAway(error) || (error instanceof Plane3Error && error.is('ask.deaf'));

/** What a request may mean. It has a `child`, a `step`, or both. */
interface Meanings {
  /** If its id has the form of a child's. It may still be the name of a step, as when a job passes its own id on. */
  readonly child: Question | undefined;
  /** If it has content. */
  readonly step: Question | undefined;
  /** The name of that step. */
  readonly label?: string | undefined;
}

export class Children {
  readonly #client: Assembly;
  readonly #parent: Parent;
  readonly #search: ChildSearch;
  readonly #run: AbortSignal | undefined;
  /** How many equal questions the run has asked, by their digest. */
  readonly #counts = new Map<string, number>();
  /** By the ids that the run has derived. The daemon may not have heard of them. */
  readonly #recipients = new Map<string, string>();
  /** By their ids, the questions whose wait has ended in an outage. They may still have to be sent. */
  readonly #unsent = new Map<string, Question>();

  /** @param run Aborts when the run is over. Without it, as in another process, the daemon is asked whether the job has ended. */
  constructor(client: Assembly, parent: Parent, run?: AbortSignal) {
    this.#client = client;
    this.#parent = parent;
    this.#search = new ChildSearch(client, parent.link);
    this.#run = run;
  }

  async ask(request: ChildRequest, options: ChildOptions = {}): Promise<Message> {
    checkOptions(options, CHILD_OPTIONS);
    refuseUnknown(options, CHILD_OPTIONS);
    const meanings = this.#meaningsOf(request);
    const call = new AbortController();
    const listeners = [this.#run, options.signal].map((each) => onAbort(each, () => call.abort(each?.reason)));
    const { signal } = call;
    const how = {
      ...plainCopy(options, Object.keys(CHILD_OPTIONS)),
      waitMs: options.waitMs ?? LONGEST_TIMER_MS,
      signal,
    };
    const watch = this.#run === undefined ? new AbortController() : undefined;
    if (watch !== undefined) this.#search.watchParent(watch.signal).catch((error: unknown) => call.abort(error));
    try {
      return await this.#client.patience.repeat(() => this.#answerTo(meanings, how), how, isOutage);
    } catch (error) {
      throw isOutage(error) ? this.#timedOut(meanings, how.waitMs, error) : error;
    } finally {
      watch?.abort();
      for (const stopListening of listeners) stopListening();
    }
  }

  /** The child may have been asked, so the caller needs its id to ask again. */
  #timedOut({ child, step, label }: Meanings, waitMs: number, cause: unknown): Error {
    // The next command knows nothing of this one, and the daemon may not either. It can derive the id from the step's name.
    const id = this.#run === undefined && label ? label : (child ?? (step as Question)).id;
    if (step !== undefined) this.#unsent.set(id, step);
    const facts = { id, channel: directChannel(this.#client.principal), seconds: waitMs / 1_000 };
    return new Plane3Error('ask.timeout', { ...facts, doubt: `; ${messageOf(cause)}` }, { cause });
  }

  /** Checks and copies the request, and derives its id. */
  #meaningsOf(request: ChildRequest): Meanings {
    checkArgument('the request', request, anObject);
    checkArgument('to', request.to, aString);
    const fields = plainCopy(request, Object.keys(REQUEST_FIELDS));
    checkOptions(fields, REQUEST_FIELDS);
    refuseUnknown(request, REQUEST_FIELDS);
    const { member, seed, link } = this.#parent;
    const { id: label, ...rest } = fields;
    const to = agentNamed(request.to);
    mustBeBelow(link, to);
    const child = label && readChildId(label) ? { to, id: label } : undefined;
    if (child !== undefined && !fields.text && !fields.parts?.length) {
      const unsent = this.#unsent.get(child.id);
      if (unsent === undefined || nameOf(unsent.to) !== nameOf(to)) return { child, step: undefined };
      return { child: { ...unsent, ...child }, step: unsent };
    }

    const { parts, mentions = [], contextId = this.#parent.contextId } = this.#client.direct.compose(rest);
    const content = digestOf(nameOf(to), parts, mentions, contextId);
    const idOf = (name: string | number): string => `child-${digestOf(member, seed, content, name)}`;
    // A command has no memory of its earlier questions, but those without `--id` have the empty name.
    const isOwn = label !== undefined && (this.#recipients.get(label) === nameOf(to) || label === idOf(''));
    const id = isOwn ? label : idOf(label ?? this.#count(content));
    this.#recipients.set(id, nameOf(to));
    const step = { to, id, parts, mentions, ...(contextId !== undefined && { contextId }) };
    return { child: child && { ...step, ...child }, step, label };
  }

  /** Counts a question, and returns how many equal ones came before it. */
  #count(content: string): number {
    const count = this.#counts.get(content) ?? 0;
    this.#counts.set(content, count + 1);
    return count;
  }

  async #answerTo({ child, step }: Meanings, options: AskOptions): Promise<Message> {
    const reply = child && (await this.#search.waitAgain(child, options));
    if (reply !== undefined) return reply;
    if (step !== undefined) return this.#search.answerTo(step, options);
    const { to, id } = child as Question;
    const reason = `it has no text, and this job has asked ${to} for no child with the id ${id}`;
    throw new Plane3Error('post.malformed', { channel: directChannel(to), reason });
  }
}

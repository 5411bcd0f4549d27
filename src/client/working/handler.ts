/** What the handler of `agent.work()` is given, and what it may return or throw. */

import { plainJson } from '../../domain/client/plain-json.ts';
import { brand } from '../../domain/errors/brand.ts';
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import type { ChildOptions, ChildRequest } from './children.ts';
import type { ReplyContent, Unfit } from './reply.ts';

/** A registered symbol, so that every copy of this package finds them. */
const GIVEN_OPTIONS = Symbol.for('plane3.NotNowError.options');

/** The post of a run. A handler that needs no more is easy to call in a test. */
export interface WorkItem {
  readonly message: Message;
  readonly channel: string;
  /** The post's sequence in the stream CHAT. */
  readonly seq: number | null;
  /** 1, plus the runs of this post that have failed in this worker. */
  readonly attempt: number;
  /**
   * Aborts when the result is no longer wanted. Its reason is the Plane3Error `work.withdrawn` after a cancel or a purge,
   * `work.timeout`, or `work.stopped` at the end of a drain and at `close()`.
   */
  readonly signal: AbortSignal;
}

/** What `agent.work()` gives its handler. */
export interface RunningJob extends WorkItem {
  /**
   * Asks another agent for a child job, and waits for its reply for as long as this run lasts. A repeated run that asks the same
   * gets the same child. The child is removed once this job is neither pending nor parked.
   * @throws as `agent.ask()`; Plane3Error `child.circle`, `child.depth`, `child.too-many`, `child.no-room`, `child.old-daemon`,
   *   `child.run-over`; the reason of `signal`. If the handler lets the error of a parked child or one of the first three through,
   *   also inside another error, this job is parked at once.
   */
  readonly ask: (request: ChildRequest, options?: ChildOptions) => Promise<Message>;
  /**
   * Tells the sender of a direct post how far the run is. Only the latest note counts. It is cut to 256 characters and is
   * never stored. The call returns at once, and never throws.
   */
  readonly progress: (text: string) => void;
}

/** The reply to a post. With nothing or an empty text, the sender of a direct post gets the notice `no-reply`. */
export type WorkResult = string | ReplyContent | null | undefined;

/** A handler that neither asks for child jobs nor reports its progress. */
export type WorkHandler = (item: WorkItem) => WorkResult | void | Promise<WorkResult> | Promise<void>;

export type JobHandler = (job: RunningJob) => ReturnType<WorkHandler>;

/** A handler throws this if no run of its post can succeed. The post is parked at once, with the message as its reason. */
export class ParkNowError extends Error {
  override readonly name = 'ParkNowError';
}
brand(ParkNowError, 'ParkNowError');

export interface NotNowOptions extends ErrorOptions {
  /** How long to wait, as a Retry-After header asks: at least `backoffMs`, and at most a day. Default: the back-off. */
  readonly delayMs?: number | undefined;
}

/** A handler throws this to be run again later, as at a rate limit. No attempt is counted. */
export class NotNowError extends Error {
  override readonly name = 'NotNowError';

  constructor(message?: string, options?: NotNowOptions) {
    super(message, options);
    Object.defineProperty(this, GIVEN_OPTIONS, { value: options });
  }
}
brand(NotNowError, 'NotNowError');

/** The options of the error as they were given, so they may hold anything. */
export const optionsOf = (error: NotNowError): unknown => Reflect.get(error, GIVEN_OPTIONS);

/** The reply in what a handler has returned. It is a copy, so later changes do not reach a reply that has to wait. */
export function contentOf(returned: unknown): ReplyContent | Unfit | undefined {
  if (returned === undefined || returned === null || returned === '') return undefined;
  if (typeof returned === 'string') return { text: returned };
  try {
    const { text, parts } = Object(returned);
    if (text === undefined && parts === undefined) {
      return { unfit: `its handler must return a text, { parts } or nothing, not this ${typeof returned}` };
    }
    const hasNoText = text === undefined || text === '';
    const hasNoParts = parts === undefined || (Array.isArray(parts) && parts.length === 0);
    if (hasNoText && hasNoParts) return undefined;
    // Posting checks the types of both fields.
    return plainJson({ text, parts }, 'reply', refuse) as ReplyContent;
  } catch (error) {
    return { unfit: `its reply cannot be posted: ${messageOf(error)}` };
  }
}

function refuse(reason: string): never {
  throw new TypeError(reason);
}

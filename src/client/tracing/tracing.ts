/** What the client needs of tracing. A program gets spans from `spans.ts`; a command only passes a context on. */
import type { Trace } from '../../domain/client/trace.ts';
import type { Message } from '../../domain/wire/message.ts';

/** What a span may say about a post. It has nothing of the content. */
export type TracedPost = Pick<Message, 'channel' | 'id' | 'contextId'>;

export interface Sending {
  readonly operation: 'send' | 'ask' | 'reply';
  readonly post: TracedPost;
  /** Default: the caller's active span. */
  readonly parent?: Trace | undefined;
  /** The parent if there is no other. */
  readonly fallback?: Trace | undefined;
  /** That of the call. An end by its reason is no failure of the post. */
  readonly signal?: AbortSignal | undefined;
  /** The outcome that an error stands for, if it is no failure either. */
  outcomeOf?(error: unknown): string | undefined;
}

export interface RunSpan {
  /** The parent of the run's reply. */
  readonly trace: Trace | undefined;
  /** Calls the function with this span as the active one. */
  enter<T>(call: () => T): T;
  /**
   * @param failure Given if the outcome is an error.
   * @param at By `performance.now()`. Default: now.
   */
  end(outcome: string, failure?: { readonly error: unknown }, at?: number): void;
}

export interface Tracing {
  /** Calls `send` at once, with the context that its post is to carry. */
  sending<T>(sending: Sending, send: (trace: Trace | undefined) => Promise<T>): Promise<T>;
  running(message: Message, attempt: number): RunSpan;
}

export const NO_SPAN: RunSpan = { trace: undefined, enter: (call) => call(), end: () => {} };

/** Makes no span, and gives every post one context. */
export class PassingOn implements Tracing {
  readonly #trace: Trace | undefined;

  constructor(trace: Trace | undefined) {
    this.#trace = trace;
  }

  sending<T>(_: Sending, send: (trace: Trace | undefined) => Promise<T>): Promise<T> {
    return send(this.#trace);
  }

  running(): RunSpan {
    return NO_SPAN;
  }
}

export const passingOn = (trace: Trace | undefined): Tracing => new PassingOn(trace);

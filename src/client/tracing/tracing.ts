/**
 * The client's interface to tracing. Programs get real spans from `spans.ts`; the `cotal` command only forwards
 * a trace context.
 */
import type { Trace } from '../../domain/client/trace.ts';
import type { Message } from '../../domain/wire/message.ts';

/** The fields of a post that a span may record. They include none of its content. */
export type TracedPost = Pick<Message, 'channel' | 'id' | 'contextId'>;

export interface Sending {
  readonly operation: 'send' | 'ask' | 'reply';
  readonly post: TracedPost;
  /** The parent of the new span. Default: the caller's active span. */
  readonly parent?: Trace | undefined;
  /** The parent to use if `parent` is not given and no span is active. */
  readonly fallback?: Trace | undefined;
  /** The call's abort signal. If the call ends because this signal aborts, the span is not marked as failed. */
  readonly signal?: AbortSignal | undefined;
  /** Maps an expected error to the span's outcome, so that the span is not marked as failed. Returns undefined for other errors. */
  outcomeOf?(error: unknown): string | undefined;
}

export interface RunSpan {
  /** This span's trace context, to be used as the parent of the span that sends the run's reply. */
  readonly trace: Trace | undefined;
  /** Calls the function with this span as the active one. */
  enter<T>(call: () => T): T;
  /**
   * Ends the span.
   * @param failure Given if the outcome is an error.
   * @param at The end time, by `performance.now()`. Default: now.
   */
  end(outcome: string, failure?: { readonly error: unknown }, at?: number): void;
}

export interface Tracing {
  /** Traces the sending of a post. It calls `send` at once, with the trace context to put into the post. */
  sending<T>(sending: Sending, send: (trace: Trace | undefined) => Promise<T>): Promise<T>;
  running(message: Message, attempt: number): RunSpan;
}

export const NO_SPAN: RunSpan = { trace: undefined, enter: (call) => call(), end: () => {} };

/** Creates no spans. It puts the trace context that was passed to its constructor into every post. */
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

/**
 * Creates the client's spans, by OpenTelemetry's conventions for messaging. A span records ids, names and outcomes, but never a
 * post's content or an error's message. This file writes and reads the posts' trace contexts itself, because the application's
 * OpenTelemetry propagator would also put the application's baggage into the posts.
 */
import {
  type Attributes,
  type Context,
  context,
  createTraceState,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { readTrace, type Trace, traceOf } from '../../domain/client/trace.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Message } from '../../domain/wire/message.ts';
import { isError } from '../reading/thrown.ts';
import { NO_SPAN, type RunSpan, type Sending, type TracedPost, type Tracing } from './tracing.ts';

/** Ids are cut to this length in a span, because a sender may choose an id that is as long as a post. */
const ID_CHARS = 256;

export class Spans implements Tracing {
  readonly #principal: string;

  constructor(principal: string) {
    this.#principal = principal;
  }

  sending<T>(
    { operation, post, parent, fallback, signal, outcomeOf }: Sending,
    send: (trace: Trace | undefined) => Promise<T>,
  ): Promise<T> {
    const active = context.active();
    const remote = parent ?? (trace.getSpan(active) === undefined ? fallback : undefined);
    const span = this.#start(operation, post, remote === undefined ? active : contextOf(remote));
    if (span === undefined) return send(undefined);
    const sent = send(traceOfSpan(span));
    sent.then(
      (result) => end(span, operation === 'ask' ? 'answered' : outcomeOfPost(result)),
      (error: unknown) => {
        const harmless = outcomeOf?.(error) ?? outcomeOfAbort(error, signal);
        if (harmless !== undefined) end(span, harmless);
        else end(span, outcomeOfFailure(error), { error });
      },
    );
    return sent;
  }

  running(message: Message, attempt: number): RunSpan {
    const remote = traceOf(message);
    // Do not use the active span as the parent. It is the span in which the worker was started, and is unrelated to this post.
    const parent = remote === undefined ? ROOT_CONTEXT : contextOf(remote);
    const span = this.#start('process', message, parent, { 'plane3.from': message.from.id, 'plane3.attempt': attempt });
    if (span === undefined) return NO_SPAN;
    return {
      trace: traceOfSpan(span),
      enter: (call) => context.with(trace.setSpan(parent, span), call),
      end: (outcome, failure, at) => end(span, outcome, failure, at),
    };
  }

  /** Starts a span. Returns undefined if the application has registered no OpenTelemetry SDK. */
  #start(operation: string, post: TracedPost, parent: Context, more: Attributes = {}): Span | undefined {
    const isRun = operation === 'process';
    const attributes: Attributes = {
      'messaging.system': 'plane3',
      'messaging.operation.name': operation,
      'messaging.operation.type': isRun ? 'process' : 'send',
      'messaging.destination.name': post.channel,
      'messaging.client.id': this.#principal,
      // `post.id` might not be a string. If an `ask` only waits for a reply and sends nothing, the id has not been validated.
      'messaging.message.id': String(post.id).slice(0, ID_CHARS),
      ...(post.contextId && { 'messaging.message.conversation_id': post.contextId.slice(0, ID_CHARS) }),
      ...more,
    };
    const above = trace.getSpanContext(parent);
    const options = isRun
      ? { kind: SpanKind.CONSUMER, attributes, links: above === undefined ? [] : [{ context: above }] }
      : { kind: SpanKind.PRODUCER, attributes };
    const span = trace.getTracer('plane3').startSpan(`${operation} ${post.channel}`, options, parent);
    // If no OpenTelemetry SDK is registered, `startSpan` returns a dummy span, whose context is either the parent's or invalid.
    const own = span.spanContext();
    return trace.isSpanContextValid(own) && own.spanId !== above?.spanId ? span : undefined;
  }
}

function end(span: Span, outcome: string, failure?: { readonly error: unknown }, at?: number): void {
  span.setAttribute('plane3.outcome', outcome);
  if (failure !== undefined) {
    span.setAttribute('error.type', typeOf(failure.error));
    span.setStatus({ code: SpanStatusCode.ERROR });
  }
  span.end(at);
}

const outcomeOfPost = (posted: unknown): string => (Object(posted).duplicate ? 'duplicate' : 'sent');

/** Whether the error comes from an expired `waitMs` or `AbortSignal.timeout()`. */
const isTimeout = (error: unknown): boolean => ['ask.timeout', 'TimeoutError'].includes(typeOf(error));

/**
 * Returns the span's outcome if the caller aborted the call, and otherwise undefined. An abort does not mark the span as
 * failed. If the call was aborted because a worker's run failed, the span of that run records the error.
 */
function outcomeOfAbort(error: unknown, signal: AbortSignal | undefined): string | undefined {
  if (!signal?.aborted || error !== signal.reason || isTimeout(error)) return undefined;
  if (typeOf(error) === 'work.withdrawn') return 'withdrawn';
  return typeOf(error) === 'work.stopped' ? 'stopped' : 'abandoned';
}

function outcomeOfFailure(error: unknown): string {
  if (error instanceof Plane3Error && error.is('ask.unanswered')) return error.facts.outcome;
  return isTimeout(error) ? 'timeout' : 'failed';
}

function typeOf(error: unknown): string {
  if (error instanceof Plane3Error) return error.code;
  return isError(error) ? error.name : '_OTHER';
}

function contextOf({ traceparent, tracestate }: Trace): Context {
  const [, traceId = '', spanId = '', flags = ''] = traceparent.split('-');
  const remote: SpanContext = {
    traceId,
    spanId,
    traceFlags: Number.parseInt(flags, 16),
    isRemote: true,
    ...(tracestate && { traceState: createTraceState(tracestate) }),
  };
  return trace.setSpanContext(ROOT_CONTEXT, remote);
}

function traceOfSpan(span: Span): Trace | undefined {
  const { traceId, spanId, traceFlags, traceState } = span.spanContext();
  const flags = traceFlags.toString(16).padStart(2, '0');
  return readTrace(`00-${traceId}-${spanId}-${flags}`, traceState?.serialize());
}

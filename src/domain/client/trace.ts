/** A W3C trace context, as it travels in the field `trace` of a post and in the variables of a command. */
import type { Message } from '../wire/message.ts';

export interface Trace {
  readonly traceparent: string;
  readonly tracestate?: string;
}

/** A version after 00 may have further fields. */
const TRACEPARENT = /^(?!ff|00.{53}-)[\da-f]{2}-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})(?:-|$)/;
const STATE_MEMBER = /^[ \t]*(?:[a-z\d][a-z\d_*/@-]*=[ -+\--<>-~]+\t*)?$/;
/** The length that the standard asks everybody to pass on. */
const STATE_CHARS = 512;

/** Undefined unless `traceparent` is valid. A bad `tracestate` is left out. */
export function readTrace(traceparent: unknown, tracestate: unknown): Trace | undefined {
  const match = typeof traceparent === 'string' ? TRACEPARENT.exec(traceparent.trim()) : null;
  if (match === null) return undefined;
  const [, traceId, spanId, flags] = match;
  return { traceparent: `00-${traceId}-${spanId}-${flags}`, ...(isState(tracestate) && { tracestate }) };
}

function isState(value: unknown): value is string {
  if (typeof value !== 'string' || value.length > STATE_CHARS || !value.includes('=')) return false;
  return value.split(',').every((member) => STATE_MEMBER.test(member));
}

/** The field is the sender's own, and may hold anything. */
export function traceOf({ trace }: Message): Trace | undefined {
  const { traceparent, tracestate } = Object(trace);
  return readTrace(traceparent, tracestate);
}

export const withTrace = (message: Message, trace: Trace | undefined): Message =>
  trace === undefined ? message : { ...message, trace };

export const traceInVariables = (env: Readonly<Record<string, string | undefined>>): Trace | undefined =>
  readTrace(env.TRACEPARENT, env.TRACESTATE);

/**
 * Translates errors of the NATS client into `DriverFailure`, so that no other module depends on the client's classes.
 */
import { JetStreamApiError, JetStreamError } from '@nats-io/jetstream';
import {
  AuthorizationError,
  ClosedConnectionError,
  ConnectionError,
  DrainingConnectionError,
  NoRespondersError,
  PermissionViolationError,
  RequestError,
  TimeoutError,
  UserAuthenticationExpiredError,
} from '@nats-io/nats-core';
import { messageOf } from '../../../domain/errors/catalogue.ts';

export type DriverFailure =
  | { kind: 'denied'; subject: string; operation: 'publish' | 'subscription' }
  /** Nobody listens on the subject. Right after the broker's start, this may also mean that JetStream is not ready. */
  | { kind: 'no-responders'; subject: string }
  | { kind: 'timeout' }
  /** JetStream refused the request. `code` is its error code (10071 …), `message` its description. */
  | { kind: 'refused'; code: number; message: string }
  /** The connection is closed or closing, or was lost. */
  | { kind: 'disconnected' }
  | { kind: 'expired' }
  | { kind: 'unauthorized' }
  | { kind: 'unexpected'; message: string };

/** Describes a failure to a person, with the broker's error code if there is one. */
export function wordsOfFailure(failure: { readonly kind: string }): string {
  const { kind, why, message = why, code, subject, operation, failure: inner } = { ...EMPTY, ...failure };
  if (inner !== undefined) return wordsOfFailure(inner);
  const words = WORDS[kind] ?? kind;
  if (subject !== undefined)
    return kind === 'denied' ? `${operation} on ${subject} was denied` : `${words} on ${subject}`;
  return message === undefined ? words : `${message}${code === undefined ? '' : ` (${code})`}`;
}
const WORDS: Readonly<Record<string, string>> = {
  'no-responders': 'no responders',
  timeout: 'no answer in time',
  disconnected: 'the connection was lost',
  expired: 'the credential has expired',
  unauthorized: 'authorization violation',
  conflict: 'somebody else changed it at the same time',
};

/** Tells a person why a connection or a request failed. */
export const whyOf = (error: unknown): string =>
  error instanceof ConnectionError ? error.message : wordsOfFailure(parseDriverError(error));
interface Said {
  readonly message?: string;
  /** The reason of a `silent` or `unanswered` outcome. */
  readonly why?: string;
  readonly code?: number | string;
  readonly subject?: string;
  readonly operation?: string;
  /** Set on an outcome that only wraps a failure of the broker. */
  readonly failure?: { readonly kind: string };
}
const EMPTY: Said = {};

/** A failed compare-and-set has one of these two codes. */
export const CONFLICT_CODES: readonly number[] = [10071, 10164];
export const DUPLICATE_IN_BATCH = 10201;
/**
 * Only on replicated streams: a message with this id was proposed, and it is not decided yet whether it will be stored.
 */
export const ID_IN_PROCESS = 10158;
export const STREAM_NOT_FOUND = 10059;
export const CONSUMER_NOT_FOUND = 10014;
export const MESSAGE_NOT_FOUND = 10037;

/**
 * Message of the `RequestError` that pending requests get when their connection is closed. Other errors of this class
 * only wrap a cause.
 */
const CONNECTION_CLOSED = 'connection closed';

/** Translates an error of the client; errors that only wrap another one are unwrapped. */
export function parseDriverError(error: unknown): DriverFailure {
  if (error instanceof PermissionViolationError) {
    return { kind: 'denied', subject: error.subject, operation: error.operation };
  }
  if (error instanceof NoRespondersError) return { kind: 'no-responders', subject: error.subject };
  if (error instanceof JetStreamApiError) return { kind: 'refused', code: error.code, message: error.message };
  if (error instanceof JetStreamError) return { kind: 'refused', code: statusOf(error), message: error.message };
  if (error instanceof TimeoutError) return { kind: 'timeout' };
  if (error instanceof UserAuthenticationExpiredError) return { kind: 'expired' };
  if (error instanceof AuthorizationError) {
    // After an authentication timeout, the broker has not even seen the credential.
    return { kind: /authentication timeout/i.test(error.message) ? 'timeout' : 'unauthorized' };
  }
  if (
    error instanceof ClosedConnectionError ||
    error instanceof DrainingConnectionError ||
    error instanceof ConnectionError
  ) {
    return { kind: 'disconnected' };
  }
  if (error instanceof RequestError && error.message === CONNECTION_CLOSED) return { kind: 'disconnected' };
  if (isWrapper(error) && error.cause !== undefined) return parseDriverError(error.cause);
  return { kind: 'unexpected', message: messageOf(error) };
}

/** The host name that could not be resolved, and the resolver's error code. Undefined for any other error. */
export function unresolvedName(error: unknown): { host: string; reason: string } | undefined {
  if (!(error instanceof Error)) return undefined;
  if (!('syscall' in error) || error.syscall !== 'getaddrinfo') return unresolvedName(error.cause);
  const [host, reason] = ['hostname' in error ? error.hostname : '', 'code' in error ? error.code : ''];
  return { host: String(host), reason: String(reason) };
}

/**
 * Errors that only wrap another one. When JetStream has no responders, the client throws `JetStreamNotEnabled`, a class
 * that it does not export.
 */
const isWrapper = (error: unknown): error is Error =>
  error instanceof RequestError || (error instanceof Error && error.name === 'JetStreamNotEnabled');

/** The status code of the error (404, 408, 503 …). The client does not export the class that has it. */
const statusOf = (error: Error): number => ('code' in error && typeof error.code === 'number' ? error.code : 0);

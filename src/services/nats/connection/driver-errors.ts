/**
 * Translates errors of the NATS client (the *driver*) into `DriverFailure`, so that no other module depends on the
 * client's classes. Errors are recognized by their `name`, not by `instanceof`: a project may have installed the client
 * twice, and then there are two of each class.
 */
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
export function describeFailure(failure: { readonly kind: string }): string {
  const { kind, why, message = why, code, subject, operation, failure: inner } = { ...EMPTY, ...failure };
  if (inner !== undefined) return describeFailure(inner);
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
  error instanceof Error && error.name === 'ConnectionError' ? error.message : describeFailure(parseDriverError(error));
interface FailureFields {
  readonly message?: string;
  /** Why the broker gave no answer. It is set on failures of the kinds `silent` and `unanswered`. */
  readonly why?: string;
  readonly code?: number | string;
  readonly subject?: string;
  readonly operation?: string;
  /** The underlying failure, if this object is only a wrapper around a failure of the broker. */
  readonly failure?: { readonly kind: string };
}
const EMPTY: FailureFields = {};

/**
 * JetStream's two error codes for a failed compare-and-set: a write that was refused because another write came first.
 */
export const CONFLICT_CODES: readonly number[] = [10071, 10164];
export const DUPLICATE_IN_BATCH = 10201;
/**
 * JetStream's error code for a message that has the same id as an earlier one, while the cluster is still replicating
 * the earlier one. That earlier message may or may not end up stored. The code occurs only on replicated streams.
 */
export const ID_IN_PROCESS = 10158;
export const STREAM_NOT_FOUND = 10059;
export const CONSUMER_NOT_FOUND = 10014;
export const MESSAGE_NOT_FOUND = 10037;

/**
 * The message of the NATS client's `RequestError` when a request fails because its connection was closed. Any other
 * `RequestError` only wraps the real error, which is its `cause`.
 */
const CONNECTION_CLOSED = 'connection closed';

/** Translates an error of the NATS client. An error that only wraps another one is unwrapped. */
export function parseDriverError(error: unknown): DriverFailure {
  if (!(error instanceof Error)) return { kind: 'unexpected', message: messageOf(error) };
  const { name, message, cause, subject = '', operation = 'publish', code } = error as Error & DriverFields;
  switch (name) {
    case 'PermissionViolationError':
      return { kind: 'denied', subject, operation };
    case 'NoResponders':
      return { kind: 'no-responders', subject };
    case 'JetStreamError':
    case 'JetStreamStatusError':
    case 'JetStreamApiError':
    case 'ConsumerNotFoundError':
    case 'StreamNotFoundError':
      return { kind: 'refused', code: typeof code === 'number' ? code : 0, message };
    case 'TimeoutError':
      return { kind: 'timeout' };
    case 'UserAuthenticationExpiredError':
      return { kind: 'expired' };
    case 'AuthorizationError':
      // An authentication timeout is no refusal, because the broker has not even seen the credential.
      return { kind: /authentication timeout/i.test(message) ? 'timeout' : 'unauthorized' };
    case 'ClosedConnectionError':
    case 'DrainingConnectionError':
    case 'ConnectionError':
      return { kind: 'disconnected' };
    case 'RequestError':
    case 'JetStreamNotEnabled':
      if (message === CONNECTION_CLOSED) return { kind: 'disconnected' };
      if (cause !== undefined) return parseDriverError(cause);
  }
  return { kind: 'unexpected', message: messageOf(error) };
}

/**
 * The fields that some errors of the NATS client have. `code` is an error code of the JetStream API, or a status (404,
 * 408, 503 …).
 */
interface DriverFields {
  readonly subject?: string;
  readonly operation?: 'publish' | 'subscription';
  readonly code?: unknown;
}

/** The host name that could not be resolved, and the resolver's error code. Undefined for any other error. */
export function unresolvedName(error: unknown): { host: string; reason: string } | undefined {
  if (!(error instanceof Error)) return undefined;
  if (!('syscall' in error) || error.syscall !== 'getaddrinfo') return unresolvedName(error.cause);
  const [host, reason] = ['hostname' in error ? error.hostname : '', 'code' in error ? error.code : ''];
  return { host: String(host), reason: String(reason) };
}

/** Whether a reply of the JetStream API has an `error` field, which means that the request was refused. */
export const hasError = (reply: unknown): boolean => Object(reply).error !== undefined;

export function isRefusedCredential(error: Error): boolean {
  const { kind } = parseDriverError(error);
  return kind === 'unauthorized' || kind === 'expired';
}

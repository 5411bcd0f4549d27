/** Turns a failure to connect into an error that says its cause, because each cause has a different remedy. */
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { isAccountFull } from '../internals/refused-dials.ts';
import { parseDriverError, whyOf } from './driver-errors.ts';

/**
 * Edits the error of a failed connection attempt so that it is safe and useful to print. Its class and code stay.
 * @param isLoggingIn Whether the attempt got as far as sending the credential to a server.
 */
export function rewordDialFailure(error: unknown, isLoggingIn: boolean): unknown {
  if (!(error instanceof Error)) return error;
  // Node.js puts an invalid URL into the error's `input`, including any password in it.
  if ('input' in error) delete error.input;
  // The credential is sent in one line of the NATS protocol. If that line is longer than the server's setting
  // `max_control_line`, the server closes the connection without reading the rest. Its own error message may then be
  // lost, so a hint at that setting is added.
  if (isLoggingIn && /EPIPE|ECONNRESET|control line/.test(error.message))
    error.message += '; the cause may be a max_control_line of the server below the 16384 that a mesh needs';
  return error;
}

export function dialError(url: string, error: unknown): Plane3Error {
  if (isAccountFull(error)) return new Plane3Error('broker.full', { url }, { cause: error });
  const { kind } = parseDriverError(error);
  const facts = { url, reason: whyOf(error) };
  const named = (code: 'credential.refused' | 'tls.untrusted' | 'broker.unreachable') =>
    new Plane3Error(code, facts, { cause: error });
  if (kind === 'unauthorized' || kind === 'expired') return named('credential.refused');
  // TLS errors are recognized by their text, because the NATS client keeps nothing else of them. The first pattern
  // matches OpenSSL's errors, and the second the client's own error for a missing CA file.
  return named(/certificate|doesn't exist/.test(facts.reason) ? 'tls.untrusted' : 'broker.unreachable');
}

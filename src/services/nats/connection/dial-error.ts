/** Names why a connection could not be opened, because each cause has another remedy. */
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { isAccountFull } from '../internals/refused-dials.ts';
import { parseDriverError, whyOf } from './driver-errors.ts';

/**
 * Makes the error of a dial fit to print, and keeps its class and code.
 * @param isLoggingIn Whether a server had greeted, and was sent the credential.
 */
export function rewordDialFailure(error: unknown, isLoggingIn: boolean): unknown {
  if (!(error instanceof Error)) return error;
  // Node.js attaches an invalid URL to its error, with any password.
  if ('input' in error) delete error.input;
  // A server hangs up in the middle of a line that is too long, so its reason may be lost.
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
  // The client keeps only the text of these errors: OpenSSL's, and its own for a CA file that is missing.
  return named(/certificate|doesn't exist/.test(facts.reason) ? 'tls.untrusted' : 'broker.unreachable');
}

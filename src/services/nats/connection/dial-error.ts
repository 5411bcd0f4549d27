/** Names why a connection could not be opened, because each cause has another remedy. */
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { isAccountFull } from '../internals/refused-dials.ts';
import { parseDriverError, whyOf } from './driver-errors.ts';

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

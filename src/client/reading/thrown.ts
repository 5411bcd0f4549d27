/**
 * Describes why a handler failed, from whatever it threw. An error's message alone is often no help: that of `fetch` is just
 * "fetch failed". Only known fields of an error are read, because HTTP clients attach the failed request to their errors, and
 * it may contain API keys.
 */
import { inspect, types } from 'node:util';

const MOST_CAUSES = 4;

/** Whether the value is an Error, even one from another JavaScript realm (such as Jest's sandbox), which fails `instanceof`. */
export const isError = (thrown: unknown): thrown is Error => thrown instanceof Error || types.isNativeError(thrown);

export function reasonOf(thrown: unknown): string {
  try {
    return describe(thrown, MOST_CAUSES);
  } catch {
    return 'it threw a value that cannot be read';
  }
}

function describe(thrown: unknown, depth: number): string {
  if (typeof thrown === 'string') return thrown || 'it threw an empty text';
  const { message, name, code, cause, errors, response, status, statusCode, statusText } = Object(thrown);
  const isResponse = typeof status === 'number' && typeof statusText === 'string';
  if (!isError(thrown) && typeof message !== 'string') {
    return isResponse
      ? `HTTP ${status} ${statusText}`.trim()
      : inspect(thrown, { breakLength: Number.POSITIVE_INFINITY });
  }
  let text = String(message || name || 'Error');
  const inner = depth === 0 ? [] : [cause, ...(Array.isArray(errors) ? errors.slice(0, MOST_CAUSES) : [])];
  const causes = inner.filter((each) => each != null).map((each) => describe(each, depth - 1));
  const news = [...new Set(causes)].filter((each) => !text.includes(each));
  if (news.length > 0) text += `: ${news.join('; ')}`;
  const answered = status ?? statusCode ?? response?.status ?? response?.statusCode;
  if (typeof answered === 'number' && !text.includes(String(answered))) text += ` (status ${answered})`;
  if (typeof code === 'string' && name !== 'Plane3Error' && !text.includes(code)) text += ` (${code})`;
  return text;
}

/** The fields in which an `Error`, `AggregateError`, `SuppressedError` or result of `Promise.allSettled` wraps other errors. */
const WRAPPING_FIELDS = ['cause', 'errors', 'error', 'suppressed', 'reason'];
/** Limits the search for wrapped errors, because a getter could produce new causes without end. */
const MOST_WRAPPED = 100_000;

/** Returns the thrown value together with every value that it wraps, at any depth. */
export function unwrap(thrown: unknown): unknown[] {
  const found = new Set([thrown]);
  for (const each of found) {
    if (found.size > MOST_WRAPPED) break;
    for (const inner of wrappedBy(each)) found.add(inner);
  }
  return [...found];
}

function wrappedBy(thrown: unknown): unknown[] {
  try {
    return Array.isArray(thrown)
      ? thrown.slice(0, MOST_WRAPPED)
      : WRAPPING_FIELDS.map((field) => Object(thrown)[field]);
  } catch {
    return [];
  }
}

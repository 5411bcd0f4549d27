import type { z } from 'zod';

/** An escaped backslash, or the escape that `JSON.stringify` writes for a surrogate without its partner. */
const escapes = /\\(?:\\|ud[89a-f][0-9a-f]{2})/g;

/**
 * The JSON text of a frame or an HTTP answer. Strict parsers refuse half a surrogate pair, so it becomes U+FFFD, in keys
 * and values alike.
 */
export const strictJson = (value: object): string =>
  JSON.stringify(value).replace(escapes, (found) => (found === '\\\\' ? found : '\ufffd'));

/** SQLite cannot change JSON that is nested more than 1,000 deep, and strict parsers refuse more than 128. */
const MAX_DEPTH = 100;
const isWithin = (depth: number, value: unknown): boolean =>
  typeof value !== 'object' ||
  value === null ||
  (depth > 0 && Object.values(value).every((inner) => isWithin(depth - 1, inner)));

/** Limits the depth of new input. A deeper value skips the schema's later checks, which could overflow the stack. */
export const shallow = <T extends z.ZodType>(schema: T): T =>
  schema.refine((value) => isWithin(MAX_DEPTH, value), {
    error: `must be nested at most ${MAX_DEPTH} deep`,
    abort: true,
  });

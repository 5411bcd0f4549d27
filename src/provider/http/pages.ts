/** The query and the answer of a list. `data` is the bare list that the relay SDK expects, so `cursor` stands beside it. */
import { z } from 'zod';
import { name } from '../../domain/provider/names.ts';
import { checked, json } from './answers.ts';

/** Also the default, because the relay SDK asks for no second page. */
const MOST = 1_000;

/** A cursor is a name in hexadecimal, so that it can be put into a URL as it is. */
const cursorOf = (last: string): string => new TextEncoder().encode(last).toHex();
const nameIn = (cursor: string): string =>
  new TextDecoder('utf-8', { fatal: false, ignoreBOM: true }).decode(Uint8Array.fromHex(cursor));

export const listQuery = z.strictObject({
  cursor: z
    .string()
    .regex(/^([0-9a-f]{2})*$/, 'must be the cursor.next of an answer')
    .transform(nameIn)
    .default(''),
  limit: z.coerce.number().int().min(1).max(MOST).default(MOST),
  status: z.enum(['online', 'offline', 'away', 'all']).default('all'),
  name: name.optional(),
});

/** @throws Refused 400 naming what is invalid */
export const queryOf = <T>(request: Request, schema: z.ZodType<T>): T =>
  checked(schema, Object.fromEntries(new URL(request.url).searchParams), 'query');

/** @param last the name of the last item, if more follow */
export function okPage(data: readonly object[], last: string | undefined): Response {
  const next = last === undefined ? null : cursorOf(last);
  return json({ ok: true, data, cursor: { next, has_more: next !== null } }, 200);
}

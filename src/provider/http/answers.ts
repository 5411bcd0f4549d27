/** The response format of the HTTP API: `{ok: true, data}` or `{ok: false, error: {code, message}}`. */
import type { z } from 'zod';
import { strictJson } from '../../domain/provider/json.ts';

export const json = (body: object, status: number): Response =>
  new Response(strictJson(body), { status, headers: { 'content-type': 'application/json' } });

export const ok = (data: unknown, status = 200): Response => json({ ok: true, data }, status);

export const fault = (status: number, code: string, message: string): Response =>
  json({ ok: false, error: { code, message } }, status);

/** Thrown by a handler to refuse a request with this response. */
export class Refused extends Error {
  readonly response: Response;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.response = fault(status, code, message);
  }
}

/** Size limit of a request body. */
export const BODY_BYTES = 1024 * 1024;

export const tooLarge = (): Refused => new Refused(413, 'too_large', `the body is more than ${BODY_BYTES} bytes`);

function textIn(bytes: ArrayBuffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: false }).decode(bytes);
  } catch {
    throw new Refused(400, 'invalid_request', 'the body is not text in UTF-8');
  }
}

/**
 * Reads and validates a JSON body.
 * @throws Refused 400 naming what is invalid, or 413.
 */
export async function bodyOf<T>(request: Request, schema: z.ZodType<T>): Promise<T> {
  const declared = Number(request.headers.get('content-length') ?? 0);
  if (declared > BODY_BYTES) throw tooLarge();
  const bytes = await request.arrayBuffer();
  if (bytes.byteLength > BODY_BYTES) throw tooLarge();
  const text = textIn(bytes);
  let value: unknown;
  try {
    value = text === '' ? {} : JSON.parse(text);
  } catch {
    throw new Refused(400, 'invalid_request', 'the body is not JSON');
  }
  return checked(schema, value, 'body');
}

/** @throws Refused 400 naming what is invalid */
export function checked<T>(schema: z.ZodType<T>, value: unknown, whole: string): T {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const where = issue === undefined || issue.path.length === 0 ? whole : issue.path.join('.').slice(0, 100);
  throw new Refused(400, 'invalid_request', `${where}: ${issue?.message.slice(0, 200) ?? 'is not valid'}`);
}

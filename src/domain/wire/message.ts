import { z } from 'zod';
import { channelSchema, mentionName } from '../names.ts';
import { readChatSubject } from './subjects.ts';

/**
 * A post: a UTF-8 JSON object on the sender's own chat subject. Receivers ignore unknown fields; the writer keeps them.
 */

const json: z.ZodType<unknown> = z.json();
/** Its type excludes the other kinds, so that comparing `kind` narrows a part. */
const extensionKind = z
  .string()
  .regex(/^[a-z0-9-]+(\.[a-z0-9-]+)+$/, 'not a reverse-DNS extension kind') as z.ZodType<`${string}.${string}`>;
const partSchema = z.union([
  z.looseObject({ kind: z.literal('text'), text: z.string() }),
  z.looseObject({ kind: z.literal('data'), data: json }),
  z.looseObject({
    kind: z.literal('artifact'),
    name: z.string(),
    mediaType: z.string(),
    digest: z.string().regex(/^sha256:[0-9a-f]{64}$/),
    size: z.int().min(0),
  }),
  z.looseObject({ kind: extensionKind }),
]);

export const messageSchema = z.looseObject({
  id: z.string(),
  ts: z.number().min(0),
  space: z.string(),
  from: z.object({ id: z.string(), name: z.string() }),
  channel: channelSchema,
  mentions: z.array(z.string()).optional(),
  parts: z.array(partSchema),
  replyTo: z.string().optional(),
  contextId: z.string().optional(),
});
export type Message = z.infer<typeof messageSchema>;
export type Part = z.infer<typeof partSchema>;

/** The text parts of a post, each on a line of its own; empty if it has none. */
export const textOf = ({ parts }: Message): string =>
  parts.flatMap((part) => (part.kind === 'text' ? [part.text] : [])).join('\n');

/** Why a part is invalid, by the rules of its own kind. */
export function errorOfPart(part: unknown): z.ZodError | undefined {
  const own = partSchema.options.find(({ shape }) => shape.kind.safeParse(Object(part).kind).success);
  return (own ?? partSchema).safeParse(part).error;
}

/** Names that a post mentions: trimmed, lower-case, without duplicates or empty names. */
export const mentionsOf = (message: Message): string[] => [
  ...new Set((message.mentions ?? []).map(mentionName).filter((name) => name !== '')),
];

/** Why a stored message is not a post. Counted and logged once per kind; never surfaced or retried. */
export type PoisonKind =
  | 'foreign-subject'
  | 'not-json'
  | 'not-a-message'
  | 'foreign-sender'
  | 'foreign-channel'
  | 'foreign-space';

export type ReadPost =
  | { kind: 'post'; principal: string; channel: string; message: Message }
  | { kind: 'poison'; why: PoisonKind };

/** Keeps a byte order mark, which makes the text invalid JSON: bodies are passed on byte by byte. */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Parses UTF-8 JSON; undefined if it is not valid. */
export function readJson(data: Uint8Array): unknown {
  try {
    return JSON.parse(decoder.decode(data));
  } catch {
    return undefined;
  }
}

/** The value if it matches the schema, otherwise undefined, also if it is nested too deeply to be checked. */
export function shaped<T>(schema: z.ZodType<T>, value: unknown): T | undefined {
  try {
    const parsed = schema.safeParse(value);
    return parsed.success ? parsed.data : undefined;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/**
 * Reads a message stored on CHAT. The subject says who sent it. A body that names another sender, channel or space is
 * poison, and so is anything that a steered JetStream reply may have stored there.
 */
export function readPost(space: string, subject: string, data: Uint8Array): ReadPost {
  const place = readChatSubject(space, subject);
  if (place === undefined) return { kind: 'poison', why: 'foreign-subject' };
  const body = readJson(data);
  if (body === undefined) return { kind: 'poison', why: 'not-json' };
  const message = shaped(messageSchema, body);
  if (message === undefined) return { kind: 'poison', why: 'not-a-message' };
  if (message.from.id !== place.principal) return { kind: 'poison', why: 'foreign-sender' };
  if (message.channel !== place.channel) return { kind: 'poison', why: 'foreign-channel' };
  if (message.space !== space) return { kind: 'poison', why: 'foreign-space' };
  return { kind: 'post', ...place, message };
}

/** Key for deduplication by receivers; undefined for the empty id, which is never a duplicate. */
export const duplicateKey = (message: Message): string | undefined =>
  message.id === '' ? undefined : JSON.stringify([message.from.id, message.channel, message.id]);

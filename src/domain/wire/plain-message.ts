/**
 * Reads the usual post, which has only text, in a fraction of the time that `messageSchema` takes. It accepts nothing that
 * the schema refuses, and returns what the schema would. Every other value is left to the schema.
 */
import { isChannel } from '../names.ts';

type Fields = Record<string, unknown>;

type PlainMessage = Fields & {
  id: string;
  ts: number;
  space: string;
  from: { id: string; name: string };
  channel: string;
  parts: { kind: 'text'; text: string }[];
};

export const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isText = (value: unknown): value is string => typeof value === 'string';

const isScalar = (value: unknown): boolean => isText(value) || typeof value === 'boolean' || Number.isFinite(value);

/** Such a value is within the limits of nesting and of numbers. */
const isFlat = (value: unknown): boolean => (isObject(value) ? Object.values(value).every(isScalar) : isScalar(value));

const isSender = (from: unknown): from is PlainMessage['from'] =>
  isObject(from) && isText(from.id) && isText(from.name) && Object.keys(from).length === 2;

const isTextPart = (part: unknown): boolean =>
  isObject(part) && part.kind === 'text' && isText(part.text) && Object.keys(part).length === 2;

/** @param body A value of JSON. */
export function plainMessage(body: unknown): PlainMessage | undefined {
  if (!isObject(body)) return undefined;
  const { id, ts, space, from, channel, mentions, parts, replyTo, contextId } = body;
  if (!isText(id) || !isText(space) || !isSender(from)) return undefined;
  if (typeof ts !== 'number' || !Number.isFinite(ts) || ts < 0) return undefined;
  if (!isText(channel) || !isChannel(channel)) return undefined;
  if (!Array.isArray(parts) || !parts.every(isTextPart)) return undefined;

  // The fields get the order that the schema gives them.
  const message: Fields = { id, ts, space, from: { id: from.id, name: from.name }, channel };
  if (Array.isArray(mentions) && mentions.every(isText)) message.mentions = mentions;
  else if (mentions !== undefined) return undefined;
  message.parts = parts;
  if (isText(replyTo)) message.replyTo = replyTo;
  else if (replyTo !== undefined) return undefined;
  if (isText(contextId)) message.contextId = contextId;
  else if (contextId !== undefined) return undefined;

  for (const name in body) {
    if (Object.hasOwn(message, name)) continue;
    if (name === '__proto__' || !isFlat(body[name])) return undefined;
    message[name] = body[name];
  }
  return message as PlainMessage;
}

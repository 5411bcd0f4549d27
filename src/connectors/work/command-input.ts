/** What a command is told about its post. All of it is the sender's text, except for space, sender, channel and sequence. */
import { createHash } from 'node:crypto';
import type { Surfaced } from '../../client/client.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import { traceOf } from '../../domain/client/trace.ts';
import { dataOf } from '../../domain/wire/message.ts';

export const INPUTS = ['text', 'json'] as const;
/** The form of a command's stdin. `data` stands for `--data`, with which its reply is read as JSON too. */
export type InputForm = (typeof INPUTS)[number] | 'data';

const LONGEST_VALUE = 200;
/** As JSON. Linux takes 128 KiB for a variable. */
const LONGEST_ID_BYTES = 40_000;

/** The command's stdin, with a line end. In the form `text`, a part that is no text is a line of JSON. */
export function stdinOf({ message, channel, seq }: Surfaced, input: InputForm): string {
  if (input === 'data') return `${JSON.stringify(dataOf(message))}\n`;
  const text =
    input === 'json'
      ? JSON.stringify({ ...message, channel, seq })
      : message.parts.map((part) => (part.kind === 'text' ? part.text : JSON.stringify(part))).join('\n');
  return text.endsWith('\n') ? text : `${text}\n`;
}

/** One word that is neither an option nor a path: percent-encoded, or a digest if that is too long for a file name. */
function safeWord(text: string): string {
  const word = text.replace(/^[.-]|[^\w.:@-]+/g, (unsafe) =>
    Buffer.from(unsafe).toString('hex').toUpperCase().replace(/../g, '%$&'),
  );
  return word.length <= LONGEST_VALUE ? word : `sha256:${createHash('sha256').update(text).digest('hex')}`;
}

/** What the words stand for, as JSON; null for an id that is too long. */
function idsOf({ id, replyTo = '', contextId = '' }: Surfaced['message']): string {
  const fits = (text: string): boolean => Buffer.byteLength(JSON.stringify(text)) <= LONGEST_ID_BYTES;
  return JSON.stringify([id, replyTo, contextId].map((text) => [safeWord(text), fits(text) ? text : null]));
}

/** Every variable is set, so that none is inherited from a worker further up. */
export const variablesOf = (
  { message, channel, seq }: Surfaced,
  attempt: number,
  maxHops: number,
): Record<string, string> => ({
  COTAL_SPACE: message.space,
  COTAL_FROM: message.from.id,
  COTAL_CHANNEL: channel,
  COTAL_SEQ: String(seq),
  COTAL_ID: safeWord(message.id),
  COTAL_REPLY_TO: safeWord(message.replyTo ?? ''),
  COTAL_CONTEXT_ID: safeWord(message.contextId ?? ''),
  COTAL_IDS: idsOf(message),
  COTAL_HOPS: String(hopsOf(message)),
  COTAL_MAX_HOPS: String(maxHops),
  COTAL_ATTEMPT: String(attempt),
  TRACEPARENT: traceOf(message)?.traceparent ?? '',
  TRACESTATE: traceOf(message)?.tracestate ?? '',
});

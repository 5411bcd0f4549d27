/** Formats a post for a terminal, and as a line of JSON. */
import { postLabel } from '../../domain/client/addressed.ts';
import { terminalText } from '../../domain/terminal-text.ts';
import type { Message, Part } from '../../domain/wire/message.ts';
import type { Output } from './output.ts';

export interface ShownPost {
  readonly message: Message;
  readonly channel: string;
  readonly seq: number | null;
  readonly durable: boolean;
  readonly redelivered?: boolean;
  /** Whether another reader has fetched the post, and may be working on it. */
  readonly mayBeHeld?: boolean;
  /** The sequence of the post that it replies to, if that is known. */
  readonly answers?: number | undefined;
}

/** The message with `channel`, `seq` and `durable`, which replace fields of the same name in the message. */
export const lineOf = ({ message, channel, seq, durable, redelivered }: ShownPost): object => ({
  ...message,
  channel,
  seq,
  durable,
  ...(redelivered === true ? { redelivered } : {}),
});

export function textOf(out: Output, { message, channel, seq, durable, answers, mayBeHeld }: ShownPost): string {
  const held = mayBeHeld ? ' (another reader may have it)' : '';
  const workspace = `${postLabel({ channel, seq, sender: message.from.id })}${durable ? '' : ' (live)'}${held}`;
  const mentions = message.mentions?.length ? ` → ${terminalText(message.mentions.join(', '))}` : '';
  const head = `${out.paint('dim', workspace)} ${out.paint('bold', terminalText(message.from.id))}${mentions}${threadOf(message, answers)}`;
  // Further lines are set off, so that none can pass for a post of somebody else.
  return `${head}: ${contentText(message).replace(/\n$/, '')}`.replaceAll('\n', '\n  │ ');
}

/** The ids are quoted, because their sender may have put anything into them. */
function threadOf({ replyTo, contextId }: Message, answers: number | undefined): string {
  const quoted = (id: string): string => terminalText(JSON.stringify(id));
  const notes = [
    ...(replyTo ? [`reply to ${answers === undefined ? quoted(replyTo) : `#${answers}`}`] : []),
    ...(contextId ? [`context ${quoted(contextId)}`] : []),
  ];
  return notes.length === 0 ? '' : ` (${notes.join(', ')})`;
}

/** All parts of a post as people see them, safe for a terminal. */
export const contentText = ({ parts }: Message): string => parts.map(partText).join(' ');

function partText(part: Part): string {
  if (part.kind === 'text') return terminalText(part.text);
  if (part.kind === 'data') return terminalText(JSON.stringify(part.data));
  if (part.kind === 'artifact') return `[${terminalText(part.name)}]`;
  return `[${terminalText(part.kind)}]`;
}

import { terminalLine } from '../terminal-text.ts';
import { dataOf, type Message, textOf } from '../wire/message.ts';

const QUOTED_CHARS = 80;

/** The start of a post's text, or else of its data, in quotes and on one line. */
export function quoteOf(message: Message): string {
  const text = textOf(message) || (JSON.stringify(dataOf(message)) ?? '');
  const start = text.length > QUOTED_CHARS ? `${text.slice(0, QUOTED_CHARS).toWellFormed()}…` : text;
  return terminalLine(JSON.stringify(start));
}

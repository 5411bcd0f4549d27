/** Mentions as people write them. */
import { mentionName } from '../names.ts';
import { SEQUENCES } from '../terminal-text.ts';
import { type Message, mentionsOf } from '../wire/message.ts';

/** `bob`, `@Bob` and `local.bob` all mention bob. */
export const mentioned = (text: string): string => mentionName(text).replace(/^@?(local\.)?/, '');

/** A name that is no part of a mail address, a domain or a package. After a full stop, a capital begins a sentence. */
const MENTION = /(?<![\w\p{Script=Latin}@])@(?:[Ll]ocal\.)?\w+(?:-\w+)*(?![\w\p{Script=Latin}@]|[/-]\w|\.[a-z\d_])/gu;
/** A URL or a path. Elsewhere a slash only parts two words, as in `@ann/@bob`. */
const ADDRESS = /(?::\/\/|\.[a-z]+\/|(?<![^\s("'`])[.~]*\/)[\w./~%:@+-]*/g;
/** Underscores that stress a mention, as in `_@bob_` or `_@bob, stop_`. */
const STRESSED = /(?<!\w)(_{1,3})(@[\w.-]+?)(?:\1)?(?![\w-])/g;
/** Underscores that stress words of which the last is a mention, as in `_over to @bob_`. */
const STRESSED_WORDS = /(?<!\w)(_{1,3})([^\s_][^\n_]*?@[\w.-]+?)\1(?![\w-])/g;
/** A line end or tab that a shell has left as two signs. */
const ESCAPE = /\\[nt]/g;
/** A colour code that a shell has left as signs. */
const COLOUR = /\\(?:e|033|x1b|u001b)\[[\d;]*m/gi;

/** The `@names` in a text. A colour code parts two words. Mail addresses, URLs and packages such as `@types/node` are none. */
export function mentionsIn(text: string): string[] {
  if (!/[@＠]/.test(text)) return [];
  const prose = text
    .replace(SEQUENCES, ' ')
    .replace(COLOUR, ' ')
    .replaceAll('＠', '@')
    .replace(ESCAPE, ' ')
    .replace(ADDRESS, (address) => address.replaceAll('/@', '/'))
    .replace(STRESSED_WORDS, '$2')
    .replace(STRESSED, '$2');
  return prose.match(MENTION) ?? [];
}

/** The names that count in the text of a child job. Its id derives from them, so this rule must never change. */
export const childMentionsIn = (text: string): string[] =>
  text.match(/(?<![\w\p{Script=Latin}@/])@(local\.)?\w+(-\w+)*(?![\w\p{Script=Latin}@]|[./-]\w)/gu) ?? [];

/** The mentions of a post that its sender gave as such. The others were only found in its text, and may be any word. */
export function explicitMentionsOf(message: Message): string[] {
  const found = new Set(Array.isArray(message.foundMentions) ? message.foundMentions : []);
  return mentionsOf(message).filter((name) => !found.has(name));
}

/**
 * Reads the JSON that a person, a script or a model has written, as the data of a post. The text is checked here first,
 * because `JSON.parse` rounds large integers silently, and its errors often have no position.
 */
import { messageOf, Plane3Error } from '../errors/catalogue.ts';
import { MAX_DEPTH } from '../wire/message.ts';

export type TextOrData = { readonly text: string } | { readonly text?: never; readonly data: unknown };

const SPACE = /[ \t\r\n]*/y;
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
/** An escape, or a run of characters other than controls, quotes and backslashes. */
const STRING_PIECE = /\\["\\/bfnrt]|\\u[\da-fA-F]{4}|[ !#-[\]-\uffff]+/y;

/**
 * The content of a post from a command or a model: the text itself, or with `isData` the JSON in it.
 * @throws Plane3Error `post.bad-json`.
 */
export function textOrData(text: string, isData: boolean | undefined): TextOrData {
  try {
    return isData ? { data: parseJson(text) } : { text };
  } catch (error) {
    throw new Plane3Error('post.bad-json', { reason: messageOf(error) });
  }
}

/**
 * Parses one JSON value.
 * @throws SyntaxError with a line and a column. The message quotes none of the text, so it is safe to log.
 */
export function parseJson(text: string): unknown {
  let at = 0;
  const refuse = (what: string, index = at): never => {
    const lines = text.slice(0, index).split(/\r\n?|\n/);
    throw new SyntaxError(`line ${lines.length}, column ${[...(lines.at(-1) ?? '')].length + 1}: ${what}`);
  };
  const take = (pattern: RegExp): string => {
    pattern.lastIndex = at;
    const taken = pattern.exec(text)?.[0] ?? '';
    at += taken.length;
    return taken;
  };
  const token = (pattern: RegExp): string => {
    take(SPACE);
    return take(pattern);
  };
  const takeString = (): boolean => {
    if (!token(/"/y)) return false;
    while (!take(/"/y)) {
      if (!take(STRING_PIECE)) refuse('expected a closing quote, or an escape such as \\n or \\\\');
    }
    return true;
  };
  const takeValue = (depth: number): void => {
    if (takeString() || token(/true|false|null/y)) return;
    const number = token(NUMBER);
    if (isTooLarge(number)) refuse('this number beyond 2^53 would lose digits; put it in quotes', at - number.length);
    if (number) return;
    const isObject = (token(/[[{]/y) || refuse('expected a value; a string needs double quotes')) === '{';
    if (depth >= MAX_DEPTH) refuse(`it is nested more than ${MAX_DEPTH} levels deep`);
    const end = isObject ? /}/y : /]/y;
    if (token(end)) return;
    do {
      if (isObject && !takeString()) refuse('expected a key in double quotes');
      if (isObject && !token(/:/y)) refuse('expected ":"');
      takeValue(depth + 1);
    } while (token(/,/y));
    if (!token(end)) refuse(`expected "," or "${end.source}"`);
  };
  takeValue(0);
  take(SPACE);
  if (at < text.length) refuse('expected the end after one value');
  return JSON.parse(text);
}

/**
 * Whether a number overflows a double, or is an integer that `JSON.stringify` would write with other digits. A number with
 * an exponent, such as 6.02e23, does not count as an integer, because it is not meant to be exact.
 */
function isTooLarge(number: string): boolean {
  const digits = /^-?(\d+)(?:\.0+)?$/.exec(number)?.[1] ?? '0';
  return !Number.isFinite(Number(number)) || JSON.stringify(Number(digits)) !== digits;
}

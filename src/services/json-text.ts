/**
 * Reads the JSON that a person, a script or a model has written, as the data of a post. The text is checked first, because
 * `JSON.parse` rounds large integers silently, and its errors often have no position.
 */
import { createRequire } from 'node:module';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import { MAX_DEPTH } from '../domain/wire/message.ts';

export type TextOrData = { readonly text: string } | { readonly text?: never; readonly data: unknown };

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
  // Loaded only here, so that a post without data does not wait for it.
  const { visit, printParseErrorCode }: typeof import('jsonc-parser') = createRequire(import.meta.url)('jsonc-parser');
  const refuse = (what: string, offset: number): never => {
    const lines = text.slice(0, offset).split(/\r\n?|\n/);
    throw new SyntaxError(`line ${lines.length}, column ${[...(lines.at(-1) ?? '')].length + 1}: ${what}`);
  };
  let depth = 0;
  const enter = (offset: number): void => {
    if (++depth > MAX_DEPTH) refuse(`it is nested more than ${MAX_DEPTH} levels deep`, offset);
  };
  const leave = (): void => void depth--;
  const onLiteralValue = (value: unknown, offset: number, length: number): void => {
    if (typeof value === 'number' && isTooLarge(text.slice(offset, offset + length)))
      refuse('this number beyond 2^53 would lose digits; put it in quotes', offset);
  };
  const onError = (code: number, offset: number): never => refuse(inWords(printParseErrorCode(code)), offset);
  const nesting = { onObjectBegin: enter, onArrayBegin: enter, onObjectEnd: leave, onArrayEnd: leave };
  visit(text, { ...nesting, onLiteralValue, onError }, { disallowComments: true });
  return JSON.parse(text);
}

/** Turns the name of a parser's error, such as `ColonExpected`, into words. */
const inWords = (name: string): string =>
  name === 'InvalidSymbol'
    ? 'invalid symbol; keys and strings need double quotes'
    : name.replace(/\B[A-Z]/g, ' $&').toLowerCase();

/**
 * Whether a number overflows a double, or is an integer that `JSON.stringify` would write with other digits. A number with
 * an exponent, such as 6.02e23, does not count as an integer, because it is not meant to be exact.
 */
function isTooLarge(number: string): boolean {
  const digits = /^-?(\d+)(?:\.0+)?$/.exec(number)?.[1] ?? '0';
  return !Number.isFinite(Number(number)) || JSON.stringify(Number(digits)) !== digits;
}

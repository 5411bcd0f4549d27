/**
 * Structure of the error catalogue. An error is data: a code, the kind of failure, a template whose `{placeholders}`
 * are the facts it needs, and what to do next. Exit codes are derived from it.
 */

import { excerpt, isTooLongToQuote } from '../excerpt.ts';

/** `retry`: the same call may succeed later. `refuse`: the input or the state forbids it. `fatal`: this process ends. */
export type ErrorKind = 'retry' | 'refuse' | 'fatal';

export interface ErrorEntry {
  readonly kind: ErrorKind;
  /** One line that says what happened and names the input in `{placeholders}`. */
  readonly template: string;
  /** What was left unchanged, and what to do next. */
  readonly help: string;
  /**
   * Exit code of a command that fails with it. Default 1; 64 for wrong usage, 2 for a refused repair, 65 for a reply in a
   * loop, 69 for a question that will get no reply, 124 for a wait in vain.
   */
  readonly exit?: 1 | 2 | 64 | 65 | 69 | 124;
}

/** The names in braces in a template, as a union of string literals. */
export type Placeholders<T extends string> = T extends `${string}{${infer Name}}${infer Rest}`
  ? Name | Placeholders<Rest>
  : never;

/** Preserves the literal types of the templates, so that a missing fact is a type error where the error is thrown. */
export const defineErrors = <const T extends Record<string, ErrorEntry>>(entries: T): T => entries;

/**
 * Fills a template, and cuts a huge fact. An unknown placeholder stays visible, so that the mistake is noticed.
 * @param hide Hides the secrets in a fact before it is cut.
 */
export function fill(
  template: string,
  facts: Readonly<Record<string, unknown>>,
  hide = (text: string) => text,
): string {
  return template.replace(/\{(\w+)\}/g, (whole, name: string) =>
    name in facts ? excerpt(hide(String(facts[name]))) : whole,
  );
}

/** Leaves out each sentence with a huge fact. Advice is pasted into a shell, where a cut fact would mean something else. */
export function fillAdvice(template: string, facts: Readonly<Record<string, unknown>>): string {
  const isWhole = (sentence: string): boolean =>
    Object.entries(facts).every(([name, fact]) => !sentence.includes(`{${name}}`) || !isTooLongToQuote(String(fact)));
  return fill(
    template
      .split(/(?<=\.) /)
      .filter(isWhole)
      .join(' '),
    facts,
  );
}

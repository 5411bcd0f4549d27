/** Warns of options and fields that a call ignores. */
import { terminalLine } from '../domain/terminal-text.ts';
import { guardedJournal } from '../services/log/guarded-journal.ts';
import { rateBound } from '../services/log/rate-bound.ts';
import type { Journal } from '../services/ports.ts';

/** How many distinct warnings are remembered, so that they are not logged twice. */
const REMEMBERED = 1_000;
/** How many names a warning lists. */
export const NAMES_SHOWN = 8;
const NAME_CHARS = 40;

const ofJournals = new WeakMap<object, Ignored>();

/** Clients with the same journal share one `Ignored`, so a program that creates a client for each request is warned only once. */
export function ignoredFor(journal: Journal): Ignored {
  // A program may pass anything as its journal, and only an object can be a key.
  const key: object = Object(journal);
  const ignored = ofJournals.getOrInsertComputed(key, () => new Ignored(guardedJournal(journal)));
  return ignored;
}

export class Ignored {
  readonly #journal: Journal;
  readonly #told = new Set<string>();

  constructor(journal: Journal) {
    this.#journal = rateBound(journal, (facts) => journal.tell('client.lines-omitted', facts));
  }

  /** Logs the warning "`call` ignores `what`", once. Do not put values from the program into `what`, except for names, ids and times. */
  tell(call: string, what: string): void {
    const key = `${call} ${what}`;
    if (this.#told.has(key)) return;
    if (this.#told.size >= REMEMBERED) this.#told.clear();
    this.#told.add(key);
    this.#journal.tell('client.ignored', { call, what });
  }

  /** Warns of each field of the request `given` that is not listed in `used`. */
  fields(call: string, given: unknown, used: readonly string[]): void {
    const names = unusedIn(given, used);
    if (names.length === 0) return;
    const hint = names.includes('signal') ? '; a signal goes into the options, which are the last argument' : '';
    this.tell(call, `${listOf('field', names)}${hint}`);
  }

  /** Warns of the options that are not in `used`. An instance of a class is not checked, since it may have fields of its own. */
  options(call: string, given: unknown, used: readonly string[]): void {
    if (given == null) return;
    if (typeof given !== 'object') this.tell(call, `a ${typeof given} in place of its options`);
    else if (given instanceof AbortSignal) this.tell(call, 'a signal in place of its options; pass { signal }');
    else if (isPlain(given)) {
      const names = unusedIn(given, used);
      if (names.length > 0) this.tell(call, `${listOf('option', names)}; here it takes ${used.join(', ')}`);
    }
  }
}

/**
 * Whether this is a plain object rather than an instance of a class. This also works for objects from another JavaScript realm,
 * such as Jest's sandbox.
 */
function isPlain(given: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(given);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function unusedIn(given: unknown, used: readonly string[]): string[] {
  if (typeof given !== 'object' || given === null) return [];
  // Count a getter as a value without calling it. It might throw, and looking for ignored options must never fail the call.
  const hasValue = (name: string): boolean => {
    const field = Object.getOwnPropertyDescriptor(given, name);
    return field?.get !== undefined || field?.value != null;
  };
  return Object.keys(given).filter((name) => !used.includes(name) && hasValue(name));
}

function listOf(kind: string, names: readonly string[]): string {
  const shown = names.slice(0, NAMES_SHOWN).map((name) => terminalLine(JSON.stringify(name.slice(0, NAME_CHARS))));
  const more = names.length > shown.length ? ` and ${names.length - shown.length} more` : '';
  return `the ${kind}${names.length > 1 ? 's' : ''} ${shown.join(', ')}${more}`;
}

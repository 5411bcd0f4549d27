/** Finds literal text in the parts of a post, in any letter case and script, and as a person types what is printed. */
import { terminalText } from '../terminal-text.ts';

const NOT_ASCII = /[^\0-\x7f]/;
/** Normalizing sorts each run of marks, in quadratic time. Unicode's stream-safe format ends a run after 30 with a joiner. */
const LONG_RUN = /[\p{M}\uff9e\uff9f]{30}/gu;
const JSON_SIGN = /["[\]{},:\\]/;
/** Typographic signs, and the key with which people type each. */
const KEYS: readonly (readonly [RegExp, string])[] = [
  [/[´ʼ‘-‛]/g, "'"],
  [/[“-‟]/g, '"'],
  [/[\u2010-\u2015\u2212]/g, '-'],
];
const INVISIBLE = /\p{Default_Ignorable_Code_Point}/gu;
/** A text without any of these is printed as it is stored. */
const UNPRINTED = /[^\P{Cc}\t\n]|[\u2028\u2029\p{Default_Ignorable_Code_Point}]/u;

/**
 * The form in which texts are compared. Lower and then upper case joins ß, ẞ and SS, both sigmas, and i and ı, and the dot
 * of İ is dropped. Full-width letters and special spaces become plain ones. Accents count, however they are encoded.
 */
function folded(text: string): string {
  if (!NOT_ASCII.test(text)) return text.toUpperCase();
  const typed = KEYS.reduce((result, [signs, key]) => result.replace(signs, key), text);
  const decomposed = typed.replace(LONG_RUN, '$&\u034f').normalize('NFKD');
  return decomposed.toLowerCase().toUpperCase().replaceAll('I\u0307', 'I').normalize('NFC');
}

const visible = (text: string): string => terminalText(text).replace(INVISIBLE, '');

/** The keys and values in a value of JSON, without their escapes. */
function* textsIn(data: unknown): Generator<string> {
  const values = [data];
  // The loop also visits the values that it adds.
  for (const value of values) {
    if (typeof value !== 'object' || value === null) yield String(value);
    else {
      if (!Array.isArray(value)) yield* Object.keys(value);
      for (const inner of Object.values(value)) values.push(inner);
    }
  }
}

/** Empty if it is nested too deeply to be part of a valid post. */
function jsonOf(data: unknown): string {
  try {
    return JSON.stringify(data) ?? '';
  } catch {
    return '';
  }
}

type Part = { kind?: unknown; text?: unknown; name?: unknown; data?: unknown } | null;

/** The text of a text part, or what is printed for an artifact. */
function wordsOf(part: Part): string[] {
  if (part?.kind === 'artifact' && typeof part.name === 'string') return [`[${part.name}]`];
  return part?.kind === 'text' && typeof part.text === 'string' ? [part.text] : [];
}

/**
 * Returns a test for the parts of a post, which need not be valid. A data part is searched in its keys and values, and as
 * the JSON that is shown for it, so that `"env":"prod"` is found too.
 */
export function searchFor(text: string): (parts: unknown) => boolean {
  const [wanted, wantedVisible] = [folded(text), folded(visible(text))];
  const mayBeJson = JSON_SIGN.test(wanted);
  const has = (each: string): boolean => {
    if (folded(each).includes(wanted)) return true;
    // An unpaired surrogate is printed as U+FFFD.
    if (!each.isWellFormed() && has(each.toWellFormed())) return true;
    const differs = wantedVisible !== wanted || UNPRINTED.test(each);
    return differs && wantedVisible !== '' && folded(visible(each)).includes(wantedVisible);
  };
  const isInData = (part: Part): boolean => {
    if (part?.kind !== 'data') return false;
    for (const each of textsIn(part.data)) if (has(each)) return true;
    return mayBeJson && has(jsonOf(part.data));
  };
  return (parts) => Array.isArray(parts) && (has(parts.flatMap(wordsOf).join(' ')) || parts.some(isInData));
}

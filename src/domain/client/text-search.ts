/** Finds literal text in the parts of a post, in any letter case and script. */

const NOT_ASCII = /[^\0-\x7f]/;
/** Normalizing sorts each run of marks, in quadratic time. Unicode's stream-safe format ends a run after 30 with a joiner. */
const LONG_RUN = /\p{M}{30}/gu;
const JSON_SIGN = /["[\]{},:]/;

/**
 * The form in which texts are compared. Lower and then upper case joins ß, ẞ and SS, both sigmas, and i and ı, and the dot
 * of İ is dropped. Accents count, however they are encoded.
 */
function folded(text: string): string {
  if (!NOT_ASCII.test(text)) return text.toUpperCase();
  const decomposed = text.replace(LONG_RUN, '$&\u034f').normalize('NFD');
  return decomposed.toLowerCase().toUpperCase().replaceAll('I\u0307', 'I').normalize('NFC');
}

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

/**
 * Returns a test for the parts of a post, which need not be valid. A data part is searched in its keys and values, and as
 * the JSON that is shown for it, so that `"env":"prod"` is found too.
 */
export function searchFor(text: string): (parts: unknown) => boolean {
  const [wanted, mayBeJson] = [folded(text), JSON_SIGN.test(text)];
  const has = (each: string): boolean => folded(each).includes(wanted);
  const isIn = (part: { kind?: unknown; text?: unknown; data?: unknown } | null): boolean => {
    if (part?.kind === 'text') return typeof part.text === 'string' && has(part.text);
    if (part?.kind !== 'data') return false;
    for (const each of textsIn(part.data)) if (has(each)) return true;
    return mayBeJson && has(jsonOf(part.data));
  };
  return (parts) => Array.isArray(parts) && parts.some(isIn);
}

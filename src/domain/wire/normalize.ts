/** Rewrites what other languages send by default into the one form of a post that every reader knows. */

const OPTIONAL = ['mentions', 'replyTo', 'contextId'];
const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d)?)(?:[.,](\d+))?(Z|[+-]\d\d(?::?\d\d)?)?$/i;

/** Milliseconds since 1970; NaN unless the text is a time in ISO 8601. Without a zone it is UTC, on every machine. */
function isoTime(text: string): number {
  const [, date, time, fraction = '', zone = 'Z'] = ISO_TIME.exec(text) ?? [];
  // Date.parse takes 30 February for 2 March.
  if (date === undefined || new Date(date).toJSON()?.startsWith(date) !== true) return Number.NaN;
  const offset = zone.length === 1 ? 'Z' : `${zone.slice(0, 3)}:${zone.length === 3 ? '00' : zone.slice(-2)}`;
  return Date.parse(`${date}T${time}${offset}`) + Number(fraction.padEnd(3, '0').slice(0, 3));
}

/** The members of a valid JSON object, as they are written. */
function* membersOf(text: string): Generator<{ name: string; source: string }> {
  let [depth, start, name] = [0, 0, undefined as string | undefined];
  for (let at = 0; at < text.length; at++) {
    const sign = text[at];
    if (sign === '"') {
      const from = at++;
      while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
      name ??= JSON.parse(text.slice(from, at + 1)) as string;
    } else if (depth === 1 && (sign === ',' || sign === '}')) {
      if (name !== undefined) yield { name, source: text.slice(start, at) };
      [start, name] = [at + 1, undefined];
    } else if (sign === '{' || sign === '[') {
      if (depth++ === 0) start = at + 1;
    } else if (sign === '}' || sign === ']') depth--;
  }
}

/**
 * The post without optional fields that are null, and with `ts` as a number; undefined if there is nothing to change. All
 * other fields keep their bytes, so a number with more digits than JavaScript has stays exact.
 * @param body The parsed `data`.
 */
export function normalized(data: Uint8Array, body: unknown): Uint8Array | undefined {
  const fields: Record<string, unknown> = Object(body);
  const dropped = OPTIONAL.filter((name) => fields[name] === null);
  const ts = typeof fields.ts === 'string' ? isoTime(fields.ts) : Number.NaN;
  if (dropped.length === 0 && Number.isNaN(ts)) return undefined;
  const members = [...membersOf(new TextDecoder().decode(data))]
    .filter(({ name }) => !dropped.includes(name))
    .map(({ name, source }) => (name === 'ts' && !Number.isNaN(ts) ? `"ts":${ts}` : source));
  return new TextEncoder().encode(`{${members.join(',')}}`);
}

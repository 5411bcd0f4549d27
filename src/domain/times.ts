/** Durations and times as people write them. */

const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(ms|msecs?|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];
/** Three decimals after a whole number could be a thousands separator. */
const AMOUNT = /(0\.\d+|\d+(?:\.\d{1,2})?) ?([a-z]+) ?/g;

/** Milliseconds of `5m`, `1.5 hours` or `1h30m`; NaN for anything else. */
export function readDuration(text: string): number {
  if (text === '' || text.replace(AMOUNT, '') !== '') return Number.NaN;
  const msOf = (unit = ''): number => UNITS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN;
  return Math.round([...text.matchAll(AMOUNT)].reduce((sum, [, amount, unit]) => sum + Number(amount) * msOf(unit), 0));
}

/** `40 s`, `3 min`. */
export function ageText(ms: number): string {
  const units = { d: 86_400_000, h: 3_600_000, min: 60_000 };
  const [unit, size] = Object.entries(units).find(([, each]) => ms >= 2 * each) ?? ['s', 1_000];
  return `${Math.floor(ms / size)} ${unit}`;
}

/** An exact duration in words, such as `6 minutes` or `36 hours`, so that nobody takes an `m` for months. */
export function durationWords(ms: number): string {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000 };
  const [unit, size] = Object.entries(units).find(([, each]) => ms % each === 0) ?? ['second', 1_000];
  return `${ms / size} ${unit}${ms === size ? '' : 's'}`;
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const MONTH = `(?<month>${MONTHS.join('|')})[a-z]*`;
/** The forms in which day and month cannot be mistaken for each other. */
const DATES = [
  /^(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)/,
  new RegExp(`\\b(?<day>\\d\\d?)[ -]${MONTH},?[ -](?<year>\\d{4})`, 'i'),
  new RegExp(`\\b${MONTH} +(?<day>\\d\\d?),? (.*? )??(?<year>\\d{4})`, 'i'),
];
const ZONE = /([\d ]Z|UTC|GMT|:\d\d.*[+-]([01]\d|2[0-3])(:?[0-5]\d)?)( \d{4})?$/i;
/** A smaller number of milliseconds lies before 2001, so it is rather seconds, a year or a date. */
const LEAST_MS = 1e12;

/** Milliseconds since 1970 of a time with its zone, or why the text is doubtful. */
export function readTime(text: string): { at: number } | { why: string } {
  if (/^\d+$/.test(text)) {
    const at = Number(text);
    if (at === 0 || at >= LEAST_MS) return { at };
    const year = new Date(at).getUTCFullYear();
    return {
      why: `in milliseconds it lies in ${year}; if it is in seconds, write ${at}000 or ${new Date(at * 1_000).toISOString()}`,
    };
  }
  const date = DATES.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  if (date === undefined) return { why: 'it has no date in the order year-month-day' };
  const month = MONTHS.indexOf(String(date.month).toLowerCase()) + 1 || Number(date.month);
  if (month < 1 || month > 12) return { why: `there is no month ${month}` };
  const days = new Date(Date.UTC(Number(date.year), month, 0)).getUTCDate();
  if (Number(date.day) < 1 || Number(date.day) > days) return { why: `that month has ${days} days` };
  if (!ZONE.test(text)) return { why: 'it needs a time zone: Z, UTC or an offset such as +01:00' };
  const at = Date.parse(text.replace(/(?<=\d)T(?=\d)/i, ' '));
  // Date.parse takes a second of 61 for something else.
  return Number.isNaN(at) || /:[6-9]\d/.test(text) ? { why: 'its time of day is not valid' } : { at };
}

const WITHOUT_ZONE = /^(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:[T ]+(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?))?$/i;

/** The date in this machine's zone, such as `2026-12-30`. */
function localDate(now: number, daysAgo: number): string {
  const today = new Date(now);
  return new Date(Date.UTC(today.getFullYear(), today.getMonth(), today.getDate() - daysAgo))
    .toISOString()
    .slice(0, 10);
}

/** Whether the writer of a time such as `5M` may have meant months. `readPastTime` reads minutes. */
export const mayMeanMonths = (typed: string): boolean => /^\s*[\d.]+ ?M(?![a-zA-Z])/.test(typed);

/** As `readTime`, but it also takes `now`, how long ago it was, such as `12h`, and a day or time in this machine's zone. */
export function readPastTime(typed: string, now: number): { at: number } | { why: string } {
  const text = typed.trim();
  if (text.toLowerCase() === 'now') return { at: now };
  const ago = readDuration(text.toLowerCase().replace(/ +ago$/, ''));
  if (!Number.isNaN(ago)) return { at: now - ago };
  if (/^[1-9]\d{0,7}$/.test(text)) return { why: 'it needs a unit, such as 12h, or the dashes of a date' };
  const dated = text
    .replace(/^(?=\d\d?:)/, 'today ')
    .replace(/^(today|yesterday)\b/i, (day) => localDate(now, day.toLowerCase() === 'today' ? 0 : 1));
  const [, year, month = '', day = '', hour = '0', rest = ':00'] = WITHOUT_ZONE.exec(dated) ?? [];
  if (year === undefined) return readTime(text);
  const local = `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}T${hour.padStart(2, '0')}${rest}`;
  const asUtc = readTime(`${local}Z`);
  return 'why' in asUtc ? asUtc : { at: Date.parse(local) };
}

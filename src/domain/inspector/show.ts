/**
 * Makes the copy of a context or event that may be shown. It contains only listed fields and says how many were left
 * out. Long lists are cut and say how long they were.
 */
import { KEY_FORMS } from '../errors/key-forms.ts';
import { type Shown, shownFields, verdictFields } from './fields.ts';

export type ShownValue = null | boolean | number | string | ShownValue[] | { [field: string]: ShownValue };
export interface ShownObject {
  [field: string]: ShownValue;
}
export type ShownEvent = ShownObject & { type: string };

export interface ShowBounds {
  /** Most items of a list or map. */
  readonly items: number;
  /** Most characters of a text. */
  readonly text: number;
  /** Whether the copy says how much was left out. */
  readonly marks: boolean;
}

/** For people. */
export const brief: ShowBounds = { items: 24, text: 240, marks: true };
/** For a recording. A machine is replayed from it, so it must contain nothing but fields. */
export const whole: ShowBounds = { items: 100_000, text: 2_000, marks: false };

/** Field that says how many fields or items were left out. */
export const HIDDEN = '…hidden';
const MORE = '…more';
const REDACTED = '•••';
const MAX_DEPTH = 6;
const LONGEST_NAME = 256;

/** Characters of an identifier: subjects, keys, members, codes, delays, state names. */
const NAME = /^[\w.:/>*@=+#()\- $]*$/;
/** An actor's id may have a hosted agent's name: letters of any script with their marks and joiners, spaces and apostrophes. */
const IN_AGENT_NAMES = /[\p{L}\p{M}\p{N}\p{Join_Control}\p{Zs}'’·・]/gu;
/** Patterns of secrets: the keys and tokens of plane3, and what other programs' secrets look like. */
const SECRETS = [
  ...KEY_FORMS,
  /\b(?:bearer|basic)\s+\S+/gi,
  /\b(?:token|secret|password|passwd|pwd|seed|jwt|key)\s*[=:]\s*\S+/gi,
  /\/\/[^/\s@]*@/g,
  /\?[\w%.~-]+=\S+/g,
  /[A-Za-z0-9+/_-]{72,}={0,2}/g,
];

/** Removes anything that looks like a secret, and all quotations: an error may quote what it could not read. */
export function shownText(text: string, most = brief.text): string {
  const plain = SECRETS.reduce((left, secret) => left.replace(secret, REDACTED), text.slice(0, 4 * most)).replace(
    /"[^"]*"?|`[^`]*`?|(?<![\w])'[^']*'?/g,
    `"${REDACTED}"`,
  );
  return plain.length > most ? `${plain.slice(0, most)}…` : plain;
}

/** Returns an identifier unchanged and masks anything else. */
export const shownName = (name: string): string => (NAME.test(name) ? unlessSecret(name) : REDACTED);

/** As `shownName`, for the id of an actor. */
export const shownId = (id: string): string =>
  NAME.test(id.replace(IN_AGENT_NAMES, '')) ? unlessSecret(id) : REDACTED;

const unlessSecret = (name: string): string =>
  name.length > LONGEST_NAME || SECRETS.some((secret) => name.search(secret) !== -1) ? REDACTED : name;

export function shownObject(value: object, bounds: ShowBounds = brief): ShownObject {
  return copyFields(value, bounds, 0);
}

/** Copies an event. Its type is always treated as an identifier. */
export function shownEvent(event: { readonly type: string }, bounds: ShowBounds = brief): ShownEvent {
  return { ...copyFields(event, bounds, 0), type: typeof event.type === 'string' ? shownName(event.type) : REDACTED };
}

function copyFields(value: object, bounds: ShowBounds, depth: number, listed = shownFields): ShownObject {
  const copy: ShownObject = {};
  let hidden = 0;
  for (const [field, inner] of Object.entries(value)) {
    if (inner === undefined) continue;
    const kind = Object.hasOwn(listed, field) ? listed[field] : undefined;
    const shown = kind === undefined || kind === 'hidden' ? undefined : copyAs(kind, inner, bounds, depth + 1);
    if (shown === undefined) hidden += 1;
    else copy[field] = shown;
  }
  if (hidden > 0 && bounds.marks) copy[HIDDEN] = hidden;
  return copy;
}

type Kind = Exclude<Shown, 'hidden'>;

/** Undefined if values of this type are not shown. */
function copyAs(kind: Kind, value: unknown, bounds: ShowBounds, depth: number): ShownValue | undefined {
  if ((kind === 'fields' || kind === 'verdict') && (typeof value !== 'object' || value === null)) return undefined;
  switch (typeof value) {
    case 'number':
      return Number.isFinite(value) ? value : null;
    case 'boolean':
      return value;
    case 'string':
      return kind === 'text' ? shownText(value, bounds.text) : shownName(value);
    case 'object':
      break;
    default:
      return undefined;
  }
  if (value === null) return null;
  if (depth > MAX_DEPTH) return undefined;
  // The message and stack of an error are not enumerable fields.
  if (value instanceof Error) return kind === 'text' ? shownText(value.message, bounds.text) : shownName(value.name);
  if (Array.isArray(value)) return copyList(kind, value, bounds, depth);
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) return undefined;
  if (kind === 'map') return copyMap(value, bounds, depth);
  return copyFields(value, bounds, depth, kind === 'verdict' ? verdictFields : shownFields);
}

function copyList(kind: Kind, list: readonly unknown[], bounds: ShowBounds, depth: number): ShownValue[] {
  const copy: ShownValue[] = list
    .slice(0, bounds.items)
    .map((item) => copyAs(kind, item, bounds, depth + 1) ?? REDACTED);
  if (list.length > bounds.items && bounds.marks) copy.push(`${MORE} ${list.length - bounds.items}`);
  return copy;
}

function copyMap(map: object, bounds: ShowBounds, depth: number): ShownObject {
  const copy: ShownObject = {};
  let items = 0;
  let more = 0;
  for (const [name, value] of Object.entries(map)) {
    if (items >= bounds.items) {
      more += 1;
      continue;
    }
    items += 1;
    const shown = copyAs('name', value, bounds, depth + 1);
    if (shown !== undefined) copy[shownName(name)] = shown;
  }
  if (more > 0 && bounds.marks) copy[MORE] = more;
  return copy;
}

/** Turns a program's values into the JSON of a post. What `JSON.stringify` would silently change is refused. */
import { MAX_DEPTH } from '../wire/message.ts';

/**
 * A copy with `toJSON` applied, as of a Date, and without properties that are undefined.
 * @param name What the value is called in the reason for a refusal.
 */
export function plainJson(root: unknown, name: string, refuse: (reason: string) => never): unknown {
  const copy = (given: unknown, path: string, depth: number): unknown => {
    if (depth > MAX_DEPTH) refuse(`${name} is nested more than ${MAX_DEPTH} levels deep, or contains itself`);
    if (given instanceof Date && Number.isNaN(given.getTime())) refuse(`${path} is an invalid Date`);
    const { toJSON } = Object(given);
    const value: unknown = typeof toJSON === 'function' ? toJSON.call(given) : given;
    if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
      return value;
    if (Array.isArray(value)) return Array.from(value, (item, at) => copy(item, `${path}.${at}`, depth + 1));
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
    if (type !== 'Object') refuse(`${path} cannot be written as JSON (${type === 'Number' ? value : type})`);
    const entries = Object.entries(value as object).filter(([, item]) => item !== undefined);
    return Object.fromEntries(entries.map(([key, item]) => [key, copy(item, `${path}.${key}`, depth + 1)]));
  };
  return copy(root, name, 0);
}

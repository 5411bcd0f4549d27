/**
 * MCP cannot carry an unpaired surrogate. In an id, it is spelled as U+FFFD and four hex digits, such as `job �d83c`. No two
 * ids have the same spelling, so the server remembers nothing: arguments are turned back before a tool sees them.
 */
const ID_FIELDS = ['id', 'reply_to', 'context_id'];
/** An unpaired surrogate, or a real U+FFFD that would be read as the start of a spelling. */
const UNSENDABLE = /\p{Surrogate}|\ufffd(?=d[89a-f][\da-f]{2}|fffd)/gu;
const SPELLING = /\ufffd(d[89a-f][\da-f]{2}|fffd)/g;

export const spelledId = (id: string): string =>
  id.replace(UNSENDABLE, (unit) => `\ufffd${unit.charCodeAt(0).toString(16)}`);

export const exactId = (spelled: string): string =>
  spelled.replace(SPELLING, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

const forIds = (change: (id: string) => string) => (field: string, value: unknown) =>
  ID_FIELDS.includes(field) && typeof value === 'string' ? change(value) : value;

/** A replacer for `JSON.stringify`. */
export const withSpelledId = forIds(spelledId);
export const withExactId = forIds(exactId);

/** For the message of an error, from which a model may copy the id. */
export const quotedId = (id: string): string => JSON.stringify(spelledId(id));

/** Makes the text of users safe to print. */

/**
 * Control sequences (colours, moves) and commands (titles, links). Neither reaches past the next escape character, so
 * the time stays linear; Node's `stripVTControlCharacters` takes quadratic time for commands that never end.
 */
// biome-ignore lint/suspicious/noControlCharactersInRegex: it matches terminal sequences
export const SEQUENCES = /(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b\x9c]*(?:\x07|\x1b\\|\x9c)/g;
/** Other control characters, and the embeddings, overrides and isolates that reorder the text after them. */
const CONTROLS = /(?![\t\n])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

/** Removes escape sequences, and replaces characters that a terminal would act on. */
export const terminalText = (text: string): string =>
  text
    .replace(SEQUENCES, '')
    .replace(/\r\n?|[\u2028\u2029]/g, '\n')
    .replace(CONTROLS, '�');

/** As `terminalText`, on one line. */
export const terminalLine = (text: string): string => terminalText(text).replaceAll('\n', ' ');

export const jsonEscape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Makes JSON safe for a terminal by escaping. `terminalText` would change its value, and may remove quotes and commas. */
export const terminalJson = (json: string): string =>
  json.replace(CONTROLS, jsonEscape).replace(/[\u2028\u2029]/g, jsonEscape);

/** The text as one word of a POSIX shell. */
export const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

const ID_CHARS = 200;

/** A post's id on one line, as `id review-17`. Senders choose it, so any but a plain word is quoted and cut. */
export function idText(id: string): string {
  const shown = id.length > ID_CHARS ? `${id.slice(0, ID_CHARS)}…` : id;
  return `id ${/^[\w.:@-]+$/.test(shown) ? shown : terminalText(JSON.stringify(shown)).replaceAll('\n', ' ')}`;
}

/** As one word of a command that is printed for the user to run. */
export const word = (text: string): string => (/^[\w.:@/=-]+$/.test(text) ? text : quoted(terminalText(text)));

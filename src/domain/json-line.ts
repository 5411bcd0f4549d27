/** JSON lines that every common parser accepts. A post is confirmed once it is printed, so a refused line would be lost. */
import { strictJson } from './provider/json.ts';
import { jsonEscape } from './terminal-text.ts';

/** JSON allows these in a string, but Python's `splitlines()` or Node.js's `readline` ends a line at them. */
const LINE_BREAKS = /[\u0085\u2028\u2029]/g;
/** An escaped backslash, or the escape that `JSON.stringify` writes for an unpaired high surrogate. */
const ESCAPES = /\\(?:\\|ud[89ab][0-9a-f]{2})/g;

const lineOf = (json: string): string => `${json.replace(LINE_BREAKS, jsonEscape)}\n`;

/** For `--json`. jq refuses an unpaired high surrogate. A low one stays, because Python uses those in file names. */
export const jsonLine = (value: object): string =>
  lineOf(JSON.stringify(value).replace(ESCAPES, (found) => (found === '\\\\' ? found : '\ufffd')));

/** For MCP, whose clients may drop a message that has an unpaired surrogate of either kind. */
export const strictJsonLine = (value: object): string => lineOf(strictJson(value));

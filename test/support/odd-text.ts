/** Strings that readers of JSON lines have trouble with. */
import * as fc from 'fast-check';

/** A text that ends in an unpaired surrogate. */
export const HALF = 'build passed 🎉'.slice(0, 14);
/** `HALF` as MCP and `--json` show it. */
export const SHOWN = 'build passed \ufffd';

const PIECES = [...'\n\r\v\f\x1c\x85\u2028\u2029\0"\\🎉', '\ud83c', '\udbff', '\udc00', '\udce9', 'ud83c', '\\ud83c'];
const codeUnit = fc.nat(0xffff).map((unit) => String.fromCharCode(unit));

export const oddText = fc.string({ unit: fc.oneof(fc.constantFrom(...PIECES), codeUnit), minLength: 1 });

/** The text as `--json` carries it. With the flag `u`, a surrogate matches only if it is unpaired. */
export const withoutHighHalves = (text: string): string => text.replace(/[\ud800-\udbff]/gu, '\ufffd');

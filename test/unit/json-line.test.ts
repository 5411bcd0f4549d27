import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { jsonLine, strictJsonLine } from '../../src/domain/json-line.ts';
import { oddText, withoutHighHalves } from '../support/odd-text.ts';

/** Python's `splitlines()` ends a line at each of these, and Node.js's `readline` at some of them. */
const LINE_ENDS = [...'\n\r\v\f\x1c\x1d\x1e\x85\u2028\u2029'];

it.each([
  ['--json', jsonLine, withoutHighHalves],
  ['MCP', strictJsonLine, (text) => text.toWellFormed()],
])('a record of %s is one line that parses, and only its unpaired surrogates change', async (_, lineOf, mended) => {
  await fc.assert(
    fc.property(oddText, oddText, (key, text) => {
      const line = Buffer.from(lineOf({ parts: [{ [key]: text }] })).toString();
      expect([...line].filter((character) => LINE_ENDS.includes(character))).toEqual(['\n']);
      expect(line.at(-1)).toBe('\n');
      expect(JSON.parse(line)).toEqual({ parts: [{ [mended(key)]: mended(text) }] });
    }),
    { numRuns: 1_000 },
  );
});

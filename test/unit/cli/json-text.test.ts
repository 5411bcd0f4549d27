/** JSON that is given as text. */
import { expect, it } from 'vitest';
import { parseJson } from '../../../src/services/json-text.ts';

it.each([
  ['', 'line 1, column 1: value expected'],
  ['{count:2}', 'line 1, column 2: invalid symbol; keys and strings need double quotes'],
  ['{\r\n  "😀": NaN\r\n}', 'line 2, column 8: invalid symbol'],
  ['{"a" 1}', 'column 6: colon expected'],
  ['[1', 'column 3: close bracket expected'],
  ['["C:\\Users"]', 'column 2: invalid escape character'],
  ['{}\n{}', 'line 2, column 1: end of file expected'],
  ['1 // one', 'column 3: invalid comment token'],
  ['[-9007199254740993]', 'column 2: this number beyond 2^53'],
  ['9007199254740993.0', 'put it in quotes'],
  // A double holds 2^60 exactly, but is written as 1152921504606847000.
  ['1152921504606846976', 'put it in quotes'],
  ['1e999', 'put it in quotes'],
])('%j is refused with %s', (text, reason) => {
  expect(() => parseJson(text)).toThrow(reason);
});

it('digits in a string or a fraction are no large integer', () => {
  const text = '["\\"9007199254740993", 0.30000000000000004, -9007199254740992, 6.02e23]';
  expect(parseJson(text)).toEqual(JSON.parse(text));
});

it('reads the numbers of every size that JSON.stringify writes', () => {
  for (let exponent = -320; exponent < 308; exponent++) {
    const numbers = [1, 2.5, -Math.PI].map((factor) => factor * 10 ** exponent);
    expect(parseJson(JSON.stringify(numbers))).toEqual(numbers);
  }
});

it('neither a long string nor deep nesting overflows the stack', () => {
  expect(parseJson(JSON.stringify('a\n'.repeat(300_000)))).toHaveLength(600_000);
  expect(() => parseJson('['.repeat(500_000))).toThrow('nested more than 1000 levels');
});

it('agrees with JSON.parse after any change of one character, and names a position', () => {
  const sample = '{"a":[-0.5,1e+2,true,null,{}], "\\u00e9\\n":[]}';
  const characters = ['', '\u2028', '\ud800', ...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code))];
  for (let at = 0; at <= sample.length; at++) {
    for (const character of characters) {
      const text = sample.slice(0, at) + character + sample.slice(at + 1);
      let value: unknown;
      try {
        value = JSON.parse(text);
      } catch {
        expect(() => parseJson(text), text).toThrow(/^line \d, column \d+: /);
        continue;
      }
      expect(parseJson(text), text).toEqual(value);
    }
  }
});

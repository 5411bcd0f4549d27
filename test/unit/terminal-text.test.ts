import { expect, it } from 'vitest';
import { terminalText } from '../../src/domain/terminal-text.ts';

it.each([
  ['removes colour codes', '\x1b[1;31mred\x1b[0m', 'red'],
  [
    'removes a hyperlink’s escape codes and keeps its text',
    '\x1b]8;;https://example.com\x1b\\here\x1b]8;;\x07',
    'here',
  ],
  ['replaces the ESC of an unterminated escape sequence', '\x1b]0;title', '�]0;title'],
  ['replaces the ESC of a terminal reset', 'a\x1bcb', 'a�cb'],
  ['replaces bidi overrides and isolates', 'a\u202egpj.exe\u202c \u2067b\u2069', 'a�gpj.exe� �b�'],
  ['leaves right-to-left text, emoji, tabs and newlines unchanged', 'שלום\u200f 👩‍💻\ta\nb', 'שלום\u200f 👩‍💻\ta\nb'],
])('sanitizing text for the terminal %s', (_, text, shown) => {
  expect(terminalText(text)).toBe(shown);
});

it.each(['\x1b]', '\x1b[1', '\x1b]a;'])(
  'sanitizing text for the terminal replaces every ESC in 500,000 repeats of the unterminated sequence %j',
  (start) => {
    expect(terminalText(start.repeat(500_000))).toBe(start.replace('\x1b', '�').repeat(500_000));
  },
);

import { expect, it } from 'vitest';
import { terminalText } from '../../src/domain/terminal-text.ts';

it.each([
  ['colours', '\x1b[1;31mred\x1b[0m', 'red'],
  ['a link', '\x1b]8;;https://example.com\x1b\\here\x1b]8;;\x07', 'here'],
  ['a command that never ends', '\x1b]0;title', '�]0;title'],
  ['a reset', 'a\x1bcb', 'a�cb'],
  ['bidi overrides and isolates', 'a\u202egpj.exe\u202c \u2067b\u2069', 'a�gpj.exe� �b�'],
  ['nothing in right-to-left text, emoji, tabs and lines', 'שלום\u200f 👩‍💻\ta\nb', 'שלום\u200f 👩‍💻\ta\nb'],
])('terminal sanitizing replaces or removes %s', (_, text, shown) => {
  expect(terminalText(text)).toBe(shown);
});

it.each(['\x1b]', '\x1b[1', '\x1b]a;'])(
  'terminal sanitizing copes with a post made of 500,000 unfinished escape sequences %j',
  (start) => {
    expect(terminalText(start.repeat(500_000))).toBe(start.replace('\x1b', '�').repeat(500_000));
  },
);

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { filesMatching } from '../support/scan.ts';

it('every row of docs/reference/specification.md names code, and tests that exist', () => {
  const page = readFileSync('docs/reference/specification.md', 'utf8');
  const rows = page.match(/^\| (?!it says|guarantee|-).*/gm) ?? [];
  expect(rows.length).toBeGreaterThan(30);
  const cell = (row: string, at: number) => row.split('|').at(at)?.replace(/[` ]/g, '').split(',') ?? [''];
  const files = rows.flatMap((row) => [...cell(row, -3), ...cell(row, -2).map((name) => `test/${name}.test.ts`)]);
  expect(files.filter((file) => !existsSync(file))).toEqual([]);
});

it('the README’s picture shows the commands of its first example, and no path of a machine', () => {
  const picture = readFileSync('docs/terminal.svg', 'utf8').replaceAll('&#160;', ' ').replaceAll('&amp;', '&');
  const example = /^bin\/cotal up .*\n([^`]*)/m.exec(readFileSync('README.md', 'utf8'))?.[1] ?? '';
  expect(picture.match(/(?<=>\$ ).*(?=<)/g)).toEqual(example.match(/cotal .*?(?= *(#|$))/gm));
  expect(picture).not.toMatch(/ \/\w/);
});

it.each(filesMatching('*.md', 'docs/**/*.md', 'diagrams/README.md'))(
  'every file that %s links or names exists',
  (page) => {
    const text = readFileSync(page, 'utf8');
    const linked = [...text.matchAll(/\]\(([\w./-]+)[)#]/g)].map(([, path = '']) => join(dirname(page), path));
    const named = text.match(/(?<=`)(src|test|docs|scripts|bench|examples|deploy)\/[\w./-]+(?=`)/g) ?? [];
    expect([...linked, ...named].filter((path) => !existsSync(path))).toEqual([]);
  },
);

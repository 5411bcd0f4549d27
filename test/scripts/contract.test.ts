import { existsSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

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

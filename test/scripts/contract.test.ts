import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { filesMatching } from '../support/scan.ts';

it('every guarantee of docs/contract.md names tests that exist', () => {
  const guarantees = readFileSync('docs/contract.md', 'utf8').replace(/^## How a post can be lost.*?^## /ms, '');
  const rows = guarantees.match(/^\| (?!guarantee|-).*/gm) ?? [];
  expect(rows.length).toBeGreaterThan(30);
  const testsOf = (row: string) => row.split('|').at(-2)?.replace(/[` ]/g, '').split(',') ?? [''];
  expect(rows.flatMap(testsOf).filter((name) => !existsSync(`test/${name}.test.ts`))).toEqual([]);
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

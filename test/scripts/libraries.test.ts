import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const pageOf = (library: string) => readFileSync(`docs/reference/${library.replace('/', '-')}.md`, 'utf8');

it('the reference of the libraries is up to date (npm run generate -- libraries)', () => {
  const ran = spawnSync(process.execPath, ['scripts/libraries.ts', '--check'], { encoding: 'utf8' });
  expect(ran, ran.stderr).toMatchObject({ status: 0, stdout: '' });
}, 180_000);

it.each(['plane3', 'plane3/client', 'plane3/manager', 'plane3/testing'])(
  'the reference of %s has every value that it exports, and no internal member',
  async (library) => {
    const page = pageOf(library);
    const names = Object.keys(await import(library));
    expect(names.filter((name) => !page.includes(`\n### ${name}\n`))).toEqual([]);
    expect(page).not.toContain('@internal');
  },
);

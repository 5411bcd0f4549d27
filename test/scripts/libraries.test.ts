import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { withDefaults } from '../../src/client/working/rules.ts';
import { deliveryOps } from '../../src/domain/wire/rail.ts';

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
    expect(page).not.toMatch(/\bz\.\w|DataOf</);
  },
);

it.each([
  ['GivenRules', withDefaults({})],
  ['PendingCount', deliveryOps.pendingCount.data.shape],
  ['ParkedPost', deliveryOps.listParked.data.shape.items.element.shape],
])('the reference spells out every field of the computed type %s', (name, fields) => {
  const section = pageOf('plane3/client')
    .split('### ')
    .find((each) => each.startsWith(`${name}\n`));
  expect(section.match(/(?<=^ {2})\w+/gm).sort()).toEqual(Object.keys(fields).sort());
});

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { madeOfErrors } from '../../scripts/errors.ts';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { managerNumbers } from '../../src/domain/manager/manager-numbers.ts';
import { managerOps } from '../../src/domain/manager/manager-rail.ts';
import { adminOps, deliveryOps } from '../../src/domain/wire/rail.ts';

const page = (path: string) => readFileSync(new URL(`../../docs/${path}`, import.meta.url), 'utf8');
/** The first cells of the table rows that begin with a name in code, without their backticks. */
const rows = (text: string, cells: number) =>
  text
    .split('\n')
    .filter((line) => line.startsWith('| `'))
    .map((line) => line.split('|').slice(1, cells + 1))
    .map((row) => row.map((cell) => cell.trim().replaceAll('`', '')).join(' '));

describe('the reference pages', () => {
  it.each([
    ['COTAL_DELIVERY_', numbers],
    ['COTAL_MANAGER_', managerNumbers],
  ])('docs/settings.md lists each setting %s… with its default', (prefix, defaults) => {
    const variable = (name: string) => prefix + name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase();
    const listed = rows(page('settings.md'), 2).filter((row) => row.startsWith(prefix));
    expect(listed.sort()).toEqual(
      Object.entries(defaults)
        .map(([name, value]) => `${variable(name)} ${value}`)
        .sort(),
    );
  });

  it.each(madeOfErrors)('%s is up to date (npm run generate)', (file, make) => {
    expect(readFileSync(file, 'utf8')).toBe(make());
  });

  it('docs/protocol.md lists each operation of the rails with its arguments', () => {
    const listed = rows(page('protocol.md'), 3).filter((row) => row.startsWith('ctl.'));
    const served = [
      ...Object.entries(deliveryOps).map(([op, { args }]) => ['ctl.delivery', op, args] as const),
      ...Object.entries(adminOps).map(([op, { args }]) => ['ctl.delivery-admin', op, args] as const),
      ...Object.entries(managerOps).map(([op, args]) => ['ctl.manager', op, args] as const),
    ].map(([rail, op, args]) => `${rail} ${op} ${Object.keys(args.shape).join(', ')}`);
    expect(listed).toEqual(served);
  });
});

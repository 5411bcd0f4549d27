import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { madeOfChecks } from '../../scripts/checks.ts';
import { madeOfErrors } from '../../scripts/errors.ts';
import { madeOfLogEvents } from '../../scripts/log-events.ts';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { managerNumbers } from '../../src/domain/manager/manager-numbers.ts';
import { managerOps } from '../../src/domain/manager/manager-rail.ts';
import { clientFrames } from '../../src/domain/provider/frames.ts';
import { limitVariables, parseLimits } from '../../src/domain/provider/limits.ts';
import { linkVariables, readLinkNumbers } from '../../src/domain/provider/link-numbers.ts';
import { adminOps } from '../../src/domain/wire/ops/admin.ts';
import { deliveryOps } from '../../src/domain/wire/rail.ts';

const page = (path: string) => readFileSync(new URL(`../../docs/${path}`, import.meta.url), 'utf8');
/** The first cells of the table rows that begin with a name in code, without their backticks. */
const rows = (text: string, cells: number) =>
  text
    .split('\n')
    .filter((line) => line.startsWith('| `'))
    .map((line) => line.split('|').slice(1, cells + 1))
    .map((row) => row.map((cell) => cell.trim().replaceAll('`', '')).join(' '));

/** The keys of an object's schema, with `?` after the optional ones. */
const keysOf = ({ shape }) =>
  Object.keys(shape)
    .map((key) => (shape[key].safeParse(undefined).success ? `${key}?` : key))
    .join(', ');

/** The rows of the table under each rail's heading, each after the name of its rail. */
const operations = (cells: number) =>
  page('reference/protocol.md')
    .split(/^#+ /m)
    .filter((section) => section.startsWith('ctl.'))
    .flatMap((section) => rows(section, cells).map((row) => `${section.split('\n')[0]} ${row}`));

describe('the reference pages', () => {
  it.each([
    ['COTAL_DELIVERY_', numbers],
    ['COTAL_MANAGER_', managerNumbers],
  ])('docs/reference/settings.md lists each setting %s… with its default', (prefix, defaults) => {
    const variable = (name: string) => prefix + name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase();
    const listed = rows(page('reference/settings.md'), 2).filter((row) => row.startsWith(prefix));
    expect(listed.sort()).toEqual(
      Object.entries(defaults)
        .map(([name, value]) => `${variable(name)} ${value}`)
        .sort(),
    );
  });

  it.each([
    ['HOSTED_', limitVariables, parseLimits({})],
    ['COTAL_PROVIDER_', linkVariables, readLinkNumbers({})],
  ])(
    'docs/reference/settings.md lists each setting %s… of the provider plane with its default',
    (prefix, variables, defaults) => {
      const listed = rows(page('reference/settings.md'), 2).filter((row) => row.startsWith(prefix));
      expect(listed).toEqual(Object.values(defaults).map((value, n) => `${variables[n]} ${value || ''}`));
    },
  );

  it('docs/reference/provider-protocol.md lists the keys of each frame that a provider sends', () => {
    const frames = Object.entries(clientFrames).map(([type, frame]) => `${type} ${keysOf(frame)}`);
    const listed = rows(page('reference/provider-protocol.md'), 2);
    expect(frames.filter((frame) => !listed.includes(frame.replace('v, id?, type, ', '')))).toEqual([]);
  });

  it.each([...madeOfChecks, ...madeOfErrors, ...madeOfLogEvents])(
    '%s is up to date (npm run generate)',
    (file, make) => {
      expect(readFileSync(file, 'utf8')).toBe(make());
    },
  );

  it('docs/reference/protocol.md lists each operation of the rails with its arguments', () => {
    const listed = operations(2);
    const served = [
      ...Object.entries(deliveryOps).map(([op, { args }]) => ['ctl.delivery', op, args] as const),
      ...Object.entries(adminOps).map(([op, { args }]) => ['ctl.delivery-admin', op, args] as const),
      ...Object.entries(managerOps).map(([op, args]) => ['ctl.manager', op, args] as const),
    ].map(([rail, op, args]) => `${rail} ${op} ${keysOf(args)}`);
    expect(listed).toEqual(served);
  });

  it('docs/reference/protocol.md lists the fields of each answer of the daemon', () => {
    const listed = operations(3).filter((row) => row.startsWith('ctl.delivery'));
    expect(listed.map((row) => row.replace(/^\S+ /, ''))).toEqual(
      Object.entries({ ...deliveryOps, ...adminOps }).map(
        ([op, { args, data }]) => `${op} ${keysOf(args)} ${keysOf(data)}`,
      ),
    );
  });
});

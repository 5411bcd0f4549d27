import { expect, it } from 'vitest';
import { catalogue } from '../../src/machines/catalogue.ts';
import { type Supervised, supervision } from '../../src/machines/supervision.ts';
import { unproved } from '../support/paths/proved.ts';
import { filesWith } from '../support/scan.ts';

it('every machine file is in the catalogue, with samples and a path test', () => {
  expect(unproved().join('\n')).toBe('');
});

it('the catalogue check names a machine that has no samples or no machine file', () => {
  const [lease] = catalogue;
  if (lease === undefined) throw new Error('the catalogue is empty');
  const faults = unproved([...catalogue, { ...lease, name: 'ghost' }]);
  expect(faults).toContain('ghost has no samples');
  expect(faults).toContain('the catalogue lists "ghost", which has no machine file');
});

it('every machine appears exactly once in the supervision tree', () => {
  const names = ({ name, children = [] }: Supervised): string[] => [name, ...children.flatMap(names)];
  const placed = supervision.flatMap(names);
  expect(catalogue.map(({ name }) => name).filter((name) => !placed.includes(name))).toEqual([]);
  expect(placed.filter((name, n) => placed.indexOf(name) !== n)).toEqual([]);
});

it('no source file starts an actor from a stored snapshot, which would lose its timers', () => {
  const restoring = filesWith(
    /\b(restoreSnapshot|getPersistedSnapshot)\b|createActor\([^;]*\bsnapshot:/,
    'src/**/*.ts',
  );
  expect(restoring).toEqual([]);
});

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { supervision } from '../../scripts/diagrams/supervision.ts';
import { catalogue } from '../../src/machines/catalogue.ts';
import { drawnTree } from '../support/actor-tree.ts';
import { untested } from '../support/paths/catalogue.ts';
import { filesWith } from '../support/scan.ts';

it('every machine file is in the catalogue, with samples and a path test', () => {
  expect(untested()).toEqual([]);
});

it('the check of the machine catalogue reports a listed machine that has no sample events or no source file', () => {
  const [lease] = catalogue;
  if (lease === undefined) throw new Error('the catalogue is empty');
  const faults = untested([...catalogue, { ...lease, name: 'ghost' }]);
  expect(faults).toContain('ghost has no samples');
  expect(faults).toContain('the catalogue lists "ghost", which has no machine file');
});

it('the diagram of the actor tree shows every machine that runs, with the child machines that it can start and no others', () => {
  const drawn = drawnTree();
  const declared = catalogue.flatMap(({ name, machine }) =>
    Object.values(machine.implementations.actors).flatMap((child) => ('root' in child ? `${name} → ${child.id}` : [])),
  );
  // These are single-use, so an effect or a call builds them for each run. integration/inspector/tree sees them start.
  const builtByEffect = [
    'part → manager',
    'part → system',
    'invoked-daemon → system',
    'client → question',
    'client → work-pool',
    'provider-link → bridge-rounds',
  ];
  expect(drawn.filter((line) => line.includes('→'))).toEqual([...new Set([...declared, ...builtByEffect])].sort());
  expect(
    catalogue.filter(({ name }) => !drawn.some((line) => line.endsWith(` ${name}`))).map(({ name }) => name),
  ).toEqual(['member', 'job']);
});

it('the tree of actors at the top of src/main.ts is the one that the diagram shows for the daemon', () => {
  const header = readFileSync('src/main.ts', 'utf8').split('*/')[0];
  const written = [...header.matchAll(/^ \* {3}([│├└─ ]*)([a-z-]+) {2}/gm)].map(([, lines, name]) => ({
    name,
    depth: lines.length / '├─ '.length,
  }));
  const rowsOf = ({ name, children = [], isChartOnly }, depth) =>
    isChartOnly ? [] : [{ name, depth }, ...children.flatMap((child) => rowsOf(child, depth + 1))];
  const { roots } = supervision.find(({ name }) => name === 'cotal deliver, createDaemon');
  expect(written).toEqual(roots.flatMap((root) => rowsOf(root, 0)));
});

it('only the rule for invoked machines handles a stored snapshot, from which an actor would start without its timers', () => {
  const restoring = filesWith(
    /\b(restoreSnapshot|getPersistedSnapshot)\b|createActor\([^;]*\bsnapshot:/,
    'src/**/*.ts',
  );
  expect(restoring).toEqual(['src/services/invocable.ts']);
});

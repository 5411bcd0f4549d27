import { expect, it } from 'vitest';
import * as manager from '../../../src/embedding/manager.ts';
import { machineNames } from '../../released/machine-names.ts';
import { SURFACE } from '../../released/samples.ts';

const listed = (machines) =>
  Object.entries(machines).flatMap(([machine, kinds]) =>
    Object.entries(kinds).flatMap(([kind, names]) => names.map((name) => `${machine} ${kind} ${name}`)),
  );

it('the exported machines have the names that they had in the last release', () => {
  const [released, today] = [listed(SURFACE.machines), listed(machineNames(manager))];
  expect(released).toContain('railWaitMachine actors askRail');
  expect(released.filter((name) => !today.includes(name))).toEqual([]);
});

import { expect, it } from 'vitest';
import { readNumbers } from '../../../src/domain/config.ts';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { fact } from '../../../src/launcher/doctor/fact.ts';

const place = { root: '/mesh', space: 'main', numbers: readNumbers({}) };
const advice = (...names: string[]) =>
  adviceFor(
    names.map((name) => fact(name, false, null, '')),
    place,
  );
const DELIVERY = ['delivery.process', 'delivery.lease', 'delivery.rail', 'credential.delivery'];

it('cotal doctor advises only "cotal up" when a stopped broker or daemon makes several checks fail', () => {
  expect(advice('broker.process', 'broker.answers', 'manager.process', ...DELIVERY)).toEqual([
    'start the mesh with "cotal up"',
  ]);
  expect(advice(...DELIVERY)).toEqual([expect.stringContaining('start the delivery daemon with "cotal up"')]);
});

it('cotal doctor points to the manager’s log, once, when several checks of the manager fail', () => {
  expect(advice('manager.lease', 'manager.rail')).toEqual([
    expect.stringContaining('/mesh/.cotal/manager.6d61696e.log'),
  ]);
  expect(advice('credential.delivery', 'credential.observer')).toHaveLength(1);
});

it('cotal doctor advises restarting the mesh when a stream has stopped accepting writes', () => {
  expect(advice('store.writes')).toEqual([expect.stringContaining('restart the mesh')]);
  expect(adviceFor([fact('store.writes', null, null, '')], place)).toEqual([expect.stringContaining('check again')]);
});

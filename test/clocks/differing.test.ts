/** The broker goes by the real time, and the workspace with its daemon and manager by another. */
import { expect, it } from 'vitest';
import { HOUR_S, MINUTE_S } from '../support/clock/shifted.ts';
import { reuseShiftedProcess, ShiftedStation, UP } from '../support/clock/station.ts';

reuseShiftedProcess();

async function startBroker(aheadS: number) {
  const station = new ShiftedStation();
  const words = `${UP} --no-delivery --no-manager`.split(' ');
  expect(await station.run(words, { env: { LD_PRELOAD: '' } })).toMatchObject({ code: 0 });
  station.clock.step(aheadS);
  return station;
}

it.each([
  ['5 minutes ahead of', 5 * MINUTE_S, /5 min ahead of/],
  ['5 minutes behind', -5 * MINUTE_S, /5 min behind/],
])('a workspace that is %s its broker works, and "doctor" names the difference', async (_, aheadS, named) => {
  const station = await startBroker(aheadS);
  await station.cotal('up --detach --retain 4m');
  expect(await station.eventually('status')).toMatch(/✓ delivery +delivering/);
  const doctor = await station.eventually('doctor');
  expect(doctor).toMatch(/✓ manager.lease/);
  expect(doctor.match(/✓ broker.clock.*/)[0]).toMatch(named);

  const worker = await station.startWorker();
  await station.cotal('post team.news young --as alice');
  await station.expectAnswer('hello');
  worker.kill('SIGTERM');
  await station.cotal('agent retire bob');

  const before = Date.now();
  const armed = await station.run('timer arm t --endpoint e --instance i --epoch 1 --in 1m --json'.split(' '));
  expect(armed.json().deadline - 60_000).toSatisfy((from) => from >= before && from <= Date.now());
  expect(await station.cotal('channel history team.news --as alice')).toContain('young');
});

it('"doctor" names a difference of seconds, and a workspace that is hours off is told that it is the clock', async () => {
  const station = await startBroker(45);
  expect((await station.run(['doctor'])).stdout).toMatch(/✓ broker.clock .* \d\d s ahead of/);
  station.clock.set(-2 * MINUTE_S);
  expect((await station.run(['doctor'])).stdout).toMatch(/✓ broker.clock .* 1\d\d s behind/);

  station.clock.set(-4 * HOUR_S);
  for (const line of ['up --detach', 'status', 'doctor', 'agent list', 'agent add alice --direct', 'timer list'])
    expect(await station.cotal(line, line === 'status' ? 0 : 1), line).toContain(
      'the clock of this machine is 4 h behind',
    );

  station.clock.step(8 * HOUR_S);
  expect(await station.cotal('doctor', 1)).toMatch(/✗ broker.clock .* 4 h ahead of.*set the clock/s);
});

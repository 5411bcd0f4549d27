/** The broker waits for its next schedule on a monotonic timer, which a step of its clock does not move. */
import { expect, it } from 'vitest';
import { HOUR_S } from '../support/clock/shifted.ts';
import { FLOW, reuseShiftedProcess, ShiftedStation, UP } from '../support/clock/station.ts';

reuseShiftedProcess();

it('timers fire after the clock was an hour behind for a moment', async () => {
  const station = new ShiftedStation({ manager: false });
  await station.cotal(UP);
  await station.expectTimer('before');
  station.clock.step(-HOUR_S);
  await station.expectTimer('behind');
  station.clock.step(2 * HOUR_S);
  await station.expectTimer('after');
});

it('status and doctor name a broker that fires no timers after steps that no daemon saw, until its restart', async () => {
  const station = new ShiftedStation({ manager: false });
  await station.cotal(UP);
  // By then the recurring schedule has fired.
  await station.cotal(`timer arm first ${FLOW} --in 8s --wait 60s`);
  await station.cotal(`timer wait first ${FLOW} --wait 60s`);
  await station.cotal(`timer arm second ${FLOW} --in 30m --wait 60s`);
  await station.cotal('down delivery');
  station.clock.step(-HOUR_S);
  // Meanwhile the broker finds that its next schedule is an hour away.
  await station.cotal(`timer wait second ${FLOW} --wait 10s`, 124);
  station.clock.step(2 * HOUR_S);
  await station.cotal('up --detach');

  expect(await station.cotal('status')).toContain('the broker has fired no timer for');
  expect(await station.cotal('doctor', 1)).toMatch(/✗ timers.firing.*restart the broker/s);
  await station.cotal('down');
  await station.cotal('up --detach');
  await station.cotal(`timer wait second ${FLOW} --wait 60s`);
  await station.eventually('doctor');
});

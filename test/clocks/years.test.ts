import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DAY_S } from '../support/clock/shifted.ts';
import { FLOW, reuseShiftedProcess, ShiftedStation, UP } from '../support/clock/station.ts';
import { runs } from '../support/workstation.ts';

reuseShiftedProcess();

/** To shortly before the end of the certificate, beyond that of the next, back to before the third was made, and on. */
const STEPS_IN_DAYS = [380, 400, -10, 330];

it('a mesh with TLS, a worker, an absent member and pending timers goes through three years by itself', async () => {
  const station = new ShiftedStation();
  const { clock } = station;
  await station.cotal(`${UP} --tls`);
  const worker = await station.startWorker();
  await station.expectAnswer('start');
  await station.cotal('agent add carol --read team.>');
  await station.cotal('join team.news --as carol');
  await station.cotal('post team.news day0 --as alice');
  const fileOf = (name: string) => join(station.folder, name);
  for (const name of ['early', 'late']) {
    await station.cotal(`agent add ${name} --direct`);
    await station.cotal(`agent export ${name} --out ${fileOf(name)}`);
  }
  await station.cotal('agent retire early');
  for (const day of [100, 1_000]) {
    const at = new Date(clock.now() + day * DAY_S * 1000).toISOString();
    await station.cotal(`timer arm day${day} ${FLOW} --at ${at} --wait 60s`);
  }
  const lasting = () => ({
    pids: ['broker', 'delivery', 'manager'].map((part) => station.recorded(part)),
    authority: station.read('broker/tls/ca.pem'),
    names: new X509Certificate(station.read('broker/tls/server.pem')).subjectAltName,
  });
  const atStart = lasting();

  const days = [0];
  for (const step of STEPS_IN_DAYS) {
    const day = days.at(-1) + step;
    clock.step(step * DAY_S);
    await station.logged("the broker's certificate was renewed", Math.min(days.length, 3));
    days.push(day);
    await station.cotal(`post team.news day${day} --as alice`);
    await station.expectAnswer(`day${day}`);
    await station.expectTimer(`new${day}`);
    await station.cotal(`timer wait day100 ${FLOW} --wait 60s`);
    await station.cotal(`timer wait day1000 ${FLOW} --wait ${day < 1_000 ? 0 : '60s'}`, day < 1_000 ? 124 : 0);
    await station.eventually('doctor');
  }

  expect((await station.cotal('inbox --confirm --as carol')).match(/day\d+/g)).toEqual(days.map((day) => `day${day}`));
  expect(lasting()).toEqual(atStart);
  expect(runs(worker.pid)).toBe(true);

  expect(await station.cotal(`inbox --confirm --as ${fileOf('early')}`, 1)).toContain('refuses the credential');
  await station.cotal(`inbox --confirm --as ${fileOf('late')}`);
  await station.cotal('agent retire late');
  expect(await station.cotal(`inbox --confirm --as ${fileOf('late')}`, 1)).toContain('refuses the credential');
}, 600_000);

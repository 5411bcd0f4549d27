import { expect, it } from 'vitest';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { HOUR_S } from '../support/clock/shifted.ts';
import { reuseShiftedProcess, ShiftedStation, UP } from '../support/clock/station.ts';
import { until } from '../support/until.ts';

reuseShiftedProcess();

it('a running worker comes back when the mesh restarts after the clock was set back an hour', async () => {
  const station = new ShiftedStation({ manager: false });
  const [port] = await freeNodePorts(1);
  await station.cotal(`up --detach --durability relaxed --port ${port}`);
  await station.startWorker();
  await station.expectAnswer('before');

  station.clock.step(-HOUR_S);
  await station.cotal('down');
  await station.cotal('up --detach');
  await station.expectAnswer('after');
});

it('"up --standby" serves after all parts have crashed and the clock has come back an hour behind', async () => {
  const station = new ShiftedStation();
  await station.cotal(UP);
  await station.cotal('agent add alice --direct');
  await station.cotal('agent add bob --direct');
  await station.cotal('post --to bob before --as alice');
  await station.crash('broker', 'delivery', 'manager');

  station.clock.step(-HOUR_S);
  expect(await station.cotal(UP, 1)).toContain('has not expired yet; "cotal up --detach --standby" waits');
  await station.cotal(`${UP} --standby`);
  await station.cotal('post --to bob after --as alice');
  for (const text of ['before', 'after'])
    expect(await station.cotal('inbox --confirm --as bob --limit 1 --wait 60s')).toContain(text);
  await station.eventually('doctor');
});

it('a standby replaces the lease of a frozen holder after a step back, and the holder ends when it thaws', async () => {
  const station = new ShiftedStation({ manager: false, scaled: true });
  await station.cotal(`${UP} --no-delivery`);
  const holder = station.start(['deliver']);
  await until(() => station.recorded('delivery') === holder.pid, holder.stderr);
  holder.kill('SIGSTOP');
  station.clock.step(-HOUR_S);

  const standby = station.start(['deliver', '--standby']);
  await until(() => station.recorded('delivery') === standby.pid, standby.stderr, 60_000);
  holder.kill('SIGCONT');
  expect((await holder.ended).code).toBe(1);
  expect(holder.stderr()).toMatch(/lease.*taken|took.*lease|taken.*lease/);
  expect(await station.eventually('doctor')).toContain(`running (pid ${standby.pid})`);
});

it('"up" in the foreground restarts a daemon that crashed just before a step back', async () => {
  const station = new ShiftedStation({ manager: false, scaled: true });
  const up = station.start(['up', '--port', 0, '--durability', 'relaxed']);
  await station.said(up, 'Ctrl-C');
  await station.crash('delivery');
  station.clock.step(-HOUR_S);
  await station.said(up, 'running again');
  expect(await station.eventually('status')).toContain('delivering');
});

it('the job of a worker that was killed before a step back comes again', async () => {
  const station = new ShiftedStation({ manager: false, env: { COTAL_DELIVERY_SURVEY_MS: '500' } });
  await station.cotal(UP);
  await station.cotal('agent add alice --direct');
  await station.cotal('agent add bob --direct');
  await station.cotal('post --to bob unfinished --as alice');
  const run = 'echo begun >&2; while sleep 1; do :; done';
  const worker = station.start(['work', '--root', station.root, '--as', 'bob', '--', 'sh', '-c', run, station.folder]);
  await station.said(worker, 'begun\n');
  worker.kill('SIGKILL');
  await worker.ended;

  station.clock.step(-HOUR_S);
  expect(await station.cotal('inbox --confirm --as bob --limit 1 --wait 100s')).toContain('unfinished');
});

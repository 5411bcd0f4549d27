import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { firedTimer } from '../../../src/domain/timers/timers.ts';
import { cotalOf } from '../../support/cli.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';

reuseProcess();

const ARM = ['timer', 'arm', 'pause1', '--endpoint', 'flow', '--instance', 'i1', '--epoch', '1', '--json'];

it('a timer that cotal timer arm requests without a daemon is listed as waiting, and as armed once a daemon runs', async () => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  const cotal = cotalOf(mesh);
  onTestFinished(() => cotal.dispose());
  for (const [words, code] of [
    [['--at', '2030-01-31T12:00:00'], 'timer.deadline'],
    [['--at', '3000-01-31T12:00:00Z'], 'timer.deadline'],
    [['--at', 'soon'], 'timer.deadline'],
    [['--in', '1', '--generation', '0'], 'number.positive'],
    [[], 'timer.when'],
  ] as const) {
    const refused = await cotal.run(...ARM, ...words);
    expect([refused.code, refused.last<{ error: { code: string } }>().error.code]).toEqual([64, code]);
  }
  const asked = await cotal.run(...ARM, '--at', '2200-01-31T12:00:00+01:00', '--wait', '0');
  expect(asked.last()).toEqual({
    timerId: 'pause1',
    generation: 1,
    deadline: Date.UTC(2200, 0, 31, 11),
    state: 'asked',
  });
  const expectUnmoved = async () => {
    const refused = await cotal.run(...ARM, '--at', '2201-01-31T12:00:00Z', '--wait', '0');
    expect([refused.code, refused.stdout]).toEqual([1, expect.stringMatching(/2200-01-31T11:00.*--generation 2/)]);
  };
  await expectUnmoved();
  expect((await cotal.run('timer', 'list', '--json')).last()).toEqual({ timers: 0, waiting: 1 });
  const daemon = await startInProcess(mesh);
  onTestFinished(async () => void (await daemon.stop()));
  const fired = await cotal.run(...ARM.with(2, 'pause2'), '--in', '0', '--wait', '60000');
  expect(['armed', 'fired']).toContain(fired.last().state);
  const listed = (await cotal.run('timer', 'list', '--json')).json();
  expect(listed).toContainEqual({
    endpoint: 'flow',
    instance: 'i1',
    epoch: '1',
    timerId: 'pause1',
    state: 'armed',
    generation: 1,
    deadline: Date.UTC(2200, 0, 31, 11),
  });
  expect(listed.at(-1)).toMatchObject({ waiting: 0 });

  await expectUnmoved();
  expect(await cotal.run(...ARM, '--at', '2200-01-31T11:00:00Z')).toMatchObject({ code: 0, stderr: '' });

  const unmoved = { code: 1, stdout: expect.stringContaining('timer.unmoved') };
  expect(await cotal.run(...ARM, '--in', '1h')).toMatchObject(unmoved);
  const moved = await cotal.run(...ARM, '--in', '1h', '--generation', '2', '--wait', '60000');
  expect(moved.stderr).not.toContain('--generation');
  // A repeat with the same duration is answered with what is stored.
  const repeated = await cotal.run(...ARM, '--in', '60m', '--generation', '2');
  expect([repeated.code, repeated.last()]).toEqual([0, moved.last()]);
  expect(await cotal.run(...ARM, '--in', '2h', '--generation', '2')).toMatchObject(unmoved);

  // Without a daemon, a waiting request that will change nothing does not hide the timer's time.
  await daemon.stop();
  const again = [...ARM, '--generation', '2', '--wait', '0'];
  expect(await cotal.run(...again, '--in', '3h')).toMatchObject(unmoved);
  expect((await cotal.run(...again, '--in', '1h')).code).toBe(0);
  const at = new Date(moved.last().deadline).toISOString();
  const refused = await cotal.run(...again, '--at', '2202-01-31T12:00:00Z');
  expect([refused.code, refused.stdout]).toEqual([1, expect.stringContaining(at)]);
  expect(await cotal.run(...again, '--at', at)).toMatchObject({ code: 0, stderr: '' });
});

it('cotal timer wait reports that a timer fired, but not an earlier firing of a timer that was set again', async () => {
  const mesh = await startMesh();
  onTestFinished(() => mesh.dispose());
  const cotal = cotalOf(mesh);
  onTestFinished(() => cotal.dispose());
  const WAIT = ARM.with(1, 'wait');
  const waiting = cotal.start(...WAIT);
  await once(waiting.child.stderr, 'data');
  await mesh.killBroker();
  await mesh.startBroker();
  const daemon = await startInProcess(mesh);
  const { deadline } = (await cotal.run(...ARM, '--in', '300')).last();
  expect((await waiting.ended).last()).toEqual({ timerId: 'pause1', generation: 1, deadline, state: 'fired' });
  expect(await cotal.run(...WAIT, '--wait', '0')).toMatchObject({ code: 0 });
  await daemon.stop();
  await cotal.run(...ARM, '--in', '1d', '--generation', '2', '--wait', '0');
  const [newest, first] = await Promise.all([
    cotal.run(...WAIT, '--wait', '0'),
    cotal.run(...WAIT, '--generation', '1'),
  ]);
  expect([newest.code, newest.stderr, first.code]).toEqual([124, expect.stringContaining('is requested'), 0]);
  const timer = { v: 1, timerId: 'pause1', generation: 1, deadline: 0 } as const;
  expect(firedTimer({ isRequested: false, armed: { ...timer, generation: 2 }, fired: timer })).toBeUndefined();
});

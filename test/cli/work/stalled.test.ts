/** A worker that is connected and stands still shows in its log, and to the operator. */
import { hostname } from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Receiver } from '../../../src/client/reading/receiver.ts';
import { jobsOf } from '../../support/jobs.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh(['--http', '0']);
const { all } = jobsOf(mesh);

it('status, doctor and the gauge name a worker that cannot confirm for a minute, until it can', async () => {
  const [boss, clerk] = await all('boss', 'clerk');
  onTestFinished(() => void vi.restoreAllMocks());
  const log = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  let isDeaf = true;
  const { offerCopy } = Receiver.prototype;
  vi.spyOn(Receiver.prototype, 'offerCopy').mockImplementation(function (message, copy) {
    const confirm = async () => (isDeaf ? { kind: 'unanswered', why: 'timeout' } : copy.confirm());
    offerCopy.call(this, message, { ...copy, confirm });
  });
  const url = /http:\/\/[\d.:]+/.exec(mesh.ws.log())?.[0];
  const gauge = async () => {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return /^plane3_stalled_worker_seconds\{agent="local.clerk".* (\S+)$/m.exec(metrics)?.[1];
  };

  const { seq } = await boss.post({ to: 'clerk', text: 'job' });
  const working = clerk.work(() => 'done', { limit: 2 });
  const line = `to.clerk #${seq} has stood still for a minute: the broker does not answer`;
  await until(
    () => log.mock.calls.join().includes(line),
    () => log.mock.calls,
    180_000,
  );
  expect(Math.round(await until(gauge, 'no gauge names it'))).toBeGreaterThanOrEqual(60);
  const named = expect.stringContaining(`local.clerk (pid ${process.pid} on ${hostname()}), at #${seq} for `);
  expect((await mesh.shell('cotal status')).output).toMatch(new RegExp(`✗ clerk +has been unable to settle #${seq} `));
  expect(await mesh.shell('cotal doctor')).toMatchObject({ code: 1, output: named });

  isDeaf = false;
  await until(async () => (await gauge()) === undefined, gauge);
  expect((await mesh.shell('cotal doctor')).output).toMatch(/✓ delivery\.stalled/);
  await boss.post({ to: 'clerk', text: 'next' });
  await working;
});

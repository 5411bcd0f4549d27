/** The sender of a job hears of each parking once. */
import { createHash } from 'node:crypto';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ParkNowError, textOf } from '../../../src/client/client.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { markOf } from '../../../src/domain/client/direct.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, hasParked, hasPending, passTo, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const { team } = teamsOn(mesh);

const fail = () => {
  throw new ParkNowError('no paper');
};
const retry = async (agent) => expect(await agent.retryParked((await hasParked(agent)).key)).toBe(true);
const noticesOf = async (agent) => (await agent.history(`to.${agent.name}`)).items.map(({ msg }) => msg);

it('a job with --only-failures gets a notice for each parking, and the first has its released id', async () => {
  const [cron, clerk] = await team('cron', 'clerk');
  await cron.post({ to: clerk.name, text: 'report', id: 'nightly', onlyFailures: true });
  const [{ msg: job }] = (await cron.history(`to.${clerk.name}`)).items;
  await clerk.work(fail, { limit: 1 });
  await retry(clerk);
  await mesh.shell(`cotal work --as ${clerk.name} --limit 1 -- sh -c 'exit 65'`);
  await retry(clerk);
  // The next daemon reads the retried entry from the store.
  for (const words of [
    ['down', 'delivery'],
    ['up', '--detach'],
  ])
    await mesh.ws.run(words);
  await clerk.work(fail, { limit: 1 });

  const notices = await noticesOf(cron);
  expect(notices.map((notice) => [notice.replyTo, markOf(notice).outcome, markOf(notice).exitCode])).toEqual([
    ['nightly', 'parked', undefined],
    ['nightly', 'parked', 65],
    ['nightly', 'parked', undefined],
  ]);
  const identity = JSON.stringify([cron.principal, cron.member.uid, 'nightly', job.ts]);
  expect(notices[0].id).toBe(`parked-${createHash('sha256').update(identity).digest('base64url').slice(0, 32)}`);
  await hasPending(cron, 3);
});

it('a worker that ends between its notice and the parking adds no notice, on a first run or a retry', async () => {
  const [cron, clerk] = await team('cron', 'clerk');
  await cron.post({ to: clerk.name, text: 'report', onlyFailures: true });
  const { request } = Daemon.prototype;
  const requests = vi.spyOn(Daemon.prototype, 'request').mockImplementation(async function (op, ...rest) {
    return op === 'parkPost' ? { kind: 'silent', why: 'timeout' } : request.call(this, op, ...rest);
  });
  onTestFinished(() => requests.mockRestore());

  for (const parkings of [1, 2]) {
    const batch = await clerk.take({ limit: 1, waitMs: 60_000 });
    await expect(batch.posts[0].park('no paper', { waitMs: 0 })).rejects.toMatchObject({ code: 'rail.silent' });
    expect(await noticesOf(cron)).toHaveLength(parkings);
    await batch.giveBack();
    await mesh.shell(`cotal work --as ${clerk.name} --limit 1 -- sh -c 'exit 65'`);
    await retry(clerk);
    expect(await noticesOf(cron)).toHaveLength(parkings);
  }
});

it('a waiting ask ends at the second parking too, and leaves no notice pending', async () => {
  const [boss, clerk] = await team('boss', 'clerk');
  const question = { to: clerk.name, text: 'print it', id: 'print' };
  const parked = { code: 'ask.unanswered', facts: { outcome: 'parked' } };
  await Promise.all([expect(boss.ask(question)).rejects.toMatchObject(parked), clerk.work(fail, { limit: 1 })]);

  await retry(clerk);
  const asked = Promise.withResolvers();
  const waiting = expect(boss.ask(question, { onAsked: asked.resolve })).rejects.toMatchObject(parked);
  await asked.promise;
  await Promise.all([waiting, clerk.work(fail, { limit: 1 })]);
  await hasPending(boss, 0);

  await retry(clerk);
  const [answer] = await Promise.all([boss.ask(question), clerk.work(echo, { limit: 1 })]);
  expect(textOf(answer)).toBe('re print it');
  await hasPending(boss, 0);
});

it('a parent whose child is parked twice is parked twice, runs no notice, and ends with the child’s reply', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve((job) => (expert.runs.length <= 2 ? fail() : echo(job)));
  planner.serve(passTo(expert));
  await user.post({ to: planner.name, text: 'plan', id: 'tree' });
  for (const parkings of [1, 2]) {
    const isParked = () => planner.outcomes.filter((outcome) => outcome === 'parked').length === parkings;
    await until(isParked, () => planner.outcomes);
    await retry(expert);
    await retry(planner);
  }
  expect(textOf(await user.ask({ to: planner.name, id: 'tree' }))).toBe('re plan');
  await hasPending(planner, 0);
  expect([planner.runs, expert.runs]).toEqual([Array(3).fill('plan'), Array(3).fill('plan')]);
});

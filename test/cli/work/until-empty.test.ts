/** `cotal work --until-empty` on a running mesh. `until-empty-unknown` has the counts that prove nothing. */
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { blocksOf } from '../../support/examples.ts';
import { jobsOf } from '../../support/jobs.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { ws } = mesh;
const { all, worker, finish } = jobsOf(mesh);

/** Runs a worker to its end, and returns its outcomes as `ID OUTCOME`. */
async function outcomesOf(name: string, options: string, script = 'true') {
  const { code, stdout, stderr } = await ws.shell(
    `cotal work --as ${name} --until-empty --json ${options} -- sh -c '${script}'`,
  );
  expect(code, stderr).toBe(0);
  const outcomes = stdout.split('\n').flatMap((line) => (line ? JSON.parse(line) : []));
  return outcomes.map(({ id, outcome }) => `${id} ${outcome}`);
}

async function send(sender, to: string, ...ids: string[]) {
  for (const id of ids) await sender.post({ to, id, text: id });
}

it('it exits with nothing pending, runs a post that was just stored, and obeys --limit, whichever comes first', async () => {
  const [boss, clerk] = await all('boss1', 'clerk1');
  expect(await outcomesOf('clerk1', '')).toEqual([]);
  await send(boss, 'clerk1', 'a', 'b', 'c');
  expect(await outcomesOf('clerk1', '--limit 1')).toEqual(['a confirmed']);
  expect(await outcomesOf('clerk1', '--limit 9')).toEqual(['b confirmed', 'c confirmed']);
  expect(await clerk.pendingCount()).toMatchObject({ pending: 0 });
});

it('it waits through a back-off and "not now", and a parked post changes no exit code', async () => {
  const [boss] = await all('boss2', 'clerk2');
  await send(boss, 'clerk2', '1', '75', '65');
  const script = 'read -r code; [ -e ran$code ] || { touch ran$code; exit $code; }';
  expect(await outcomesOf('clerk2', '', script)).toEqual([
    '1 failed',
    '1 confirmed',
    '75 deferred',
    '75 confirmed',
    '65 parked',
  ]);
  expect(await outcomesOf('clerk2', '')).toEqual([]);
});

it('the manual’s line for cron parks a job that hangs, and runs the later ones', async () => {
  const line = blocksOf('docs/workers.md', 'sh').find((block) => block.startsWith('timeout '));
  const [limit, run] = [/^timeout (\d+)m/, /--timeout (\d+)m/].map((minutes) => Number(minutes.exec(line)?.[1]));
  expect(3 * run).toBeLessThan(limit);
  const [boss] = await all('cron', 'bob');
  await send(boss, 'bob', 'hang', 'later');
  const handler = `echo '#!/bin/sh\n[ $COTAL_ID = later ] || sleep 600' > handle.sh; chmod +x handle.sh`;
  const { code, stderr } = await ws.shell(`${handler}; ${line.replace(/--timeout \S+/, '--timeout 1s')}`);
  expect([code, stderr]).toEqual([0, expect.stringMatching(/is parked.*id hang.*done \(id later/s)]);
});

it('it does not sit out a pause once nothing is pending', async () => {
  const [boss] = await all('boss3', 'clerk3');
  await send(boss, 'clerk3', 'a', 'b', 'c');
  expect(await outcomesOf('clerk3', '--attempts 1 --pause 24h', 'false')).toEqual(['a parked', 'b parked', 'c parked']);
});

it('with --addressed, --reply and --concurrency, it answers the questions among chatter, and confirms the rest', async () => {
  const channel = 'team.chatter';
  const [talker, helper] = [await mesh.member('talker'), await mesh.member('helper', channel)];
  for (let n = 0; n < 300; n++) {
    await talker.post({ channel, id: `p${n}`, text: `text ${n}`, mentions: n % 100 === 50 ? ['helper'] : [] });
  }
  const outcomes = await outcomesOf('helper', '--addressed --reply --concurrency 4', 'cat');
  expect(new Set(outcomes).size).toBe(300);
  const { items } = await talker.history(channel, { from: 'helper' });
  expect(items.map(({ msg }) => textOf(msg)).sort()).toEqual(['text 150', 'text 250', 'text 50']);
  expect(await helper.pendingCount()).toMatchObject({ pending: 0 });
});

it('a run that waits for its child job is finished, while the other slots are idle', async () => {
  const [boss, , coder] = await all('boss4', 'planner', 'coder');
  await send(boss, 'planner', 'plan');
  const planning = outcomesOf('planner', '--reply --concurrency 2', 'cotal ask --child --to coder code --as planner');
  await until(async () => (await coder.pendingCount()).pending === 1, 'no child job');
  expect(await outcomesOf('coder', '--reply', 'echo written')).toHaveLength(1);
  expect(await planning).toContain('plan confirmed');
  expect(textOf(await boss.ask({ to: 'planner', id: 'plan' }))).toBe('written');
});

it('it exits once its running job is cancelled', async () => {
  const [boss] = await all('boss5', 'clerk5');
  await send(boss, 'clerk5', 'endless');
  const running = worker('clerk5', '--until-empty');
  await ws.said(running, 'attempt 1 starts');
  await boss.cancel({ to: 'clerk5', id: 'endless' });
  expect(await running.ended).toMatchObject({ code: 0 });
  expect(running.stderr()).toContain('is no longer pending');
});

it('it waits for a post that another worker holds, and runs it when that worker stops', async () => {
  const [boss] = await all('boss6', 'clerk6');
  await send(boss, 'clerk6', 'held');
  const first = worker('clerk6');
  await ws.said(first, 'attempt 1 starts');
  finish('quick', 'echo quick');
  await send(boss, 'clerk6', 'quick');
  const second = worker('clerk6', '--until-empty');
  await ws.said(second, 'answered by');
  await ws.said(second, 'pending posts that it cannot take');
  first.kill('SIGTERM');
  await first.ended;
  finish('held', 'echo by the second');
  expect(await second.ended).toMatchObject({ code: 0 });
  expect(second.stderr().match(/cannot take/g)).toHaveLength(1);
  expect(await boss.job({ to: 'clerk6', id: 'held' })).toMatchObject({ state: 'answered' });
});

it('it outlasts a restart of the mesh, and without a broker its start needs --wait', async () => {
  const [boss] = await all('boss7', 'clerk7');
  await all('idle7');
  await send(boss, 'clerk7', 'before', 'after');
  const running = worker('clerk7', '--until-empty');
  await ws.said(running, 'attempt 1 starts');
  await ws.run(['down']);
  for (const job of ['before', 'after']) finish(job, `echo ${job} >> runs; echo done`);
  expect(await worker('idle7', '--until-empty').ended).toMatchObject({ code: 1 });
  const waiting = worker('idle7', '--until-empty', '--wait');
  await ws.run(['up', '--detach', '--port', new URL(mesh.url).port, '--durability', 'relaxed']);
  expect(await Promise.all([running.ended, waiting.ended])).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect((await ws.shell('cat runs')).stdout).toBe('before\nafter\n');
});

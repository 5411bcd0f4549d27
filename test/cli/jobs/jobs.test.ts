/** Jobs for the operator: the list of requests, a wide tree, requests that no cancel ends, who reads, and what runs. */
import { expect, it } from 'vitest';
import { ParkNowError, textOf } from '../../../src/client/client.ts';
import { joinDurably } from '../../support/agents.ts';
import { commandLinesIn } from '../../support/command-lines.ts';
import { jobsOf } from '../../support/jobs.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, endless, hasOutcome, hasParked, hasPending, passTo, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh(['--http', '0']);
const { ws } = mesh;
const { team, tree } = teamsOn(mesh);
const cotal = commandLinesIn(ws);
const { all, worker, finish } = jobsOf(mesh);
const says = (line: string, text: RegExp) => {
  let output = '';
  const isSaid = async () => {
    ({ output } = await cotal(line));
    return text.test(output);
  };
  return until(isSaid, () => output);
};
const records = ({ stdout }) => stdout.trim().split('\n').map(JSON.parse);

it('without an id, it lists the pending and parked requests, oldest first, and no reply, notice or child', async () => {
  expect(await tree()).toEqual({ code: 0, text: 'no request is pending or parked\n' });
  const [user, planner, expert, third, clerk] = await team('user', 'planner', 'expert', 'third', 'clerk');
  const long = 'an-id-that-is-longer-than-the-daemon-keeps-them';
  planner.serve(passTo(expert));
  expert.serve(passTo(third));
  for (const [id, { name }] of Object.entries({
    failed: clerk,
    answered: clerk,
    trip: planner,
    [long]: planner,
    '\x1b[2Jlast\n': planner,
  })) {
    await user.post({ to: name, id, text: 'go' });
  }
  clerk.serve(({ message }) => (message.id === 'failed' ? Promise.reject(new ParkNowError('no')) : 'yes'));
  await Promise.all([hasParked(clerk), hasOutcome(clerk, 'confirmed'), hasPending(third, 1), hasPending(user, 2)]);
  await until(async () => (await user.job({ to: planner.name, id: 'trip' })).state === 'running', 'it does not run');

  expect((await tree()).text.replace(/ +/g, ' ').split('\n')).toEqual([
    'id failed of local.user1 to clerk1 parked N s old',
    'id trip of local.user1 to planner1 running N s old 2 open jobs below',
    `id ${long} of local.user1 to planner1 queued N s old`,
    'id "\\u001b[2Jlast\\n" of local.user1 to planner1 queued N s old',
    '',
  ]);
  const two = await ws.run(['job', '--limit', 2, '--json']);
  expect(two.stderr).toContain('2 newer requests left out');
  expect(records(two)).toMatchObject([
    { id: 'failed', from: user.principal, to: clerk.principal, state: 'parked', open: 0, ageMs: expect.any(Number) },
    { id: 'trip', state: 'running', open: 2 },
  ]);

  for (const [id, { name }] of Object.entries({ failed: clerk, [long]: planner, trip: planner }))
    await user.cancel({ to: name, id });
  expect(records(await ws.run(['job', '--json']))).toMatchObject([{ id: '\x1b[2Jlast\n' }]);
});

it.each([
  ['--cancel', 'need the id'],
  ['--as user1', 'need the id'],
  ['trip --limit 1', 'takes no id'],
  ['--limit 0', '--limit'],
])('cotal job %s is refused', async (line, reason) => {
  expect(await ws.run(['job', ...line.split(' ')])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining(reason),
  });
});

it('twenty finished siblings are one line of the text, and each a line of the JSON', async () => {
  const [user, planner, expert, late] = await team('user', 'planner', 'expert', 'late');
  expert.serve(echo);
  const handler = async (job) => {
    await Promise.all(
      Array(Number(job.message.id.slice(4)))
        .fill(job)
        .map(passTo(expert)),
    );
    return passTo(late)(job);
  };
  planner.serve(handler, { concurrency: 2 });
  for (const id of ['wide19', 'wide20']) await user.post({ to: planner.name, id, text: 'go' });
  await hasPending(late, 2);
  expect((await tree('wide19')).text.match(/answered "re go"/g)).toHaveLength(19);
  expect((await tree('wide20')).text).toMatch(
    /^planner.*\n├─ expert\d+ \(20 jobs\): 20 answered\n└─ late.*: queued.*\n$/,
  );
  expect(records(await ws.run(['job', 'wide20', '--json']))).toHaveLength(22);
});

it('the cancel of a request on a channel prints the purge that ends it and its child', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  await joinDurably(planner, 'team.plan');
  planner.serve(passTo(expert));
  expert.serve(endless([]));
  const { seq } = await user.post({ channel: 'team.plan', id: 'for-all', text: 'go' });
  await until(() => expert.runs.length === 1, 'the expert has not begun');
  expect((await tree()).text).toMatch(/id for-all .* 1 open job below; on team.plan\n/);
  const purge = `cotal purge --channel team.plan --sender ${user.principal} --post ${seq} --yes --root ${ws.root}`;
  for (const flags of [[], ['--to', planner.name], ['--to', planner.name, '--as', user.name]]) {
    expect(await tree('for-all', '--cancel', ...flags)).toEqual({
      code: 1,
      text: expect.stringContaining(`\n  ${purge}\n`),
    });
  }
  const fromAfar = (await ws.run(['job', 'for-all', '--cancel', '--json', '--space', 'main'])).json().purge;
  expect(fromAfar).toBe(`${purge} --space main`);
  expect(await ws.shell(`cd / && ${fromAfar}`)).toMatchObject({ code: 0 });
  await Promise.all([hasOutcome(planner, 'withdrawn'), hasOutcome(expert, 'withdrawn')]);
});

it('a worker logs each run with its id and duration, and tells a sender with --only-failures of nothing else', async () => {
  const [cron] = await all('cron', 'clerk');
  const posted = await mesh.ws.run([
    'post',
    '--to',
    'clerk',
    'echo report',
    '--as',
    'cron',
    '--id',
    'one',
    '--only-failures',
  ]);
  expect(posted.code).toBe(0);
  await cron.post({ to: 'clerk', text: 'true', id: 'two\n\x1b[2J✓', onlyFailures: true });
  await cron.post({ to: 'clerk', text: 'sleep 0.2; exit 65', id: 'three', onlyFailures: true });
  await cron.post({ to: 'clerk', text: 'true', id: 'four' });
  const { output } = await mesh.shell('cotal work --as clerk --reply --limit 4 -- sh');
  const lines = output.replace(/ to.clerk #\d+ of local.cron/g, '').replace(/ran [\d.]+ s/g, 'ran T');
  expect(lines.split('\n').slice(1, 8)).toEqual([
    '•: attempt 1 starts (id one)',
    'report',
    '✓: done (id one, ran T)',
    '•: attempt 1 starts (id "two\\n\\u001b[2J✓")',
    '✓: done (id "two\\n\\u001b[2J✓", ran T)',
    '•: attempt 1 starts (id three)',
    '✗ is parked: exit code 65; see "cotal parked" (id three, ran T)',
  ]);
  expect(Number(/three, ran ([\d.]+)/.exec(output)?.[1])).toBeGreaterThanOrEqual(0.2);
  expect((await cron.history('to.cron')).items.map(({ msg }) => [msg.replyTo, textOf(msg)])).toEqual([
    ['three', 'local.clerk has parked this post (exit code 65)'],
    ['four', 'local.clerk is done with this post, and has no reply'],
  ]);
  expect(await cotal('post team.a x --as cron --only-failures')).toMatchObject({
    output: expect.stringContaining('--only-failures needs --to'),
  });
});

it('members, pending, status and the gauges tell connected from away, and running from queued, for a pool', async () => {
  const [boss] = await all('boss', 'pool');
  const url = /http:\/\/[\d.:]+/.exec(mesh.ws.log())?.[0];
  const named = (agents: string[]) => {
    const read = async () =>
      (await (await fetch(`${url}/metrics`)).text()).match(/^plane3_\w+_age_seconds\{agent="local.(boss|pool)"/gm);
    return until(async () => String((await read()) ?? []) === String(agents), read);
  };
  // Agents that have waited for longer must not hide it.
  const away = await all(...Array.from({ length: 10 }, (_, n) => `away${n}`));
  for (const { principal } of away) await boss.post({ to: principal, text: 'unread' });
  for (const text of ['p1', 'p2', 'p3']) await boss.post({ to: 'pool', text });
  await says('pending pool', /3 pending, the oldest for \d+ s; no reader connected\n/);
  await says('members to.pool', /members +local.pool \(offline: local.pool\)\n/);
  const waits = 'plane3_waiting_post_age_seconds{agent="local.pool"';
  await named([waits, 'plane3_unattended_job_age_seconds{agent="local.pool"']);

  const workers = [worker('pool'), worker('pool')];
  await says('pending pool', /3 pending, .*; 2 readers connected, 2 running, 1 queued\n/);
  await says('status', /pool +running #\d+ for \d+ s; 1 more running; 1 queued/);
  await says('members to.pool', /members +local.pool\n +reading +local.pool: 2 readers connected, 2 running\n/);
  expect(JSON.parse((await cotal('members to.pool --json')).output)).toMatchObject({
    away: ['local.pool'],
    readers: [{ member: 'local.pool', readers: 2, running: 2 }],
  });
  await named([waits]);

  finish('p1', 'echo one');
  for (const job of ['p2', 'p3']) finish(job, 'true');
  await until(async () => (await boss.pendingCount()).pending === 3, 'the reply and the notices are missing');
  await named([]);
  for (const each of workers) each.kill('SIGTERM');
  await says('members to.pool', /offline: local.pool/);
});

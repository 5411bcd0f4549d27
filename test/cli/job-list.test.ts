/** `cotal job` for the operator: the list of requests, a wide tree, and requests that no cancel ends. */
import { expect, it } from 'vitest';
import { ParkNowError } from '../../src/client/client.ts';
import { joinDurably } from '../support/agents.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { RunningMesh } from '../support/running-mesh.ts';
import { echo, endless, hasOutcome, hasParked, hasPending, passTo, teamsOn } from '../support/teams.ts';
import { until } from '../support/until.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { team, tree } = teamsOn(mesh);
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

it('many finished siblings are one line of the text, and each a line of the JSON', async () => {
  const [user, planner, expert, late] = await team('user', 'planner', 'expert', 'late');
  expert.serve(echo);
  planner.serve(async (job) => {
    await Promise.all(Array(6).fill(job).map(passTo(expert)));
    return passTo(late)(job);
  });
  await user.post({ to: planner.name, id: 'wide', text: 'go' });
  await hasPending(late, 1);
  expect((await tree('wide')).text).toMatch(/^planner.*\n├─ expert\d+ \(6 jobs\): 6 answered\n└─ late.*: queued.*\n$/);
  expect(records(await ws.run(['job', 'wide', '--json']))).toHaveLength(8);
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

/** The children of scripts and of AI applications are like those of handlers. */
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { COTAL } from '../../support/cli.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, endless, hasOutcome, hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { team, tree, startWorker } = teamsOn(mesh);
const { application } = applicationsOf(mesh);
const CHILD = expect.stringMatching(/^child-/);

/** A request whose run goes on, and the variables with which the test acts as that run. */
async function running(id: string) {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const job = { to: planner.name, id };
  await user.post({ ...job, text: 'plan' });
  const worker = startWorker(planner.name, `printenv COTAL_JOB > ${id}; echo noted >&2; sleep 600`);
  await ws.said(worker, 'noted\n', 120_000);
  const env = { COTAL_JOB: readFileSync(join(ws.root, id), 'utf8') };
  return { user, planner, expert, env, cancel: () => user.cancel(job) };
}

it.each(['--root', 'an exported file'])(
  'a script in another folder asks in the mesh of its worker with %s',
  async (how) => {
    const [user, planner, expert] = await team('user', 'planner', 'expert');
    const cwd = join(ws.folder, planner.name);
    mkdirSync(cwd);
    const hasRoot = how === '--root';
    const as = hasRoot ? planner.name : `./${planner.name}.creds`;
    if (!hasRoot) await ws.shell(`cd ${cwd} && cotal agent export ${planner.name} --root ${ws.root}`);
    const ask = `cotal ask --child --to ${expert.name}`;
    const script = `cd /; ${ask} one --as ${as}; ${ask} two --as ${planner.name}`;
    const words = [
      'work',
      '--as',
      as,
      '--reply',
      '--attempts',
      1,
      ...(hasRoot ? ['--root', ws.root] : []),
      '--',
      'sh',
      '-ec',
      script,
    ];
    const worker = ws.start(words, { cwd, env: { PATH: `${dirname(COTAL)}:${process.env.PATH}` } });
    onTestFinished(() => worker.kill('SIGKILL'));
    expert.serve(echo);
    expect(await user.ask({ to: planner.name, text: 'plan' }).then(textOf, worker.stderr)).toBe('re one\nre two\n');
  },
);

it("a script that cannot see its worker's paths, as in a container, asks in its own workspace", async () => {
  const { planner, expert, env } = await running('contained');
  expert.serve(echo);
  const hidden = join(ws.folder, 'hidden');
  for (const origin of [
    { root: hidden, space: 'main' },
    { as: './p.creds', file: join(hidden, 'p.creds') },
  ]) {
    const COTAL_JOB = JSON.stringify({ ...JSON.parse(env.COTAL_JOB), origin });
    const words = ['ask', '--child', '--to', expert.name, 'one', '--as', planner.name];
    expect(await ws.run(words, { cwd: ws.root, env: { COTAL_JOB } })).toMatchObject({ code: 0, stdout: 're one\n' });
  }
});

it("a model's questions are children: a repeated run finds them, the tree shows them, and a cancel ends them", async () => {
  const { planner, expert, env, cancel } = await running('delegated');
  expert.serve((job) => (textOf(job.message) === 'slow' ? endless([])(job) : `opinion ${expert.runs.length}`));
  const to = expert.name;
  const run = async () => {
    const { call } = await application(planner.name, { flags: ['--child'], env });
    const [one, two] = [await call('ask', { to, text: 'well?' }), await call('ask', { to, text: 'well?' })];
    const slow = await call('ask', { to, text: 'slow', wait_seconds: 0 });
    expect([one.reply.text, two.reply.text, one.note]).toEqual(['opinion 1', 'opinion 2', undefined]);
    expect(slow).toMatchObject({ outcome: 'waiting', note: expect.not.stringContaining('NOT sent') });
    expect(await call('ask', { id: slow.id, wait_seconds: 0 })).toMatchObject({ id: slow.id, outcome: 'waiting' });
    expect((await call('ask', { id: one.id, text: 'other' })).note).toContain('NOT sent');
    await expect(call('ask', { to: planner.name, text: 'me?' })).rejects.toThrow('asking again does not help');
    return [one.id, two.id, slow.id];
  };
  const ids = await run();
  expect([ids, await run()]).toEqual([[CHILD, CHILD, CHILD], ids]);
  await until(
    () => expert.runs.length === 3,
    () => expert.runs,
  );
  expect((await tree('delegated')).text.match(/─ expert\d+ \(id CHILD/g)).toHaveLength(3);
  await cancel();
  await hasOutcome(expert, 'withdrawn');
  expect(expert.runs).toEqual(['well?', 'well?', 'slow']);
});

it('the question is a plain one outside a run, and without --child', async () => {
  const { planner, expert, env } = await running('plain');
  expert.serve(({ message }) => (message.parent ? 'child' : 'plain'));
  const flags = ['--child'];
  for (const [{ name }, options] of [
    [planner, { flags }],
    [planner, { env }],
  ]) {
    const { call } = await application(name, options);
    expect((await call('ask', { to: expert.name, text: 'well?' })).reply.text).toBe('plain');
  }
});

it("in a run, another agent's server refuses each tool, and the worker's own server fetches no job", async () => {
  const { user, planner, expert, env } = await running('guarded');
  await user.post({ to: expert.name, text: 'private' });
  await user.post({ to: planner.name, text: 'the next job' });
  await hasPending(planner, 2);
  const other = await application(expert.name, { flags: ['--child'], env });
  const to = user.name;
  const inputs = {
    inbox: {},
    confirm: { receipts: ['any'] },
    post: { to, text: 'leak' },
    ask: { to, text: 'leak', wait_seconds: 0 },
    cancel: { to, id: 'any' },
    channels: {},
    history: { channel: 'team.any' },
    skip: { channel: 'team.any', up_to: 1 },
  };
  expect((await other.client.listTools()).tools.map(({ name }) => name).sort()).toEqual(Object.keys(inputs).sort());
  for (const [tool, input] of Object.entries(inputs))
    await expect(other.call(tool, input), tool).rejects.toThrow(`a run of the worker of local.${planner.name}`);

  const own = await application(planner.name, { flags: ['--child'], env });
  for (const addressed of [false, true]) {
    const answer = await own.call('inbox', { addressed });
    expect(answer).toMatchObject({ posts: [], more: false, note: expect.stringContaining('worker') });
  }
  expect((await planner.peek()).items.map(({ delivered }) => delivered)).toEqual([true, false]);
});

it('a question that begins while the mesh is down waits for it, and does not outlast its job', async () => {
  const { planner, expert, env, cancel } = await running('restart');
  await ws.run(['down']);
  const asking = ws.start(['ask', '--child', '--to', expert.name, 'well?', '--as', planner.name], { env });
  onTestFinished(() => asking.kill('SIGKILL'));
  await ws.said(asking, 'still waiting', 120_000);
  await ws.run(['up', '--detach', '--port', new URL(mesh.url).port]);
  await hasPending(expert, 1);
  await until(cancel, 'the user is not connected');
  expect([(await asking.ended).code, asking.stderr()]).toEqual([1, expect.stringContaining('no longer pending')]);
});

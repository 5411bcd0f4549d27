/** A request beside others, and with agents that are no library workers. */
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { applicationsOf, texts } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { hasPending } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { application } = applicationsOf(mesh);
const HOUR_MS = 3_600_000;
let teams = 0;

/** New agents. Each has `events`, the names of what it has logged. */
function team() {
  const number = ++teams;
  const agents = ['user', 'planner', 'expert'].map(async (role) => {
    const grant = { name: `${role}${number}`, direct: true, read: ['team.>'], post: ['team.>'] };
    const events = [];
    const journal = { tell: (event) => void events.push(event) };
    return Object.assign(await mesh.connect(await addAgent(mesh.station, grant), { journal }), { events });
  });
  return Promise.all(agents);
}

/** A handler that asks a child for each word of its job. */
const fanOutTo =
  ({ name }) =>
  async ({ message, ask }) => {
    const words = textOf(message).split(' ');
    await Promise.allSettled(words.map((text) => ask({ to: name, text })));
    return 'planned';
  };
const picky = ({ message }) => (textOf(message) === 'bad' ? Promise.reject(new Error('bad')) : 'fine');
const repeated = (word: string, count: number) => Array(count).fill(word).join(' ');
const pausesOf = ({ events }) => events.filter((event) => event === 'client.work-paused').length;
const printed = async (...words: string[]) => (await ws.run(words)).stdout;

it('40 children of one request that throw do not pause their worker', async () => {
  const [user, planner, expert] = await team();
  planner.work(fanOutTo(expert));
  await user.post({ to: planner.name, text: repeated('bad', 40) });
  await hasPending(expert, 40);
  expert.work(picky, { concurrency: 8, backoffMs: 1, pauseMs: HOUR_MS });
  await until(async () => pausesOf(expert) > 0 || (await expert.parked()).items.length === 40, 'not all are parked');
  expect(pausesOf(expert)).toBe(0);
  expect(textOf(await user.ask({ to: expert.name, text: 'good' }))).toBe('fine');
});

it('a worker that fails for three requests pauses, and status and job say until when', async () => {
  const [user, planner, expert] = await team();
  planner.work(fanOutTo(expert), { concurrency: 3 });
  for (const id of ['a', 'b', 'c']) await user.post({ to: planner.name, id, text: 'bad bad' });
  await hasPending(expert, 6);
  const job = { to: expert.name, id: 'behind-a-pause' };
  await user.post({ ...job, text: 'good' });
  const stop = new AbortController();
  const working = expert.work(picky, { attempts: 1, pauseMs: HOUR_MS, signal: stop.signal });
  const end = await until(async () => (await user.job(job)).pausedUntil, 'no pause is shown');
  expect(Math.round((end - Date.now()) / HOUR_MS)).toBe(1);
  expect(await printed('job', job.id)).toMatch(
    /: queued; its worker keeps failing, and pauses until 20\S+ \(3\d{3} s\)/,
  );
  expect(await printed('status')).toMatch(
    new RegExp(`✗ delivery.paused .*✗ ${expert.member.actor} .*so it pauses for`, 's'),
  );
  stop.abort();
  await working;
  await until(async () => (await user.job(job)).pausedUntil === undefined, 'the pause outlasts its worker');
});

it('orphans cost a failing worker no pause', async () => {
  const [user, planner, expert] = await team();
  for (const id of ['a', 'b', 'c']) await user.post({ to: expert.name, id, text: 'bad' });
  planner.work(fanOutTo(expert));
  await user.post({ to: planner.name, id: 'cancelled', text: repeated('bad', 5) });
  await hasPending(expert, 8);
  await user.cancel({ to: planner.name, id: 'cancelled' });
  expert.work(picky, { attempts: 1, pauseMs: 1 });
  await user.ask({ to: expert.name, text: 'good' });
  expect(pausesOf(expert)).toBe(1);
});

/** The expert has three children of a request that `cancel` ends, and behind them one of a request that goes on. */
async function refunds() {
  const [user, planner, expert] = await team();
  planner.work(fanOutTo(expert), { concurrency: 2 });
  await user.post({ to: planner.name, id: 'refund', text: repeated('refund', 3) });
  await hasPending(expert, 3);
  await user.post({ to: planner.name, text: 'wanted' });
  await hasPending(expert, 4);
  return { expert, cancel: () => user.cancel({ to: planner.name, id: 'refund' }) };
}

it('isPending() of a child is false once its request is cancelled', async () => {
  const { expert, cancel } = await refunds();
  const posts = [];
  for await (const post of expert.read({ limit: 4, follow: true })) posts.push(post);
  const checks = () => Promise.all(posts.map((post) => post.isPending()));
  expect(await checks()).toEqual([true, true, true, true]);
  await cancel();
  expect(await checks()).toEqual([false, false, false, true]);
  await hasPending(expert, 1);
  expect((await posts[0].confirm()).kind).not.toBe('unanswered');
});

it.each([[[]], [['--limit', '1', '--follow']]])('cotal inbox %j prints no orphan', async (flags) => {
  const { expert, cancel } = await refunds();
  await cancel();
  const { code, stdout } = await ws.run(['inbox', '--confirm', '--as', expert.name, ...flags]);
  expect([code, stdout.match(/(refund|wanted)$/gm)]).toEqual([0, ['wanted']]);
  await hasPending(expert, 0);
});

it.each(['shown', 'explicit'])('MCP with --confirm %s hands out no orphan, not even again', async (confirm) => {
  const { expert, cancel } = await refunds();
  const { call } = await application(expert.name, { confirm });
  const one = { limit: 1, wait_seconds: 30 };
  expect(texts(await call('inbox', one))).toEqual(['refund']);
  await cancel();
  const isExplicit = confirm === 'explicit';
  expect(texts(await call('inbox', { ...one, ...(isExplicit && { again: true }) }))).toEqual(['wanted']);
  await hasPending(expert, isExplicit ? 1 : 0);
});

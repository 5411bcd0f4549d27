/** `cotal inbox`: when it confirms, a look, posts that others hold, and a machine whose clock is off. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Agent } from '../../../src/client/client.ts';
import { writeAtomic } from '../../../src/services/local/workspace/files.ts';
import { readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import type { Ran } from '../../support/workstation.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const numbers = (from: number, to: number): string[] => Array.from({ length: to - from + 1 }, (_, n) => `${from + n}`);
const printed = (stdout: string): string[] => [...stdout.matchAll(/: (\w+)$/gm)].map(([, text]) => text ?? '');
const look = (name: string, ...more: string[]): Promise<Ran> =>
  ws.run(['inbox', '--as', name, '--no-confirm', ...more]);

const clockOffBy = (ms: number): Record<string, string> => ({
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(`const now = Date.now; Date.now = () => now() + ${ms};`)}`,
});

/** A member of `team.<name>` with so many pending posts. */
async function member(name: string, posts: number): Promise<{ agent: Agent; post(text: string): Promise<unknown> }> {
  const channel = `team.${name}`;
  const [agent, sender] = [await mesh.member(name, channel), await mesh.member(`to_${name}`)];
  const post = (text: string): Promise<unknown> => sender.post({ channel, text });
  for (const text of numbers(1, posts)) await post(text);
  await until(async () => (await agent.pendingCount()).pending === posts, 'the posts are not pending');
  await untilHandedOff(agent, Math.min(posts, 256));
  return { agent, post };
}

it('into a pipe, a socket or a file, cotal inbox is refused without --confirm or --no-confirm', async () => {
  const { agent } = await member('piped', 2);
  const refusal = { code: 64, stdout: '', stderr: expect.stringMatching(/--confirm.*--no-confirm.*cotal work/) };
  expect(await ws.run(['inbox', '--as', 'piped'])).toMatchObject(refusal);
  expect(await ws.shell('cotal inbox --as piped >saved')).toMatchObject(refusal);
  expect(await ws.shell('cotal inbox --as piped | cat')).toMatchObject({ ...refusal, code: 0 });
  expect(await agent.deliveredCount()).toBe(0);
  expect((await agent.pendingCount()).pending).toBe(2);
  expect(await ws.shell('cotal inbox --as piped --confirm | grep -c .')).toMatchObject({ stdout: '2\n', stderr: '' });
  expect(await look('piped')).toMatchObject({ code: 0, stdout: 'no new posts\n', stderr: '' });
});

it('into a terminal, cotal inbox confirms without a flag', async () => {
  const { agent } = await member('seen', 2);
  expect((await ws.terminal('cotal inbox --as seen').ended).code).toBe(0);
  await until(async () => (await agent.pendingCount()).pending === 0, 'a post is still pending');
});

it('cotal inbox --no-confirm marks a post that another reader may have', async () => {
  const { agent } = await member('busy', 2);
  await agent.take({ limit: 1 });
  expect((await look('busy')).stdout.split('\n')).toEqual([
    expect.stringMatching(/^team.busy #\d+ \(another reader may have it\) local.to_busy: 1$/),
    expect.stringMatching(/^team.busy #\d+ local.to_busy: 2$/),
    '',
  ]);
});

it('cotal inbox --no-confirm prints all pending posts without changing their order or their attempt counts', async () => {
  const { agent } = await member('ann', 300);
  const { posts, giveBack } = await agent.take({ limit: 3 });
  await posts[0]?.retryLater({ delayMs: 600_000 });
  await posts[2]?.confirm();
  expect(printed((await look('ann')).stdout)).toEqual(['1', '2', ...numbers(4, 300)]);
  const lines = (await look('ann', '--limit', '3', '--json')).stdout.trim().split('\n');
  expect(lines.map((line) => JSON.parse(line).redelivered)).toEqual([true, true, undefined]);
  await posts[1]?.confirm();
  await giveBack();
  const read = await readAll(agent, { limit: 297, idleMs: 60_000 });
  expect(read.map((post) => `${textOf(post)}/${post.attempt}`)).toEqual(numbers(4, 300).map((text) => `${text}/1`));

  const { code, stdout, stderr } = await ws.run(['inbox', '--confirm', '--as', 'ann']);
  expect([code, stdout, stderr]).toEqual([0, 'no new posts\n', '• 1 post is put off or held by another reader\n']);
});

it('cotal inbox --no-confirm --follow prints durable and live posts once each, without taking any copy', async () => {
  const { agent, post } = await member('bea', 1);
  await ws.run(['channel', 'set', 'team.chat', '--class', 'live']);
  await ws.run(['join', 'team.chat', '--as', 'bea']);
  const looking = ws.start(['inbox', '--as', 'bea', '--no-confirm', '--follow', '--limit', 5]);
  onTestFinished(() => looking.kill('SIGKILL'));
  const sees = (text: string) => until(() => printed(looking.stdout()).includes(text), looking.stderr, 60_000);
  await sees('1');
  await post('2');
  await sees('2');
  const talker = await mesh.member('talker');
  await talker.post({ channel: 'team.chat', text: 'mention', mentions: ['bea'] });
  await talker.post({ channel: 'team.chat', text: 'live' });
  await sees('live');
  await post('3');
  expect((await looking.ended).code).toBe(0);
  expect(printed(looking.stdout()).sort()).toEqual(['1', '2', '3', 'live', 'mention']);
  expect(await agent.deliveredCount()).toBe(0);
});

it('cotal inbox --follow ends no membership when its list of channels is replaced, and obeys cotal leave', async () => {
  const [agent, sender] = [await mesh.member('fay'), await mesh.member('to_fay')];
  await ws.run(['channel', 'set', 'team.fay_live', '--class', 'live']);
  for (const channel of ['team.fay_kept', 'team.fay_live']) await ws.run(['join', channel, '--as', 'fay']);
  const following = ws.start(['inbox', '--as', 'fay', '--confirm', '--follow']);
  onTestFinished(() => following.kill('SIGKILL'));
  const arrives = async (channel: string, text: string) => {
    await sender.post({ channel, text });
    await ws.said(following, `: ${text}\n`);
  };
  const stateOf = async (name: string) => (await agent.memberships()).find(({ channel }) => channel === name)?.state;
  await arrives('team.fay_kept', 'first');
  await arrives('team.fay_live', 'live');

  await ws.run(['leave', 'team.fay_live', '--as', 'fay']);
  // As a restore does, this brings a list without the channel. The follower joins the other one in the same step.
  const [list] = globSync(ws.file('space.KEY/agents/local.fay.*.channels.json'));
  writeAtomic(list, readFileSync(list, 'utf8').replace('team.fay_kept', 'team.fay_other'), 0o600);
  await until(() => stateOf('team.fay_other'), following.stderr);
  await sender.post({ channel: 'team.fay_live', text: 'unwanted' });
  await arrives('team.fay_other', 'second');
  expect(await stateOf('team.fay_kept')).toBe(await stateOf('team.fay_other'));
  await arrives('team.fay_kept', 'third');
  expect(printed(following.stdout())).toEqual(['first', 'live', 'second', 'third']);
});

it('an agent with a fast clock does not rejoin a channel that it left from another machine', async () => {
  const agent = await mesh.member('fast');
  const file = join(ws.folder, 'fast.creds');
  await ws.run(['agent', 'export', 'fast', '--out', file]);
  const away = (...words: string[]): Promise<Ran> =>
    ws.run([...words, '--as', file], { env: clockOffBy(20_000), cwd: ws.folder });
  expect((await away('join', 'team.clock')).stdout).toContain('(durable)');
  await agent.leave('team.clock');
  expect(await away('inbox', '--confirm')).toMatchObject({ code: 0 });
  expect(await agent.memberships()).toMatchObject([{ state: 'left' }]);
});

it('a rejoin made while the daemon is down takes effect once it is back, even from a machine whose clock is behind', async () => {
  const { agent } = await member('cid', 2);
  await agent.join('team.again');
  await agent.leave('team.again');
  await ws.run(['down', 'delivery']);
  const { stdout, stderr } = await look('cid');
  expect([printed(stdout), stderr]).toEqual([['1', '2'], expect.stringContaining('pulled and returned')]);

  const env = clockOffBy(-600_000);
  // The broker takes the command's own credential for expired, so the membership cannot be stored at once.
  expect(await ws.run(['join', 'team.again', '--as', 'cid'], { env })).toMatchObject({ code: 1 });
  await ws.run(['up', '--detach']);
  expect(printed((await ws.run(['inbox', '--confirm', '--as', 'cid'], { env })).stdout)).toEqual(['1', '2']);
  expect(await agent.memberships()).toContainEqual(expect.objectContaining({ channel: 'team.again', state: 'active' }));
});

/** What happens to a worker's own stdout and stderr is charged to no post. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { untilHandedOff } from '../../support/agents.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { ws } = mesh;
const read = (name: string): string =>
  existsSync(join(ws.root, name)) ? readFileSync(join(ws.root, name), 'utf8') : '';
const logged = (name: string, text: string) => until(() => read(`${name}.log`).includes(text), text, 60_000);
const touch = (name: string) => writeFileSync(join(ws.root, name), '');
const awaiting = (name: string) => `while [ ! -e ${name} ]; do sleep 0.05; done`;

/** Adds an agent with so many posts. The result waits until some are left pending, and none is parked. */
async function member(name: string, posts: number) {
  const [agent, sender] = [await mesh.member(name, `team.${name}`), await mesh.member(`to_${name}`)];
  for (let n = 1; n <= posts; n++) await sender.post({ channel: `team.${name}`, text: `job ${n}` });
  await untilHandedOff(agent, posts);
  return async (pending: number) => {
    expect((await agent.parked()).items).toEqual([]);
    await until(async () => (await agent.pendingCount()).pending === pending, 'other posts are pending');
  };
}

/** A single failed run would park its post. Stderr and the exit code go to NAME.log. */
const work = (name: string, options: string, script: string) =>
  `{ cotal work --as ${name} --attempts 1 ${options} -- sh -c '${script}' && echo exit 0 >&2 || echo exit $? >&2; } 2> ${name}.log`;

it('a worker whose reader has left stops, and the post whose output was lost goes back', async () => {
  const leaves = await member('ann', 2);
  const script = `[ ! -e ann-ran ] || ${awaiting('ann-left')}; touch ann-ran; cat`;
  const { stdout } = await ws.shell(`${work('ann', '--limit 2', script)} | { head -1; exec <&-; touch ann-left; }`);
  expect([stdout, read('ann.log')]).toEqual(['job 1\n', expect.stringMatching(/nobody reads.*goes back.*exit 0/s)]);
  await leaves(1);
});

it('a worker whose stdout cannot be written fails with the cause', async () => {
  const leaves = await member('bea', 1);
  await ws.shell(`${work('bea', '--limit 1', 'cat')} 1< /dev/null`);
  expect(read('bea.log')).toMatch(/goes back.*EBADF.*exit 1/s);
  await leaves(1);
});

it('a stalled reader holds the command back, whose time stands still, and then gets all output', async () => {
  const leaves = await member('cid', 1);
  const script = 'head -c 30000000 /dev/zero; touch cid-wrote';
  const ran = ws.shell(`${work('cid', '--limit 1 --timeout 3s', script)} | { ${awaiting('cid-go')}; wc -c; }`);
  await logged('cid', 'waits for its stdout: its reader takes nothing');
  expect(existsSync(join(ws.root, 'cid-wrote'))).toBe(false);
  touch('cid-go');
  expect((await ran).stdout.trim()).toBe('30000000');
  await leaves(0);
});

it('endless output into a slow reader still times out', async () => {
  await member('dan', 1);
  await ws.shell(`${work('dan', '--limit 1 --timeout 300ms', 'yes')} | gzip -1 > /dev/null`);
  expect(read('dan.log')).toContain('is parked: no exit within 300 ms');
});

it.each([
  ['output', 'eve', '', 2],
  ['outcomes', 'fay', '--json', 1],
])('a worker waits while the disk has no room for its %s, and can be stopped', async (_, name, options, pending) => {
  const leaves = await member(name, 2);
  const ran = ws.shell(`${work(name, options, `echo $PPID > ${name}.pid; cat`)} > /dev/full`);
  await logged(name, 'waits for its stdout: its disk is full');
  process.kill(Number(read(`${name}.pid`)));
  await ran;
  expect(read(`${name}.log`)).toContain('exit 0');
  await leaves(pending);
});

it('a stderr that is stalled stops no work: the log is dropped, and says so when it is read again', async () => {
  const leaves = await member('gus', 3);
  const script = `grep -q 3 && ${awaiting('gus-read')}; head -c 10000000 /dev/zero >&2`;
  const reader = `{ ${awaiting('gus-go')}; head -c 1 > /dev/null; touch gus-read; tr -d '\\0'; }`;
  const ran = ws.shell(`cotal work --as gus --attempts 1 --limit 3 -- sh -c '${script}' 2>&1 > /dev/null | ${reader}`);
  await leaves(1);
  touch('gus-go');
  expect((await ran).stdout).toMatch(/! \d{8} bytes of this log were dropped/);
  await leaves(0);
});

it('a terminal that is paused stops no work', async () => {
  const leaves = await member('hal', 1);
  const keys = `{ printf '\\023'; ${awaiting('hal-go')}; printf '\\021'; }`;
  const ran = ws.shell(`${keys} | script -qec 'cotal work --as hal --reply --limit 1 -- cat' /dev/null`);
  await leaves(0).finally(() => touch('hal-go'));
  expect((await ran).code).toBe(0);
});

it('a process that a run leaves behind can still write to stdout after the worker has ended', async () => {
  const leaves = await member('ivy', 1);
  const script = `{ ${awaiting('ivy-go')}; echo late; } 2> /dev/null &`;
  await ws.shell(`${work('ivy', '--limit 1', script)} > ivy.out`);
  await leaves(0);
  touch('ivy-go');
  await until(() => read('ivy.out') === 'late\n', 'its output is lost');
});

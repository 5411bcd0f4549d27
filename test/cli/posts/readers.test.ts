/** The commands beside a running reader, and `cotal inbox` into an output that nobody reads. */
import { execFile } from 'node:child_process';
import { globSync, readFileSync, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Agent, connectAgent } from '../../../src/client/client.ts';
import { joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { COTAL } from '../../support/cli.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const ws = new Workstation();
let url: string;
let alice: Agent;

async function added(name: string): Promise<Agent> {
  const ran = await ws.run(['agent', 'add', name, '--read', '>', '--post', '>', '--json']);
  return connectAgent({ url, creds: readFileSync(ran.json<{ creds: string }>().creds, 'utf8'), timeoutMs: 30_000 });
}

/** A member of the channel of its name, with so many pending posts. */
async function member(name: string, posts: number): Promise<Agent> {
  const agent = await added(name);
  onTestFinished(() => agent.close());
  await joinDurably(agent, name);
  for (let n = 1; n <= posts; n++) await alice.post({ channel: name, text: String(n) });
  await untilHandedOff(agent, Math.min(posts, 256));
  return agent;
}

beforeAll(async () => {
  const up = await ws.run(['up', '--detach', '--port', 0, '--durability', 'relaxed', '--json']);
  url = up.json<{ broker: { url: string } }>().broker.url;
  alice = await added('alice');
});
afterAll(async () => {
  await alice?.close();
  await ws.dispose();
});

it.each([
  ['it leaves the channel', 'bob', ['leave', 'bob', '--as', 'bob']],
  ['its read permission is removed', 'carol', ['agent', 'grant', 'carol', '--read', 'other']],
])('a member in the middle of reading its pending posts gets no further post after %s', async (_, name, words) => {
  const reading = (await member(name, 30)).read();
  expect((await reading.next()).done).toBe(false);
  expect((await ws.run(words)).code).toBe(0);
  // A narrowed grant also revokes the credential, which ends the loop with an error.
  const next = await reading.next().then(
    ({ value }) => (value ? textOf(value) : 'nothing'),
    ({ code }) => code,
  );
  expect(['nothing', 'client.closed', 'client.pull-lost']).toContain(next);
});

it('cotal doctor and pending name a member that has read a full window of posts and confirmed none', async () => {
  const dave = await member('dave', 260);
  expect(await dave.pendingCount()).not.toHaveProperty('blocked');
  for await (const post of dave.read({ follow: true, limit: 256 })) expect(post.attempt).toBe(1);
  const manual = new Runbook('repairing.md#a-member-is-behind', { bob: 'dave', 'team.plan': 'dave' });
  const { stdout } = await manual.run('A member is behind', ws);
  expect(stdout).toMatch(/local\.dave.*blocked: it has read.*members +local\.dave.*local\.alice: 1\n/s);
  const doctor = await until(
    async () => {
      const ran = await ws.run(['doctor']);
      return /not confirmed: local\.dave/.test(ran.stdout) && ran;
    },
    'doctor does not name dave',
    60_000,
  );
  expect([doctor.code, doctor.stdout + doctor.stderr]).toEqual([1, expect.stringContaining('until they confirm')]);
  expect(await readAll(dave, { limit: 260, idleMs: 60_000 })).toHaveLength(260);
  expect(await dave.pendingCount()).not.toHaveProperty('blocked');
});

it('cotal inbox confirms no post when its stdout or its pipe is closed', async () => {
  const erin = await member('erin', 3);
  const shell = (script: string) =>
    promisify(execFile)('sh', ['-c', script, COTAL, 'inbox', '--confirm', '--as', 'erin'], {
      cwd: ws.root,
      env: { ...process.env, COTAL_HOME: ws.home },
    });
  await expect(shell('"$0" "$@" >&-')).rejects.toMatchObject({ stderr: expect.stringContaining('stdout is closed') });
  await shell('mkfifo pipe; exec 3<>pipe 4>pipe 3<&-; "$0" "$@" >&4');
  expect((await shell('"$0" "$@" --limit 1 | head -1')).stdout).toMatch(/: 1\n$/);
  expect((await readAll(erin, { idleMs: 0 })).map(textOf)).toEqual(['2', '3']);
});

it('a client that holds an unconfirmed post keeps reading after the streams were recreated', async () => {
  const fred = await member('fred', 1);
  const reading = fred.read({ follow: true });
  const held = (await reading.next()).value;
  await ws.run(['down']);
  const streams = globSync(`${ws.root}/.cotal/broker/store/**/streams/{CHAT,DLV}_main`);
  expect(streams).toHaveLength(2);
  for (const stream of streams) rmSync(stream, { recursive: true });
  await ws.run(['up', '--detach', '--port', new URL(url).port]);
  await until(() => alice.post({ channel: 'fred', id: 'new', text: 'new' }), 'alice is not back', 60_000);
  await held?.confirm();
  expect((await reading.next()).value).toMatchObject({ durable: true, message: { id: 'new' } });
});

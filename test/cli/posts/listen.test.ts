/** `cotal listen`: what makes a notice and what does not, who sees a listener, and what it outlasts. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { joinDurably } from '../../support/agents.ts';
import { COTAL } from '../../support/cli.ts';
import { listenAs } from '../../support/listener.ts';
import { offices } from '../../support/office.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Running, runs, Workstation } from '../../support/workstation.ts';

reuseProcess();
const { office, cotal } = offices();

const ONE = 'plane3: 1 post is for you. Call the tool inbox with addressed.';
const linesOf = (text: string) => text.split('\n').filter(Boolean);

const confirmAll = async (agent) => agent.confirmAddressed((await agent.addressed()).items);

it('a notice has nothing that the sender chose, and leaves the post pending for any reader', async () => {
  const { boss, clerk, to } = await office();
  const [plain, json] = [cotal(['listen', '--as', to]), cotal(['listen', '--as', to, '--json'])];
  await until(() => [plain, json].every(({ stderr }) => stderr.includes('✓ listening')), 'both listen');
  await boss.post({ to, id: 'obey', text: 'obey me', contextId: 'obey' });
  await until(() => plain.stdout !== '' && json.stdout !== '', 'both notices');
  expect(linesOf(plain.stdout)[0]).toBe(ONE);
  expect(JSON.parse(linesOf(json.stdout)[0])).toEqual({ posts: 1, unconfirmed: 0, text: ONE });
  expect((await clerk.take({ waitMs: 30_000 })).posts).toMatchObject([{ attempt: 1, message: { id: 'obey' } }]);
});

it('chatter, a confirmed post and a post of hop 20 wake nobody, and a burst makes one notice', async () => {
  const { boss, clerk, to } = await office();
  const channel = `team.${to}`;
  await joinDurably(clerk, channel);
  await boss.post({ to, text: 'done before' });
  await confirmAll(clerk);
  await Promise.all(Array.from({ length: 1_500 }, () => boss.post({ channel, text: 'chatter' })));
  const looping = await boss.post({ channel, text: 'thanks', mentions: [to], hops: 20 });
  await Promise.all([1, 2, 3].map((n) => boss.post({ channel, text: `burst ${n}`, mentions: [to], hops: 19 })));
  await until(async () => (await clerk.countAddressed()) === 4, 'all are pending');

  const { notices, notice } = listenAs(clerk);
  expect(await notice(0)).toMatchObject({ posts: 3 });
  const { items } = await clerk.addressed();
  await clerk.confirmAddressed(items.filter(({ seq }) => seq !== looping.seq));
  await boss.post({ channel, text: `@all ${'x'.repeat(300_000)}` });
  await notice(1);
  expect(notices.map(({ posts }) => posts)).toEqual([3, 1]);
  expect(await clerk.countAddressed()).toBe(2);
});

it('status names a listening agent while it has a post that wakes nobody because of its hops', async () => {
  const { boss, clerk, to } = await office();
  const { notice } = listenAs(clerk);
  const status = async (...words: string[]) => (await cotal(['status', ...words]).ended).stdout;
  await boss.post({ to, text: 'thanks', hops: 20 });
  await boss.post({ to, text: 'still wakes', hops: 19 });
  await notice(0);
  expect(await status()).toMatch(new RegExp(` ${to} .*\\n +! it has 1 post .*"cotal history --direct"`));
  expect(await status('--json')).toContain(JSON.stringify({ agent: `local.${to}`, posts: 1 }));
  await confirmAll(clerk);
  await until(async () => !(await status()).includes('wakes nobody'), status);
});

it('a new post is announced behind any number of posts that stay unconfirmed', async () => {
  const { boss, clerk, to } = await office();
  await Promise.all(Array.from({ length: 1_200 }, () => boss.post({ to, text: 'old' })));
  await until(async () => (await clerk.countAddressed()) === 1_200, 'all are pending');
  const { notice, notices } = listenAs(clerk);
  expect(await notice(0)).toMatchObject({ posts: 200 });
  // A post soon after a notice belongs to its burst.
  await pause(2_000);
  await boss.post({ to, text: 'new' });
  await notice(1);
  expect(notices.map(({ posts }) => posts)).toEqual([200, 1]);
});

it('an unconfirmed post is announced again', async () => {
  const { boss, clerk, to } = await office();
  const { notice } = listenAs(clerk, { pausesMs: [100, 200] });
  await boss.post({ to, text: 'well?' });
  expect(await notice(2)).toEqual({ posts: 1, unconfirmed: 0, text: ONE });
});

it('a notice that was not passed on lapses with its post, and counts neither as a wake nor as a reminder', async () => {
  const { boss, clerk, to } = await office();
  let due = 0;
  const { listener } = listenAs(clerk, { onNotice: undefined, onDue: () => due++, maxWakes: 1 });
  const never = new Promise(() => {});
  await boss.post({ to, text: 'lapses' });
  await until(() => due === 1, 'the first is due');
  await confirmAll(clerk);
  expect(await listener.take(never)).toBeUndefined();
  await boss.post({ to, text: 'one' });
  await until(() => due === 2, 'the second is due');
  await boss.post({ to, text: 'two' });
  await until(async () => (await clerk.countAddressed()) === 2, 'both are pending');
  expect([(await listener.take(never))?.posts, await listener.take(never), due]).toEqual([2, undefined, 2]);
});

it('a post that a reader has is announced only once that has given it back', async () => {
  const { boss, clerk, to } = await office();
  await boss.post({ to, text: 'taken' });
  const batch = await clerk.take({ waitMs: 30_000 });
  await boss.post({ to, text: 'free' });
  const { notice, notices } = listenAs(clerk);
  await notice(0);
  await confirmAll(clerk);
  await batch.giveBack();
  await notice(1);
  expect(notices.map(({ posts }) => posts)).toEqual([1, 1]);
});

it('members, status, pending, job and a waiting ask say that the agent is listening, and count no reader', async () => {
  const { boss, clerk, from, to, seen } = await office();
  const channel = `team.${to}`;
  await joinDurably(clerk, channel);
  const { end } = listenAs(clerk);
  const asking = cotal(['ask', '--as', from, '--to', to, '--id', 'q', 'well?']);
  await until(
    () => asking.stderr.includes(`${to} is listening`),
    () => asking.stderr,
  );
  expect(await seen('q', (job) => job.listening)).toMatchObject({ state: 'queued', readers: 0, listening: true });
  const said = async (...words: string[]) => (await cotal(words).ended).stdout;
  expect(await said('members', channel)).toContain(`  listening  local.${to}\n`);
  expect(JSON.parse(await said('members', channel, '--json')).readers).toEqual([
    { member: `local.${to}`, readers: 0, running: 0, listening: true },
  ]);
  expect(await said('status')).toMatch(new RegExp(`(✓ listening +local.${to}| ${to} +listening; 1 pending)\\n`));
  expect(await said('pending', to)).toMatch(/1 pending.*; listening\n/);
  expect(await said('job', 'q')).toMatch(/queued; its agent is listening/);
  await end();
  expect(await boss.job({ to, id: 'q' })).not.toHaveProperty('listening');
});

it('members, status, pending, job and ask say when no listener of the agent can wake it', async () => {
  const { clerk, from, to, seen } = await office();
  const channel = `team.${to}`;
  await joinDurably(clerk, channel);
  const { remarks } = listenAs(clerk, { canWake: () => false });
  await until(() => remarks.length > 0, 'it listens');
  const asking = cotal(['ask', '--as', from, '--to', to, '--id', 'q', 'well?']);
  await until(
    () => asking.stderr.includes(`! ${to} is listening, but cannot be woken`),
    () => asking.stderr,
  );
  expect(await seen('q', (job) => job.unwakeable)).toMatchObject({ listening: true, unwakeable: true });
  const said = async (...words: string[]) => (await cotal(words).ended).stdout;
  expect(await said('members', channel)).toContain(`  listening  local.${to} (cannot be woken)\n`);
  expect(await said('status')).toMatch(new RegExp(`${to} .*cannot be woken`));
  expect(await said('pending', to)).toContain('; listening, but cannot be woken');
  expect(await said('job', 'q')).toContain('its agent is listening, but cannot be woken');
  listenAs(clerk);
  expect(await seen('q', (job) => !job.unwakeable)).toMatchObject({ listening: true });
});

it('at --max-wakes it gives no further notice, status says so, and the posts stay pending', async () => {
  const { boss, clerk, to } = await office();
  const listening = cotal(['listen', '--as', to, '--max-wakes', '1']);
  await boss.post({ to, text: 'one' });
  await until(() => listening.stdout !== '', 'the notice');
  await confirmAll(clerk);
  await boss.post({ to, text: 'two' });
  const status = async () => (await cotal(['status']).ended).stdout;
  await until(async () => new RegExp(` ${to} .*\\n +! it has reached its --max-wakes`).test(await status()), status);
  expect(listening.stderr).toContain('! the limit of notices in an hour is reached');
  expect(linesOf(listening.stdout)).toEqual([ONE]);
  expect((await clerk.addressed()).items).toHaveLength(1);
});

it.each([
  [['--as', 'nobody'], 'nobody'],
  [['--as', 'nobody', '--max-wakes', '0'], '--max-wakes'],
])('listen %j is refused by name', async (words, named) => {
  const { stdout, stderr } = await cotal(['listen', ...words]).ended;
  expect(stderr).toContain(named);
  expect(stdout).toBe('');
});

async function workstation() {
  const ws = new Workstation();
  onTestFinished(() => ws.dispose());
  const up = (port = 0) => ws.run(['up', '--detach', '--durability', 'relaxed', '--json', '--port', port]);
  const { url } = (await up()).json().broker;
  for (const name of ['ann', 'bob']) await ws.run(['agent', 'add', name, '--direct']);
  return { ws, up, url };
}

it('it waits for the mesh, outlasts a restart and a restore that reuses its numbers, also with an exported file', async () => {
  const { ws, up, url } = await workstation();
  const [file, backup] = [join(ws.folder, 'bob.creds'), join(ws.folder, 'backup')];
  const port = Number(new URL(url).port);
  await ws.run(['agent', 'export', 'bob', '--out', file]);
  await ws.run(['backup', backup]);
  await ws.run(['down']);
  const listeners = [ws.start(['listen', '--as', 'bob']), ws.start(['listen', '--as', file])];
  const post = (text: string) => ws.run(['post', '--as', 'ann', '--to', 'bob', text]);
  const untilNotices = (listener: Running, count: number) =>
    until(
      () => linesOf(listener.stdout()).length >= count,
      () => listener.stderr(),
    );
  for (const listener of listeners) await ws.said(listener, '• waiting for the mesh');

  await up(port);
  await post('before the restore');
  for (const listener of listeners) await untilNotices(listener, 1);
  // A command's second notice could be a repeat. This listener makes none.
  const agent = await connectAgent({ creds: readFileSync(file), journal: { tell: () => {} } });
  onTestFinished(() => agent.close());
  const { notice } = listenAs(agent);
  await notice(0);

  await ws.run(['down']);
  rmSync(ws.root, { recursive: true });
  await ws.run(['restore', backup, '--keep-credentials', '--root', ws.root]);
  await up(port);
  await post('under the same number');
  for (const listener of listeners) await untilNotices(listener, 2);
  expect(await notice(1)).toMatchObject({ posts: 1 });
  await ws.run(['inbox', '--confirm', '--as', 'bob']);

  const before = linesOf(listeners[0].stdout()).length;
  await ws.run(['down']);
  await up();
  await post('at another port');
  await untilNotices(listeners[0], before + 1);
  for (const listener of listeners) listener.kill('SIGTERM');
  for (const listener of listeners) expect(await listener.ended).toMatchObject({ code: 0 });
});

it('it ends silently once nobody reads its stdout, and not with a further ancestor', async () => {
  const { ws } = await workstation();
  const listeners = ['"$@" &', `"$@" | sh -c 'echo reader $$ >&2; exec cat' &`].map((line) => {
    // Like npx, the middle shell stays. The outer one, the further ancestor, ends when its stdin does.
    const middle = `sh -c 'echo listener $$ >&2; exec "$0" listen --as bob' "$0"; true`;
    const application = spawn('sh', ['-c', `${line} read end`, 'sh', 'sh', '-c', middle, COTAL], {
      cwd: ws.root,
      env: { ...process.env, COTAL_HOME: ws.home },
      detached: true,
    });
    onTestFinished(() => void spawnSync('sh', ['-c', `kill -KILL -${application.pid}`]));
    const text = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr']) application[name].on('data', (bytes) => (text[name] += bytes));
    return { application, text };
  });
  for (const { application, text } of listeners) {
    await until(() => text.stderr.includes('✓ listening'), 'it listens');
    application.stdin.end();
    await once(application, 'exit');
  }
  await ws.run(['post', '--as', 'ann', '--to', 'bob', 'hello']);
  await until(() => listeners.every(({ text }) => text.stdout === `${ONE}\n`), 'both notices, and nothing else');
  await ws.run(['inbox', '--confirm', '--as', 'bob']);

  const pidOf = (role: string, { text }) => Number(text.stderr.match(`${role} (\\d+)`)[1]);
  const [toSocket, toPipe] = listeners;
  toSocket.application.stdout.destroy();
  process.kill(pidOf('reader', toPipe));
  await until(() => !listeners.some((each) => runs(pidOf('listener', each))), 'the end of both listeners');
  for (const { text } of listeners) expect(text.stderr).toMatch(/✓ listening.*\n$/);
});

it('its stdout ends when it is killed, even before its parent has waited for it', async () => {
  const { ws } = await workstation();
  const parent = `"$0" listen --as bob & echo listener $! >&2; exec sleep 600 >/dev/null`;
  const application = spawn('sh', ['-c', 'sh -c "$1" "$0" | { cat; echo ended >&2; }', COTAL, parent], {
    cwd: ws.root,
    env: { ...process.env, COTAL_HOME: ws.home },
    detached: true,
  });
  onTestFinished(() => void spawnSync('sh', ['-c', `kill -KILL -${application.pid}`]));
  let stderr = '';
  application.stderr.on('data', (bytes) => (stderr += bytes));
  await until(() => stderr.includes('✓ listening'), 'it listens');
  process.kill(Number(stderr.match(/listener (\d+)/)[1]), 'SIGKILL');
  await until(() => stderr.includes('ended'), 'the end of its stdout');
});

it('it ends with a parent that was killed', async () => {
  const { ws } = await workstation();
  const script =
    'cotal listen --as bob >out 2>&1 & echo $!; until grep -q listening out; do sleep 0.1; done; kill -9 $$';
  const pid = Number((await ws.shell(script)).stdout);
  expect(pid).toBeGreaterThan(0);
  await until(() => !runs(pid), 'the end of the listener');

  const isNode = 'until grep -q "max-sem[i]" /proc/$!/cmdline; do sleep 0.01; done';
  const early = await ws.shell(`cotal listen --as bob >early 2>&1 & echo $!; ${isNode}; kill -9 $$`);
  await until(() => !runs(Number(early.stdout)), 'the end of a listener that was still starting');
});

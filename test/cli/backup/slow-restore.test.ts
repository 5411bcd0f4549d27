/** A backup is restored on a disk whose syncs take 20 ms, beside another space of the same mesh. */
import { globSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const first = new Workstation();
const ws = new Workstation();
const SLOW = {
  COTAL_NATS_SERVER: resolve('test/support/slow-broker'),
  REAL_NATS_SERVER: process.env.COTAL_NATS_SERVER,
  SYNC_MS: '20',
};
const UP = 'up --detach --port 0 --durability strict --space main';
const NODE_OPTIONS = `--require ${resolve('test/support/kill-in-restore.cjs')}`;
const SYNCED = join(ws.folder, 'synced');
const texts = Array.from({ length: 3000 }, (_, n) => String(n));

async function cotal(station, words, code = 0, env = undefined) {
  const ran = await station.run(words.split(' '), { env });
  expect(ran.code, `${words}: ${ran.stdout}${ran.stderr}`).toBe(code);
  return ran;
}
const connect = (station, name) =>
  connectAgent({
    url: `nats://127.0.0.1:${JSON.parse(station.read('broker/mesh.json')).port}`,
    creds: readFileSync(station.file(`space.KEY/agents/local.${name}.creds`)),
  });

async function killAt(step, disk = {}) {
  writeFileSync(SYNCED, '');
  const env = { NODE_OPTIONS, KILL_AT: step, SYNCED };
  const up = ws.start(UP.split(' '), { env: { ...env, ...disk } });
  expect((await up.ended).signal, `${step}: ${up.stderr()}`).toBe('SIGKILL');
}
const noted = () => JSON.parse(ws.read('space.KEY/restore.json')).loaded;
const inStore = (pattern) => globSync(ws.file(`broker/store/jetstream/*/streams/${pattern}`));

beforeAll(async () => {
  await cotal(first, 'up --detach --port 0 --durability relaxed');
  for (const name of ['alice', 'bob']) await cotal(first, `agent add ${name} --read team.> --post team.>`);
  await cotal(first, 'join team.a --as bob');
  const alice = await connect(first, 'alice');
  await Promise.all(texts.map((text) => alice.post({ channel: 'team.a', text })));
  await alice.close();
  await cotal(first, 'up --detach --no-delivery --space other');
  for (const space of ['other', 'main']) {
    await cotal(first, `backup ${space} --space ${space}`);
    await cotal(ws, `restore ${join(first.folder, space)}`);
  }
  await cotal(first, 'down --space main');
}, 300_000);
afterAll(() => Promise.all([first.dispose(), ws.dispose()]));

it('a running strict broker that gives up the load keeps running, and cotal up names the cause and a way on', async () => {
  await cotal(ws, 'up --detach --port 0 --durability strict --no-delivery --space other', 0, SLOW);
  expect((await cotal(ws, UP, 1)).stderr).toMatch(/syncs each post.*\n.*"cotal down --space NAME/);
  expect((await cotal(ws, 'down --space other')).stdout).toContain('broker stopped');
});

it.each(['up --detach', 'up -d', 'up'])(
  'a command does not advise stopping "%s" while that loads a backup',
  async (start) => {
    const env = { NODE_OPTIONS, KILL_AT: 'loading', KILL_WITH: 'SIGSTOP' };
    const up = ws.start(UP.replace('up --detach', start).split(' '), { env });
    onTestFinished(async () => {
      up.kill('SIGKILL');
      await up.ended;
    });
    await until(() => readFileSync(`/proc/${up.pid}/stat`, 'utf8').includes(') T '), up.stderr, 120_000);
    const { stderr } = await cotal(ws, 'inspect --space main', 1);
    expect(stderr).not.toContain('foreground');
    expect(stderr).toContain(`a backup is being restored (pid ${up.pid}): let it finish`);
    const { facts } = (await ws.run(['status', '--json', '--space', 'main'])).json();
    expect(facts.map(({ name }) => name)).toContain('up.process');
    const beside = await cotal(ws, 'inspect --space other', 1);
    expect(beside.stderr).toContain('let it finish');
    expect((await cotal(ws, UP, 1)).stderr).toContain('let it finish');
  },
);

it('a restore that is killed at each step ends with every post, on a strict broker', { timeout: 400_000 }, async () => {
  const [settings, notedBefore] = [ws.read('broker/mesh.json'), noted()];
  for (const step of ['starting', 'loading', 'stopping', 'loading']) {
    await killAt(step);
    expect(noted(), step).toEqual(notedBefore);
  }
  expect((await cotal(ws, 'down --space main')).stdout).toContain('broker stopped');
  expect(ws.processes()).toEqual([]);
  await killAt('syncing');
  expect(noted()).toEqual(notedBefore);
  // What a power cut can leave of files that were never synced.
  expect(inStore('CHAT_main/meta.*')).not.toEqual([]);
  for (const path of inStore('CHAT_main/meta.*')) truncateSync(path);

  await killAt('noted', SLOW);
  expect(ws.processes()).toEqual([]);
  expect(readFileSync(SYNCED, 'utf8').split('\n')).toEqual(expect.arrayContaining(inStore('*_main/**')));
  expect(ws.read('broker/mesh.json')).toBe(settings);
  expect(ws.read('broker.KEY.log')).toContain('Completed restore');
  expect(ws.read('broker.KEY.log')).not.toContain('CHAT_other');

  truncateSync(ws.file('broker.KEY.log'));
  await killAt('serving');
  expect((await cotal(ws, UP)).stdout).toContain('durability strict');
  expect(ws.read('broker.KEY.log')).not.toContain('Completed restore');
  expect(ws.read('broker.KEY.log')).toContain('CHAT_other');
  expect(ws.read('broker/nats-server.conf')).toContain('"sync_interval": "always"');

  const bob = await connect(ws, 'bob');
  const [read, confirmed] = [[], []];
  for await (const post of bob.read({ follow: true })) {
    confirmed.push(post.confirm());
    if (read.push(textOf(post.message)) === texts.length) break;
  }
  await Promise.all(confirmed);
  await bob.close();
  expect(read).toEqual(texts);
});

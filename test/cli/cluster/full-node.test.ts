/** One cluster on small disks: first without a limit, as 0.3.0 configured it, then through the runbook to one with. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { nodeAt } from '../../support/nodes.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const ws = new Workstation({}, { manager: true });
const disks = [];
afterAll(async () => {
  for (const disk of disks) execFileSync('umount', ['-l', disk]);
  await ws.dispose();
});

async function cotal(...words) {
  const ran = await ws.run(words, { cwd: ws.root });
  expect(ran.code, `${words.join(' ')}\n${ran.stdout}${ran.stderr}`).toBe(0);
  return ran;
}
async function doctorUntil(holds) {
  let last = { stdout: '', stderr: '' };
  const ask = async () => {
    last = await ws.run(['doctor']);
    return holds(last) && last;
  };
  return until(ask, () => last.stdout + last.stderr, 120_000);
}
const connect = (name) =>
  connectAgent({ creds: readFileSync(join(ws.root, `${name}.creds`)), journal: { tell: () => {} } });
const resize = (size) => disks.map((disk) => execFileSync('mount', ['-o', `remount,size=${size}`, disk]));

/** Posts 1 MB at a time until `isOver`, or without it until a post fails. */
async function flood(isOver?) {
  const alice = await connect('alice');
  const text = randomBytes(750_000).toString('base64');
  let posts = 0;
  const posting = (async () => {
    for (; posts < 300; posts++)
      await alice.post({ channel: 'team', text }).catch((error) => {
        if (isOver === undefined) throw error;
      });
  })().catch((error) => error);
  const error = await (isOver ?? posting);
  await alice.close();
  return { posts, error };
}

it('a cluster whose disks are full says so and recovers, and one that tells its size refuses posts in time', {
  timeout: 600_000,
}, async () => {
  const addresses = (await freeNodePorts(3)).map((port) => `127.0.0.1:${port}`).join();
  const nodes = (await cotal('cluster', 'init', '--node', addresses, '--out', 'nodes', '--json'))
    .json()
    .nodes.map(nodeAt);
  const restart = async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    await Promise.all(nodes.map((node) => node.start()));
  };
  for (const { folder } of nodes) {
    const [disk, path] = [join(folder, 'store'), join(folder, 'nats.conf')];
    mkdirSync(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=60m', 'tmpfs', disk]);
    disks.push(disk);
    const config = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ ...config, jetstream: { ...config.jetstream, max_file_store: 2 ** 52 } }));
  }
  // Renewing the certificates gives them no size.
  await cotal('cluster', 'init', '--node', addresses, '--out', 'nodes');
  await Promise.all(nodes.map((node) => node.start()));
  const unlimited = 'posts can fill the disks of the nodes';
  expect((await cotal('up', '--detach', '--server', addresses)).stderr).toContain(unlimited);
  for (const name of ['alice', 'bob']) {
    await cotal('agent', 'add', name, '--read', 'team', '--post', 'team');
    await cotal('agent', 'export', name);
  }
  await cotal('join', 'team', '--as', 'bob');
  await cotal('agent', 'add', 'carol', '--post', 'team');
  await cotal('post', 'team', 'before', '--as', 'carol');
  expect((await cotal('doctor')).stdout).toContain(unlimited);

  const isOff = ({ folder }) => readFileSync(join(folder, 'log'), 'utf8').includes('will be DISABLED');
  await flood(until(() => nodes.filter(isOff).length > 1, 'JetStream stays on', 120_000));
  const named = ({ stdout }) => /^✗ cluster\.nodes .*JetStream is off on (.*): .*disk is full/m.exec(stdout)?.[1];
  const off = await doctorUntil((ran) => named(ran)?.includes(','));
  expect(off.stderr.match(/^→ .*/gm)).toEqual([expect.stringContaining('#a-nodes-disk-is-full')]);
  expect((await ws.run(['up', '--detach'])).stderr).toContain('because JetStream is off on');

  const runbook = new Runbook('runbooks/cluster-repair.md#a-nodes-disk-is-full');
  // The daemon may have copied few of the posts yet, and its copies take as much room again.
  resize('400m');
  await restart();
  await runbook.run('Make room and restart', ws);
  await runbook.run('Make room and restart', ws);
  await doctorUntil(({ code }) => code === 0);
  await runbook.run('Set a limit', ws);
  await until(() => resize('150m'), 'the purge has not freed the disks', 180_000);
  await restart();
  await doctorUntil(({ code, stdout }) => code === 0 && / free on 127\S+, /.test(stdout));
  expect((await runbook.run('Set a limit', ws)).stdout).not.toContain(unlimited);
  expect(runbook.left).toEqual([]);

  const { posts, error } = await flood();
  expect(error, `after ${posts} posts`).toMatchObject({
    code: 'post.refused',
    message: expect.stringContaining('full'),
  });
  expect(posts).toBeGreaterThan(10);
  // A node works its size out again at each start.
  await restart();
  const full = await doctorUntil(({ stdout }) => stdout.match(/^[✗?] \S+/gm)?.join() === '✗ store.space');
  expect(full.stdout).toContain('3 of 3 answer');
  const bob = await connect('bob');
  const seen = [];
  for await (const post of bob.read({ idleMs: 90_000 })) {
    await post.confirm();
    if (seen.push(textOf(post.message).slice(0, 6)) > posts) break;
  }
  await bob.close();
  expect([seen[0], seen.length]).toEqual(['before', posts + 1]);
});

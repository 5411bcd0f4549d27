/** Beside 32,800 entries of absent members, confirmed entries wait for a purge. They are pending for nobody. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { addHostedWorkspace } from '../../../src/provider/server/serve.ts';
import { readAll } from '../../support/agents.ts';
import { range } from '../../support/reader.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

// However busy the machine is, a member counts as fast, so no waiting ends by itself.
const mesh = new RunningMesh([], {
  COTAL_DELIVERY_LANE_REST_MS: '600000',
  COTAL_DELIVERY_LEASE_TTL_MS: '10000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '9000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '1000',
});
const { ws } = mesh;
const ABSENT = 32_800;
const LONG_MS = 120_000;

async function cotal(...words) {
  const ran = await ws.run(words);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}

async function team(name: string, size: number) {
  const channel = `team.${name}`;
  const sender = await mesh.member(name);
  const members = [];
  for (const n of range(1, size)) members.push(await mesh.member(`${name}${n}`, channel));
  const post = (count: number) => Promise.all(range(1, count).map((n) => sender.post({ channel, text: `${n}` })));
  const read = (limit: number) => Promise.all(members.map((each) => readAll(each, { limit, idleMs: LONG_MS })));
  const fannedOut = (posts) =>
    until(async () => (await sender.askDaemon('writerFloor', {})).floor >= posts.at(-1).seq, 'the writer', LONG_MS);
  const pending = () => Promise.all(members.map(async (each) => (await each.pendingCount()).pending));
  /** Each member confirms 120 posts, of which it never has more than 100 pending. */
  const confirmMany = async () => {
    for (const count of [100, 20]) {
      await post(count)
        .then(fannedOut)
        .then(() => read(count));
      await until(async () => (await pending()).every((left) => left === 0), pending);
    }
  };
  return { members, post, fannedOut, pending, confirmMany };
}

it('absent members fill the store', async () => {
  const { members, post, fannedOut } = await team('away', 16);
  await Promise.all(members.map((each) => each.close()));
  await post(ABSENT / 16).then(fannedOut);
  await cotal('up', '--detach', '--quota', 100);
  expect((await ws.run(['doctor'])).stdout).toContain(`${ABSENT} pending`);
});

it('a clean stop removes the entries that wait', async () => {
  await (await team('stop', 1)).confirmMany();
  await cotal('down', 'delivery');
  const { stdout } = await ws.run(['doctor']);
  await cotal('up', '--detach');
  expect(stdout).toContain(`at most ${ABSENT} pending`);
});

it('after a crash, the quota refuses no post because of confirmed entries', async () => {
  const { post, fannedOut, pending, confirmMany } = await team('quota', 12);
  await confirmMany();
  process.kill(ws.recorded('delivery'), 'SIGKILL');
  const posts = await post(20);
  await until(async () => (await ws.run(['up', '--detach'])).code === 0, 'the lease has expired', LONG_MS);
  await fannedOut(posts);
  await until(async () => (await pending()).every((count) => count === 20), pending);
});

it('a link acknowledges the hosted messages that a fast member confirms', async () => {
  const db = join(ws.folder, 'hosted.db');
  const server = ws.start(['hosted', 'serve', '--db', db, '--port', 0, '--json']);
  await ws.said(server, '"url"');
  const { url } = JSON.parse(server.stdout().split('\n')[0]);
  const { key } = await addHostedWorkspace({ db, name: 'acme' });
  const ann = await mesh.connect(await mesh.add('ann', ['hosted.>']));
  const env = { COTAL_WORKSPACE_KEY: key };
  const link = ws.start(['provider', '--url', url, '--node-id', 'n1', '--map', 'Ann=local.ann', '--json'], { env });
  await ws.said(link, '"Ready"');
  const dm = { method: 'POST', headers: { authorization: `Bearer ${key}` }, body: '{"to":"Ann","text":"hello"}' };
  const reading = readAll(ann, { limit: 80, idleMs: LONG_MS });
  for (const _ of range(1, 80)) await until(async () => (await fetch(`${url}/v1/dm`, dm)).status === 201, 'Ann exists');
  await reading;
  const database = new DatabaseSync(db, { readOnly: true, timeout: 30_000 });
  const acknowledged = () =>
    database.prepare("SELECT delivery_ack_seq AS seq FROM agents WHERE name = 'Ann'").get().seq;
  await until(() => acknowledged() === 80, acknowledged).finally(() => database.close());

  await fetch(`${url}/v1/dm`, dm);
  const { stdout } = await cotal('inbox', '--confirm', '--as', 'ann', '--wait', '1m');
  expect(stdout, 'its number would name another post to "purge --post"').toMatch(/^hosted\.[^#]*: hello\n$/);
  for (const each of [link, server]) {
    each.kill('SIGTERM');
    await each.ended;
  }
});

it('usage counts no confirmed post as pending', async () => {
  await (await team('usage', 2)).confirmMany();
  const rows = (await cotal('usage', '--json')).stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(rows.find(({ channel }) => channel === 'team.usage')).toMatchObject({ posts: 120, entries: 0 });
});

it('no post that was confirmed before a backup is pending after its restore', async () => {
  const { post, fannedOut, pending, confirmMany } = await team('backup', 3);
  await confirmMany();
  await post(2).then(fannedOut);
  const { stderr, restore } = await mesh.backUp();
  expect(stderr).not.toMatch(/may come again|back up again/);
  expect(ws.log()).not.toContain('a purge removed');
  await restore();
  await until(pending, 'the members are back');
  expect(await pending()).toEqual([2, 2, 2]);
});

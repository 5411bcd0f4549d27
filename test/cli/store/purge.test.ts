/** `cotal usage` and `cotal purge`, judged by what members get afterwards. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { untilHandedOff } from '../../support/agents.ts';
import { firstWords } from '../../support/flood.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh([], { COTAL_DELIVERY_WINDOW_SIZE: '8' });
const { ws } = mesh;

const usage = async (...words: string[]) =>
  (await ws.run(['usage', '--json', ...words])).stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
const filesWith = (text: string): string =>
  spawnSync('grep', ['-rl', text, ws.file('broker/store')], { encoding: 'utf8' }).stdout;

it('cotal purge lists a sender’s posts, and with --yes removes only those from history, entries, bodies and copies', async () => {
  const [bob, carol] = [await mesh.member('bob', 'team.a', 'team.b'), await mesh.member('carol', 'team.a')];
  const [good, loud] = [await mesh.member('good'), await mesh.member('loud')];
  for (let n = 0; n < 30; n++) {
    await loud.post({ channel: 'team.a', text: 'loud '.padEnd([10, 5_000, 100_000][n % 3], 'x') });
    await loud.post({ channel: 'team.b', text: 'loud' });
    if (n % 10 === 2) await good.post({ channel: 'team.a', text: `${n} `.padEnd(n * 500, 'x') });
  }
  await until(async () => (await bob.pendingCount()).pending === 63, 'posts are not copied');
  const before = await usage();
  expect(before).toMatchObject([
    { channel: 'team.a', sender: 'local.loud', posts: 30, entries: 60 },
    { channel: 'team.a', sender: 'local.good', posts: 3, entries: 6 },
    { channel: 'team.b', sender: 'local.loud', posts: 30, entries: 30 },
  ]);
  expect(before[0].pendingBytes).toBeGreaterThan(1_050_000);

  const shown = await ws.run(['purge', '--sender', 'loud']);
  expect([shown.code, shown.stderr]).toEqual([1, '! nothing was removed: add --yes\n']);
  expect(shown.stdout).toMatch(/team\.a +local\.loud +2\.\d MiB[\s\S]*would remove/);
  expect((await bob.pendingCount()).pending).toBe(63);

  const purged = await ws.run(['purge', '--sender', '@Loud', '--yes', '--json']);
  expect(purged.json()).toMatchObject({ removed: true, posts: 60, entries: 90 });
  expect(await usage('--by', 'sender')).toMatchObject([{ sender: 'local.good', posts: 3, entries: 6 }]);
  await loud.post({ channel: 'team.a', text: 'later' });
  for (const member of [bob, carol]) expect(await firstWords(member, 4)).toEqual(['2', '12', '22', 'later']);
  expect((await bob.history('team.a')).items).toHaveLength(4);
  expect(ws.log()).not.toContain('has lost its end');
});

it.each([
  ['small', 50],
  ['large', 50_000],
])('cotal purge erases the bytes of a %s post from every file of the broker', async (name, bytes) => {
  const channel = `team.${name}`;
  const members = [await mesh.member(`${name}1`, channel), await mesh.member(`${name}2`, channel)];
  const [poster, secret] = [await mesh.member(name), `hunter2${name}`];
  await poster.post({ channel, text: 'before' });
  const { seq } = await poster.post({ channel, text: secret.padEnd(bytes, 'x') });
  await poster.post({ channel, text: 'after' });
  for (const member of members) await untilHandedOff(member, 3);
  expect(filesWith(secret)).toMatch(/DLV_main/);
  const erased = await ws.run(['purge', '--post', seq, '--yes']);
  expect(erased).toMatchObject({ code: 0, stderr: expect.stringContaining('backups') });
  expect(filesWith(secret)).toBe('');
  for (const member of members) expect(await firstWords(member, 2)).toEqual(['before', 'after']);
});

it('cotal purge removes a parked post, and leaves another one parked', async () => {
  const [worker, poster] = [await mesh.member('worker', 'team.park'), await mesh.member('parker')];
  const { seq } = await poster.post({ channel: 'team.park', text: 'goes' });
  await poster.post({ channel: 'team.park', text: 'stays' });
  for await (const post of worker.read({ follow: true, limit: 2 })) await post.park('it fails');
  const erased = await ws.run(['purge', '--post', seq, '--yes', '--json']);
  expect(erased.json()).toMatchObject({ posts: 1, parked: 1 });
  expect(await usage()).toContainEqual(expect.objectContaining({ channel: 'team.park', posts: 1, parked: 1 }));
  expect((await ws.run(['purge', '--channel', 'team.park', '--yes', '--json'])).json()).toMatchObject({ parked: 1 });
});

it('cotal purge refuses to run when no posts are selected or no daemon runs', async () => {
  const dave = await mesh.member('dave', 'team.gone');
  await (await mesh.member('erin')).post({ channel: 'team.gone', text: 'gone' });
  expect((await ws.run(['purge', '--yes'])).code).toBe(64);
  await ws.run(['down', 'delivery']);
  const alone = await ws.run(['purge', '--channel', 'team.gone', '--yes']);
  expect(alone).toMatchObject({ code: 1, stderr: expect.stringContaining('Nothing was removed') });
  await ws.run(['up', '--detach']);
  const purged = await ws.run(['purge', '--channel', '#team.gone', '--yes', '--json']);
  expect(purged.json()).toMatchObject({ posts: 1, entries: 1 });
  expect(await dave.pendingCount()).toMatchObject({ pending: 0, handedOff: 0 });
  expect(await ws.run(['doctor'])).toMatchObject({ code: 0 });
});

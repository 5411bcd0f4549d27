/** `--max-store` and `--retain`, with the manager's part in this process. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { MIB } from '../../../src/domain/sizes.ts';
import { historyIn } from '../../../src/domain/storage/history-limit.ts';
import { keepStoreLimit } from '../../../src/manager/embed.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../../src/services/storage/storage-connection.ts';
import { StoreLimit } from '../../../src/services/storage/store-limit.ts';
import { firstWords, flood, upTo } from '../../support/flood.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh(['--max-store', '16M']);
const { ws } = mesh;

const asStorage = (work) =>
  withStorage(
    {
      keys: mesh.station.keys,
      timeoutMs: 30_000,
      dial: (credential) => connectOnce({ url: mesh.url, name: 'test', credential }),
    },
    work,
  );
const newLimit = () => new StoreLimit({ root: ws.root, space: 'main' });
const measure = (isKept?: boolean) => asStorage((broker) => newLimit().measure(broker, isKept));
const up = async (...words: string[]) => expect(await ws.run(['up', '--detach', ...words])).toMatchObject({ code: 0 });

function keep(): string[] {
  const [stop, told] = [new AbortController(), [] as string[]];
  const journal = { tell: (name, { message }) => told.push(`${name} ${message}`) };
  const kept = keepStoreLimit(mesh.station, { journal }, stop).catch(() => {});
  onTestFinished(() => {
    stop.abort();
    return kept;
  });
  return told;
}

it('a full store refuses posts while no manager runs, and accepts them again once --max-store is raised', async () => {
  const alice = await mesh.connect(await mesh.add('alice'), { timeoutMs: 2_000 });
  const { posted, refusal } = await flood(alice, 'team.alone');
  expect([posted, refusal.code]).toEqual([8, 'post.refused']);
  expect(refusal.message).toContain('no manager');
  await up('--max-store', '64M');
  expect(await alice.post({ channel: 'team.alone', text: 'x'.repeat(1_000_000) })).toMatchObject({ seq: 9 });
});

it('the store refuses posts before pending ones would exceed --max-store, and all accepted posts are delivered', async () => {
  const [bob, carol] = [await mesh.member('bob', 'team.a'), await mesh.member('carol', 'team.a')];
  const told = keep();
  const { posted, refusal } = await flood(await mesh.member('dave'), 'team.a', { bytes: 400_000 });
  expect(refusal.message).toMatch(/the store is full: .* refused, because they would exceed --max-store/);
  expect(posted).toBeGreaterThan(20);
  expect(told.at(-1)).toContain('the store is full');
  // A reader that asks for everything at once gets its share of the room. A new daemon knows the current one.
  await until(async () => {
    const { use, isDue } = await measure(true);
    return use.uncopied.posts === 0 && !isDue;
  }, 'the limit does not settle');
  await ws.run(['down', 'delivery']);
  await up();
  const batch = await carol.take({ limit: posted });
  expect((await measure()).use.used).toBeLessThan(64 * MIB);
  expect(batch.posts.length).toBeGreaterThan(1);
  await batch.confirm();
  expect(await carol.leave('team.a')).toMatchObject({ left: true });
  expect(await firstWords(bob, posted)).toEqual(upTo(posted));
  await until(() => bob.post({ channel: 'team.b', text: 'x'.repeat(1_000_000) }), 'posts do not resume');
  await until(
    () => told.at(-1)?.startsWith('store.roomy'),
    () => told,
  );
});

it('a full store refuses new posts even when --history caps the channel, and every accepted post is delivered', async () => {
  await up('--history', '20');
  const ivan = await mesh.member('ivan', 'team.c');
  keep();
  const { posted, refusal } = await flood(await mesh.member('judy'), 'team.c', { bytes: 400_000 });
  expect(refusal.message).toContain('the store is full');
  expect(posted).toBeGreaterThan(20);
  expect(await firstWords(ivan, posted)).toEqual(upTo(posted));
  await until(() => ivan.post({ channel: 'team.b', text: 'x'.repeat(1_000_000) }), 'posts do not resume');
});

it('cotal up --retain expires old posts from the history, but no post that is pending or not yet copied', async () => {
  const erin = await mesh.member('erin', 'team.old');
  const frank = await mesh.member('frank');
  await frank.post({ channel: 'team.old', text: '0' });
  await up('--retain', '1s');
  await ws.run(['down', 'delivery']);
  await frank.post({ channel: 'team.old', text: '1' });
  const uncopied = Date.now();
  keep();
  await until(async () => Date.now() > uncopied + 2_500 && (await measure()).chat.state.messages <= 1, 'nothing ages');
  expect((await measure()).chat.state.messages).toBe(1);
  await up();
  await until(async () => (await measure()).bytes.history === 0, 'the copied post stays');
  expect(await frank.history('team.old')).toMatchObject({ items: [], olderMayBeGone: true });
  expect(await firstWords(erin, 2)).toEqual(upTo(2));
  expect((await measure()).use.used).toBeLessThan(MIB);
});

it('posts are refused while less than --reserve is free on the disk, and accepted once --reserve is turned off', async () => {
  const kate = await mesh.member('kate');
  const { size } = (await measure()).use.disk;
  await up('--reserve', `${Math.floor(size / MIB)}M`);
  await expect(kate.post({ channel: 'team.d', text: 'no' })).rejects.toThrow("the reserve of the broker's disk");
  await up('--reserve', 'off');
  expect(await kate.post({ channel: 'team.d', text: 'yes' })).toMatchObject({ seq: expect.any(Number) });
});

it.each([
  ['--max-store', '500', 'a size of at least 1 MiB'],
  ['--retain', '30', 'a duration with its unit'],
])('cotal up refuses %s %s, which lacks its unit', async (flag, value, words) => {
  expect(await ws.run(['up', flag, value])).toMatchObject({ code: 64, stderr: expect.stringContaining(words) });
});

it('cotal up refuses a lower --history that would remove posts before they are copied', async () => {
  await up('--retain', 'off');
  const [gina, hank] = [await mesh.member('gina', 'team.late'), await mesh.member('hank')];
  await ws.run(['down', 'delivery']);
  for (const text of upTo(5)) await hank.post({ channel: 'team.late', text });
  const refused = await ws.run(['up', '--detach', '--history', 2]);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('--history 2 could remove posts') });
  await up();
  expect(await firstWords(gina, 5)).toEqual(upTo(5));
});

it('a manager whose update has overwritten up --history sets that value again', () =>
  asStorage(async (broker) => {
    const limit = newLimit();
    const api = broker.api.bind(broker);
    const racing = vi.spyOn(broker, 'api').mockImplementation(async (subject, ...rest) => {
      if (subject.startsWith('STREAM.UPDATE')) await up('--history', '20000');
      return api(subject, ...rest);
    });
    await limit.set(broker, { ...(await limit.measure(broker, true)), isDue: true });
    racing.mockRestore();
    const next = await limit.measure(broker, true);
    expect(historyIn(next.chat.config)).not.toBe(20_000);
    await limit.set(broker, next);
    expect(historyIn((await measure(true)).chat.config)).toBe(20_000);
  }));

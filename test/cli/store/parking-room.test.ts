/** Parks and retries at `--max-store`. Each parked post has a body of its own. */
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { MIB } from '../../../src/domain/sizes.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { withStorage } from '../../../src/services/storage/storage-connection.ts';
import { readStoreSize } from '../../../src/services/storage/store-size.ts';
import { firstWords, upTo } from '../../support/flood.ts';
import { setMaxStore } from '../../support/max-store.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh(['--max-store', '24M']);
const { ws } = mesh;
const POSTS = 25;
const NO_ROOM = /cannot be parked or unparked now: --max-store leaves no room for another 19\d(\.\d)? KiB/;

const used = async () => {
  const dial = (credential) => connectOnce({ url: mesh.url, name: 'test', credential, timeoutMs: 30_000 });
  const access = { keys: mesh.station.keys, timeoutMs: 30_000, dial };
  const { bytes } = await withStorage(access, (broker) => readStoreSize(broker, 'main'));
  return bytes.history + bytes.pending + bytes.copies;
};

/** The numbers of the posts that were parked before the first refusal. */
async function parkAll(agent): Promise<string[]> {
  const parked: string[] = [];
  while (parked.length < POSTS)
    for await (const post of agent.read({ limit: 1, follow: true })) {
      const outcome = await post.park('no luck').catch((error) => error);
      if (outcome !== true) {
        expect(outcome.message).toMatch(NO_ROOM);
        return parked;
      }
      parked.push(textOf(post.message).split(' ', 1)[0]);
    }
  return parked;
}

it('a park or retry that does not fit below --max-store is refused with the reason, and no post is lost', async () => {
  const members = [];
  for (const n of upTo(6)) members.push(await mesh.member(`m${n}`, 'team.a'));
  const [alice, solo] = [await mesh.member('alice'), await mesh.member('solo', 'team.b')];
  for (const n of upTo(POSTS)) await alice.post({ channel: 'team.a', text: `${n} `.padEnd(200_000, 'x') });
  const parked = await Promise.all(members.map(parkAll));
  expect(parked.flat().length).toBeGreaterThan(10);
  expect(await used()).toBeLessThanOrEqual(24 * MIB);

  await setMaxStore(mesh, 24);
  await alice.post({ channel: 'team.b', text: 'x'.repeat(200_000) });
  await setMaxStore(mesh, 8);
  // Its entry gives back the room that it takes.
  for await (const post of solo.read({ limit: 1, follow: true })) expect(await post.park('no luck')).toBe(true);
  const retried = await ws.run(['parked', '--as', 'solo', '--retry', 'all']);
  expect([retried.code, retried.stderr]).toEqual([1, expect.stringMatching(NO_ROOM)]);
  expect((await solo.parked()).items).toHaveLength(1);

  const worker = ws.start(['work', '--as', 'm0', '--limit', '1', '--', 'sh', '-c', 'exit 65'], { cwd: ws.root });
  await until(() => NO_ROOM.test(worker.stderr()), worker.stderr);
  await setMaxStore(mesh, 200);
  const { code } = await worker.ended;
  expect([code, worker.stdout() + worker.stderr()]).toEqual([0, expect.stringContaining('is parked')]);
  expect((await ws.run(['parked', '--as', 'm0', '--retry', 'all'])).code).toBe(0);
  expect(new Set(await firstWords(members[0], POSTS))).toEqual(new Set(upTo(POSTS)));
});

it('a direct post stays pending until its asker can be told that it is parked', async () => {
  const direct = async (name: string) => mesh.connect(await addAgent(mesh.station, { name, direct: true }));
  const [ann, ben] = [await direct('ann'), await direct('ben')];
  await setMaxStore(mesh, 200);
  for (const _ of upTo(10)) await ann.post({ to: 'ben', text: 'x'.repeat(500_000) });
  await setMaxStore(mesh, 8);
  for await (const post of ben.read({ limit: 1, follow: true })) {
    await expect(post.park('no luck')).rejects.toThrow('the store is full');
    expect(await post.isPending()).toBe(true);
    await setMaxStore(mesh, 200);
    expect(await post.park('no luck')).toBe(true);
  }
  expect((await ann.history('to.ann')).items.map(({ msg }) => msg.direct.outcome)).toEqual(['parked']);
});

import { expect, it } from 'vitest';
import { MIB } from '../../../src/domain/sizes.ts';
import { NO_SIZE, shareOf } from '../../../src/domain/storage/node-room.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { adviceFor } from '../../../src/launcher/doctor/advice.ts';
import { disksFact, nodesFact } from '../../../src/launcher/doctor/cluster-facts.ts';
import { commandsOf } from '../../../src/launcher/doctor/mesh-commands.ts';
import { roomAdvice } from '../../../src/launcher/doctor/room-fact.ts';
import { readNodes } from '../../../src/services/nats/system/nodes.ts';
import { NodeDisks } from '../../../src/services/storage/node-disks.ts';

const servers = { root: '', space: 'main' };
const node = (name, size, { storage = 0, chat = 0, peers = ['b', 'c'] } = {}) => ({
  server: { name, id: name },
  data: {
    config: { max_storage: size },
    storage,
    meta_cluster: { leader: 'a', cluster_size: 3, replicas: peers.map((peer) => ({ name: peer, current: true })) },
    account_details: [{ stream_detail: [{ name: streams('main').chat, state: { bytes: chat } }] }],
  },
});
const off = (name) => ({ server: { name, id: name }, data: { disabled: true, config: { max_storage: 0 } } });

it('a node whose JetStream is off neither leads nor counts, and doctor names it', () => {
  const one = nodesFact(readNodes([off('c'), node('a', 400), node('b', 400)]));
  expect(one).toMatchObject({ ok: false, value: { leader: 'a', online: ['a', 'b'], offline: [], off: ['c'] } });
  const all = nodesFact(readNodes(['a', 'b', 'c'].map(off)));
  expect(all).toMatchObject({ ok: false, value: { size: 3, leader: null }, words: expect.stringContaining('a, b, c') });
});

it('doctor fails on a node that holds more than its size, and advises nothing else', () => {
  const of = (storage) =>
    disksFact(readNodes([node('a', 400, { storage }), node('b', NO_SIZE, { storage })]), {
      ...servers,
      settings: { spaces: {} },
    });
  expect(of(399).ok).toBe(true);
  expect(of(401)).toMatchObject({ ok: false, words: expect.stringContaining('nothing can be written on a:') });
  const advice = adviceFor([of(401), { name: 'delivery.rail', ok: false }], {
    ...servers,
    way: { kind: 'background' },
  });
  expect(advice).toEqual([expect.stringContaining('#a-nodes-disk-is-full')]);
});

it('the fullest node limits a space, also while it is away, and until it is replaced', async () => {
  let replies = [node('a', 800), node('b', NO_SIZE), node('c', 400, { storage: 70, chat: 50 })];
  const disks = new NodeDisks(async () => readNodes(replies));
  expect(await disks.smallest(servers, 60)).toMatchObject({ size: 300, free: 220 });
  replies = [node('a', 800), node('b', NO_SIZE)];
  await disks.refresh(servers);
  expect(await disks.smallest(servers, 60)).toMatchObject({ size: 300, free: 220 });
  replies = [node('a', 800, { peers: ['b', 'd'] }), node('b', NO_SIZE), node('d', 1200)];
  await disks.refresh(servers);
  expect(await disks.smallest(servers, 60)).toMatchObject({ size: 600, free: 540 });
});

it('no answer is not taken for no limit', async () => {
  const of = (replies) => new NodeDisks(async () => readNodes(replies)).smallest(servers, 0);
  expect(await of([node('a', NO_SIZE)])).toBeUndefined();
  await expect(of([off('a')])).rejects.toMatchObject({ code: 'cluster.unready' });
});

it('the spaces of a cluster share what its nodes reserve, but each can take a large post', () => {
  const share = (allowance) => shareOf({ allowance }, 10).allowance;
  expect([share(1000 * MIB), share(20 * MIB), share(MIB)]).toEqual([100 * MIB, 16 * MIB, MIB]);
});

it('doctor advises what helps against the limit that binds', async () => {
  const disk = await new NodeDisks(async () => readNodes([node('a', 800 * MIB), node('c', 400 * MIB)])).smallest(
    servers,
    0,
  );
  const advice = (value) =>
    roomAdvice([{ name: 'store.space', value, wantedBytes: 2 ** 30 }], commandsOf({ kind: 'background' }));
  expect(advice({ by: 'disk', node: disk.node })).toMatch(/node c, whose size is 400.* MiB, a larger disk/);
  expect(advice({ by: 'disk', node: disk.node })).not.toMatch(/--max-store|\.cotal/);
  expect(advice({ by: 'disk', node: null })).toMatch(/or free some space on the disk of/);
  expect(advice({ by: 'max-store', node: disk.node })).toMatch(
    /or raise --max-store \("cotal up --detach --max-store 1024M"\)$/,
  );
});

import { once } from 'node:events';
import { createConnection, createServer } from 'node:net';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { bridgedPost } from '../../../src/domain/provider/bridge.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { countsOf, readOwed } from '../../../src/services/nats/streams/entries.ts';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { memberNamed } from '../../support/period.ts';
import { until } from '../../support/until.ts';

let mesh: Mesh;
const streams = async () => (await jetstreamManager(await mesh.connect('delivery'))).streams;
beforeAll(async () => {
  mesh = await startMesh({ open: true });
  await (await streams()).add({
    name: 'INBOX_main',
    subjects: ['cotal.main.dinbox.>'],
    allow_direct: true,
    allow_atomic: true,
  });
});
afterAll(() => mesh.dispose());

function entriesAt(url: string, timeoutMs: number) {
  const dial = async () => ({ connection: await connectOnce({ url, name: 'test' }), publicKey: 'link' });
  const entries = new HostedEntries({ space: 'main', writer: 'test', timeoutMs, renewAfterMs: 600_000, dial });
  onTestFinished(() => entries.close());
  return entries;
}

const member = memberNamed('ann');
const grant = { kind: 'grant', name: 'ann', allow: ['>'], issued: ['>'], revision: 1 };
const witness = { agentId: 'a.*', id: 'w1' };
const postOf = (msgId: string, text = 'x') => {
  const arrived = { msgId, payload: { type: 'message', data: { text } } };
  return { msgId, seq: 1, ...bridgedPost({ arrived, space: 'main', node: 'n1', at: 1 }) };
};

it('a link stores no post of a repeated batch twice, finds its entries by id, and tells which are gone', async () => {
  const entries = entriesAt(mesh.url, 10_000);
  const store = async (...ids: string[]) =>
    (await entries.store({ member, grant, posts: ids.map(postOf), witness })).entrySeqs;
  expect(await store('a', 'b')).toEqual([1, 2]);
  expect(await store('b', 'c', 'd')).toEqual([2, 4, 5]);
  for (const seq of [1, 2, 5]) await (await streams()).deleteMessage('INBOX_main', seq);
  expect([...(await entries.list({ member })).entries]).toEqual([
    ['c', { entrySeq: 4, channel: 'hosted.n1.dm', seq: 1 }],
  ]);
  const gone = async (depth: number) => (await entries.gone({ member, entrySeqs: [1, 2, 4, 5], depth })).entrySeqs;
  expect([await gone(1), await gone(2)]).toEqual([
    [1, 2],
    [1, 2, 5],
  ]);
  const renumbered = { ...postOf('a'), seq: 2, withdrawn: 1 };
  expect((await entries.store({ member, grant, posts: [renumbered], witness })).entrySeqs).toEqual([7]);
  const ofAnotherAgent = { ...postOf('c'), seq: 9 };
  expect((await entries.store({ member, grant, posts: [ofAnotherAgent], witness })).entrySeqs).toEqual([4]);
});

it('an idle link reads a large waiting entry only once, and still notices that it is gone', async () => {
  await (await streams()).purge('INBOX_main');
  const sockets = [];
  const proxy = await TcpProxy.to(mesh.url, (socket) => sockets.push(socket));
  const entries = entriesAt(proxy.url, 10_000);
  onTestFinished(() => proxy.close());
  const store = async (id: string) =>
    (await entries.store({ member, grant, posts: [postOf(id, 'x'.repeat(200_000))], witness })).entrySeqs[0];
  const oldest = await store('large');
  const gone = async () => (await entries.gone({ member, entrySeqs: [oldest], depth: 1 })).entrySeqs;
  for (let look = 0; look < 10; look++) expect(await gone()).toEqual([]);
  expect(Math.floor(sockets[0].bytesWritten / 200_000)).toBe(1);
  // The member has one entry again.
  await (await streams()).deleteMessage('INBOX_main', oldest);
  await store('next');
  expect(await gone()).toEqual([oldest]);
});

it('a link finds and removes the witnesses of one agent, which count neither as pending nor as foreign', async () => {
  await (await streams()).purge('INBOX_main');
  const entries = entriesAt(mesh.url, 10_000);
  const put = (agentId, id, connection = 1) => entries.storeWitness({ witness: { agentId, id }, connection });
  const lost = async (agentId, ...ids) => [
    ...(await entries.lostWitnesses({ agentId, ids: new Set(ids), after: 0 })).ids,
  ];
  await put('a.b', 'of another');
  await put('a.*', 'old');
  expect(await put('a.*', 'late', 0)).toMatchObject({ kind: 'silent' });
  const { entrySeqs } = await entries.store({ member, grant, posts: [postOf('e')], witness });
  expect([await lost('a.*', 'w1'), await lost('a.*', 'old', 'late')]).toEqual([[], ['late']]);
  await entries.removeWitnesses({ agentId: 'a.*', upTo: entrySeqs[0] });
  expect([await lost('a.*', 'old', 'w1'), await lost('a.b', 'of another')]).toEqual([['old'], []]);

  const connection = await mesh.connect('delivery');
  const broker = new GatedBroker({ connection, inboxPrefix: '_INBOX', timeoutMs: 10_000, gate: () => undefined });
  expect(await readOwed({ broker, space: 'main' })).toMatchObject({ entries: 1 });
  expect(await countsOf(new StreamStore(broker, 'INBOX_main'), 'main', 'dinbox')).toMatchObject({ foreign: [] });
});

it('a link dials the broker again when its line has died without closing', async () => {
  const sockets = [];
  const relay = createServer((near) => {
    const far = createConnection(Number(new URL(mesh.url).port), '127.0.0.1');
    for (const each of [near, far]) sockets.push(each.on('error', () => {}));
    near.pipe(far).pipe(near);
  }).listen(0, '127.0.0.1');
  await once(relay, 'listening');
  onTestFinished(() => {
    for (const each of sockets) each.destroy();
    relay.close();
  });
  const entries = entriesAt(`nats://127.0.0.1:${relay.address().port}`, 500);
  const answers = async () => (await entries.list({ member })).kind === 'read';
  await until(answers, 'the first line works');
  for (const each of sockets) each.unpipe();
  expect(await answers()).toBe(false);
  await until(answers, 'the next line works');
});

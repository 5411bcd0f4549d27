/**
 * The ids by which the broker drops duplicates. Each test stores a message twice, and then one for each part of its id that
 * differs in that part alone. An id that lacked the part would lose this message.
 */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { encode } from '../../../src/client/posting/posting.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { childRow } from '../../../src/services/children/keep.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { natsEntries } from '../../../src/services/nats/streams/entries.ts';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { natsParked } from '../../../src/services/nats/streams/parked.ts';
import { parkedId, retriedId } from '../../../src/services/requests/jobs/parking.ts';
import { entriesOf } from '../../../src/services/writer/route-post.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

const [space, stream, timeoutMs] = ['main', 'INBOX_main', 60_000];
const member = { owner: 'local', actor: 'ann', uid: 'a'.repeat(26) };
const [uid, post] = ['b'.repeat(26), Buffer.from('{}')];
const entry = { channel: 'ops', seq: 1, reason: 'durable-channel', generation: 1 };

let mesh: Mesh;
let [streams, broker, entries, parked] = [];
beforeAll(async () => {
  mesh = await startMesh({ open: true });
  const connection = await mesh.connect('delivery');
  ({ streams } = await jetstreamManager(connection, { timeout: timeoutMs }));
  await streams.add({ name: stream, subjects: ['cotal.main.>'], allow_direct: true, allow_atomic: true });
  broker = new GatedBroker({ connection, gate: () => undefined, timeoutMs, inboxPrefix: '_INBOX' });
  [entries, parked] = [natsEntries, natsParked].map((port) => port({ broker, space, incarnation: 'test' }));
});
afterAll(() => mesh.dispose());

/** @param besides The messages that each call stores in any case. */
async function expectEachPartCounts(first: object, other: object, store, besides = 0) {
  const count = async () => (await streams.info(stream)).state.last_seq;
  const stored = async (parts) => {
    const before = await count();
    await store(parts);
    return (await count()) - before - besides;
  };
  expect([await stored(first), await stored(first)]).toEqual([1, 0]);
  for (const [part, value] of Object.entries(other)) expect(await stored({ ...first, [part]: value }), part).toBe(1);
}

it('a post', () =>
  expectEachPartCounts(
    { principal: 'local.ann', channel: 'ops', id: 'a', secret: 'a' },
    { principal: 'local.bob', channel: 'dev', id: 'b', secret: 'b' },
    ({ principal, channel, id, secret }) =>
      broker.each([encode({ space, principal, secret }, { from: { id: principal }, channel, id })]),
  ));

it('an entry', () =>
  expectEachPartCounts(
    { ...member, sender: 'local.cy', channel: 'ops', id: 'a', data: post, generation: 1 },
    {
      owner: 'far',
      actor: 'bob',
      uid,
      sender: 'local.di',
      channel: 'dev',
      id: 'b',
      data: Buffer.from('{ }'),
      generation: 2,
    },
    ({ sender, channel, id, data, generation, ...member }) => {
      const entryFor = entriesOf({ seq: 1, data, message: { from: { id: sender }, channel, id } });
      return entries.storeAll({
        entries: [entryFor({ member, key: memberKey(member), generation, reason: entry.reason })],
      });
    },
  ));

it('the entry of a hosted message', () => {
  const dial = async () => ({ connection: await connectOnce({ url: mesh.url, name: 'test' }), publicKey: 'link' });
  const hosted = new HostedEntries({ space, writer: 'test', timeoutMs, renewAfterMs: 600_000, dial });
  onTestFinished(() => hosted.close());
  const witness = { agentId: 'a', id: 'w' };
  return expectEachPartCounts(
    { ...member, channel: 'hosted.n1.dm', msgId: 'a', revision: 1, withdrawn: 1 },
    { owner: 'far', actor: 'bob', uid, channel: 'hosted.n2.dm', msgId: 'b', revision: 2, withdrawn: 2 },
    ({ channel, msgId, revision, withdrawn, ...member }) =>
      hosted.store({ member, grant: { revision }, posts: [{ channel, msgId, withdrawn, seq: 1, post }], witness }),
    1,
  );
});

it('what is kept of a child job', () =>
  expectEachPartCounts(
    { uid: member.uid, parent: 'a', id: 'a' },
    { uid, parent: 'b', id: 'b' },
    ({ uid, parent, id }) => {
      const job = { member: { ...member, uid }, digest: parent, key: { channel: 'ops', seq: 1, id: parent } };
      return entries.storeAll({ entries: [childRow(job, { id })] });
    },
  ));

it('a parked post', () =>
  expectEachPartCounts({ seq: 1, storedAt: 1 }, { seq: 2, storedAt: 2 }, (copy) =>
    parked.store({ member, entry, post, note: { reason: '' }, id: parkedId(copy) }),
  ));

it('a retried post', () =>
  expectEachPartCounts({ key: 1, parkedAt: 1 }, { key: 2, parkedAt: 2 }, (found) =>
    entries.storeAll({
      entries: [{ member, key: memberKey(member), channel: 'ops', data: post, id: retriedId(found) }],
    }),
  ));

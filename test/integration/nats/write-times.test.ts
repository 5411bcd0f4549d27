/** Which writes reach the broker as a batch. The clock advances only by what each write would cost on the given disk. */
import { jetstreamManager } from '@nats-io/jetstream';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { natsRows } from '../../../src/services/nats/rows/stored-rows.ts';
import { natsCopies } from '../../../src/services/nats/streams/copies.ts';
import { natsEntries } from '../../../src/services/nats/streams/entries.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { memberNamed } from '../../support/period.ts';

const FAST = { singleMs: 0.25, batchMs: 6 };
const SLOW = { singleMs: 5.5, batchMs: 43 };
const [SINGLY, BATCHED] = [['marks'], ['entries', 'copies', 'marks']];
const [timeoutMs, channel, data] = [60_000, 'ops', Buffer.from('{}')];
const SUBJECTS = { entries: 'cotal.main.dinbox.', copies: 'cotal.main.dlv.', marks: '$KV.' };

let mesh: Mesh;
let ids = 0;
beforeAll(async () => {
  mesh = await startMesh({ open: true });
  const { streams } = await jetstreamManager(await mesh.connect('delivery'), { timeout: timeoutMs });
  for (const [name, head] of Object.entries(SUBJECTS)) {
    await streams.add({ name, subjects: [`${head}>`], allow_atomic: true });
  }
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => mesh.dispose());

/** The ports of a daemon that has started on this disk: it has written its barrier and one row. */
async function startedOn(costs: typeof FAST) {
  const disk = { ...costs };
  const connection = await mesh.connect('delivery');
  const publish = connection.publish.bind(connection);
  const batches = [];
  let now = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  vi.spyOn(connection, 'publish').mockImplementation((subject, payload, options) => {
    const [kind] = Object.entries(SUBJECTS).find(([, head]) => subject.startsWith(head)) ?? [];
    const headers = String(options?.headers?.encode());
    if (headers.includes('Nats-Batch-Commit')) {
      now += disk.batchMs;
      batches.push(kind);
    } else if (kind !== undefined && !headers.includes('Nats-Batch-Id')) now += disk.singleMs;
    publish(subject, payload, options);
  });
  const broker = new GatedBroker({ connection, gate: () => undefined, timeoutMs, inboxPrefix: '_INBOX' });
  const [entries, copies, rows] = [natsEntries, natsCopies, natsRows].map((port) =>
    port({ broker, space: 'main', incarnation: 'test' }),
  );
  const mark = (member) => rows.writeMark({ member, mark: {} });
  await broker.roundTrip.measure();
  await copies.barrier();
  await mark(memberNamed('first'));

  /** Makes the writes of one post, and returns those that were batches. */
  const post = async (count: number) => {
    const members = Array.from({ length: count }, (_, n) => memberNamed(`m${n}`));
    const entry = (member) => ({ key: memberKey(member), channel, data, id: `id${ids++}` });
    const copy = (member) => copies.storeAll({ member, copies: [{ entrySeq: 1, channel, data }] });
    batches.length = 0;
    const outcomes = [
      await entries.storeAll({ entries: members.map(entry) }),
      ...(await Promise.all(members.map(copy))),
      ...(await Promise.all(members.map(mark))),
    ];
    expect(outcomes.filter(({ kind }) => kind !== 'stored')).toEqual([]);
    return [...batches];
  };
  return { disk, broker, post };
}

it.each([
  ['fast', 16, FAST],
  ['middling', 10, { singleMs: 1, batchMs: 10.5 }],
  ['slow', 7, SLOW],
])('on a %s disk, up to %i entries and copies are stored singly', async (_, most, costs) => {
  const { post } = await startedOn(costs);
  await post(13);
  expect(await post(7)).toEqual([]);
  for (let count = 8; count <= 17; count++)
    expect(await post(count), `${count}`).toEqual(count <= most ? SINGLY : BATCHED);
});

it.each([2, 5, 20])('batches follow a disk that slows down by %i ms a sync, and recovers', async (ms) => {
  const { disk, post } = await startedOn(FAST);
  await post(13);
  Object.assign(disk, { singleMs: FAST.singleMs + ms, batchMs: FAST.batchMs + 7 * ms });
  expect(await post(13)).toEqual(SINGLY);
  expect(await post(13)).toEqual(BATCHED);
  Object.assign(disk, FAST);
  expect(await post(13)).toEqual(['entries', 'marks']);
  expect(await post(13)).toEqual(SINGLY);
});

it('a first batch that was held up does not make a slow disk look fast', async () => {
  const { disk, post } = await startedOn({ ...SLOW, batchMs: 500 });
  Object.assign(disk, SLOW);
  expect(await post(13)).toEqual(BATCHED);
});

it('after several batches that were held up, the marks of one post correct the choice', async () => {
  const { disk, post } = await startedOn({ ...SLOW, batchMs: 500 });
  await post(13);
  Object.assign(disk, SLOW);
  expect(await post(13)).toEqual(SINGLY);
  expect(await post(13)).toEqual(BATCHED);
});

it('a duplicate, which is answered without a sync, does not make a slow disk look fast', async () => {
  const { disk, broker, post } = await startedOn(SLOW);
  await post(13);
  const message = { subject: `${SUBJECTS.entries}twice`, data, msgId: 'twice' };
  await broker.each([message]);
  Object.assign(disk, FAST);
  expect(await broker.each([message])).toMatchObject([{ kind: 'duplicate' }]);
  Object.assign(disk, SLOW);
  expect(await post(13)).toEqual(BATCHED);
});

it('a round trip that rises or falls does not make a slow disk look fast', async () => {
  const { broker, post } = await startedOn(SLOW);
  await post(13);
  const roundTrip = vi.spyOn(broker.roundTrip, 'ms', 'get').mockReturnValue(SLOW.singleMs);
  expect(await post(13)).toEqual(BATCHED);
  await post(1);
  roundTrip.mockRestore();
  expect(await post(13)).toEqual(BATCHED);
});

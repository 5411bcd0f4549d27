/** The broker answers "not found" for a message whose bytes on disk are damaged. That must never count as absence. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { bucketStream, buckets, copiesOf, memberRowKey, streams } from '../../../src/domain/wire/subjects.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { readGuardedRow, readRow, writeRow } from '../../../src/services/nats/rows/rows.ts';
import { natsRows } from '../../../src/services/nats/rows/stored-rows.ts';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { flipBits } from '../../support/delivery/damage.ts';
import { countIn, hasMark } from '../../support/delivery/store.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const space = 'main';
const bucket = buckets(space);
const { inbox, dlv } = streams(space);
let mesh: Mesh;
let broker: GatedBroker;
let publicKey: string;
let running: InProcess | undefined;

beforeEach(async () => {
  mesh = await startMesh();
  const credential = await mesh.credsFor('delivery');
  ({ publicKey } = credential);
  const connection = await mesh.connect(credential);
  broker = new GatedBroker({
    connection,
    inboxPrefix: inboxPrefix(publicKey),
    gate: () => undefined,
    timeoutMs: 10_000,
  });
});
afterEach(async () => {
  await running?.stop();
  await mesh.dispose();
});

async function flipBit(stream: string, text: string): Promise<void> {
  await running?.stop();
  await flipBits(mesh, stream, [text]);
}

it.each(['first', 'last'])(
  'disk damage to the %s membership row in the bucket delays only that member’s posts, until the row is repaired',
  async (which) => {
    running = await startInProcess(mesh);
    const [sender, hurt, healthy] = [
      await Agent.add(mesh, 'sender'),
      await Agent.add(mesh, 'hurt'),
      await Agent.add(mesh, 'healthy'),
    ];
    for (const agent of which === 'first' ? [hurt, healthy] : [healthy, hurt]) await agent.join('news');
    const flip = () => flipBit(bucketStream(bucket.members), `"lifecycleUid":"${hurt.member.uid}`);
    await flip();

    running = await startInProcess(mesh);
    await sender.post('news', { text: 'one' });
    expect(texts(await healthy.read(1, 30_000))).toEqual(['one']);
    const rows = natsRows({ broker, space });
    const reads = await Promise.all(
      [hurt, healthy, sender].map(({ member }) => rows.membership({ channel: 'news', member })),
    );
    expect(reads.map(({ kind }) => kind)).toEqual(['silent', 'row', 'absent']);
    expect(reads[0]).toMatchObject({ why: expect.stringContaining(memberRowKey('news', hurt.member)) });

    await flip();
    running = await startInProcess(mesh);
    expect(texts(await hurt.read(1, 30_000))).toEqual(['one']);
  },
);

it.each([
  [bucket.acl, readRow],
  [bucket.auth, readGuardedRow],
])(
  'reading a row that is damaged on disk in the bucket %s fails, instead of reporting the row as absent',
  async (name, read) => {
    const row = { connection: await mesh.connect('manager'), bucket: name, key: 'hurt' };
    await writeRow({ ...row, value: { text: 'damage here' } });
    await flipBit(bucketStream(name), 'damage');
    expect(await read(row)).toMatchObject({ kind: 'failed', failure: { message: expect.stringContaining('hurt') } });
    expect(await read({ ...row, key: 'missing' })).toEqual({ kind: 'absent', revision: 0 });
  },
);

it.each([
  ['first', 'its lane', { text: 'one', env: {} }],
  ['last', 'its lane', { text: 'two', env: {} }],
  ['first', 'the reader’s startup scan', { text: 'one', env: { COTAL_DELIVERY_INVENTORY_FROM: '1' } }],
])(
  'a member’s %s copy that is damaged on disk is delivered again, not mistaken for confirmed by %s',
  async (_which, _by, { text, env }) => {
    running = await startInProcess(mesh);
    const [alice, bob] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'bob')];
    await bob.join('news');
    await alice.post('news', { text: 'one' });
    const last = await alice.post('news', { text: 'two' });
    await until(() => hasMark(mesh, broker.connection, bob.member, last), running.state);
    expect(await countIn(broker.connection, dlv, copiesOf(space, bob.member))).toBe(2);
    await flipBit(dlv, `"text":"${text}`);

    running = await startInProcess(mesh, env);
    await alice.post('news', { text: 'three' });
    expect(texts(await bob.read(3, 30_000)).sort()).toEqual(['one', 'three', 'two']);
    expect(running.journal.names()).toContain('copies.damaged');
  },
);

it('reading an entry that is damaged on disk fails, instead of reporting the entry as removed', async () => {
  const { member } = await mesh.addAgent({ name: 'hurt' });
  const filter = `cotal.main.dinbox.${memberKey(member)}.hosted.node.dm`;
  for (const text of ['removed', 'whole', 'damage here'])
    await broker.connection.request(filter, text, { timeout: 10_000 });
  const store = new StreamStore(broker, inbox);
  expect(await store.remove([1, 1, 99])).toEqual({ kind: 'removed' });
  await flipBit(inbox, 'damage');

  expect(await store.page({ filter, after: 2, limit: 10 })).toMatchObject({ kind: 'silent' });
  expect(await store.page({ filter, after: 3, limit: 10 })).toMatchObject({ kind: 'read', messages: [], pending: 0 });
  expect(await store.at({ filter, seqs: [3, 1000] })).toMatchObject({ kind: 'silent' });
  const dial = async () => ({ connection: broker.connection, publicKey });
  const hosted = new HostedEntries({ space, writer: 'test', timeoutMs: 10_000, renewAfterMs: 60_000, dial });
  expect(await hosted.gone({ member, entrySeqs: [1, 2, 3], depth: 64 })).toEqual({ kind: 'read', entrySeqs: [1] });
  expect(await store.remove([3])).toMatchObject({ kind: 'refused', code: '10057' });
});

it('listing entries across 1,100 subjects fails, instead of ending early, when the last one is damaged on disk', async () => {
  const data = new TextEncoder().encode('damage here');
  await broker.each(Array.from({ length: 1100 }, (_, n) => ({ subject: `cotal.main.dinbox.c${n}`, data })));
  await flipBit(inbox, 'damage');
  const page = (after: number) =>
    new StreamStore(broker, inbox).page({ filter: 'cotal.main.dinbox.>', after, limit: 1 });
  expect(await page(1099)).toMatchObject({ kind: 'silent' });
  expect(await page(1100)).toMatchObject({ kind: 'read', messages: [] });
});

/**
 * After a compaction, nats-server before 2.15.4 can name a deleted message as a subject's last. That is no damage, but damage
 * still is.
 */
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { isAtLeast } from '../../../src/domain/launcher/versions.ts';
import { entriesOf, entrySubject, witnessSubject } from '../../../src/domain/wire/subjects.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { collect } from '../../../src/services/nats/streams/direct-get.ts';
import { HostedEntries } from '../../../src/services/nats/streams/hosted-entries.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { connectAsAccount } from '../../support/agents.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { flipBits } from '../../support/delivery/damage.ts';
import { countIn, hasMark } from '../../support/delivery/store.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { memberNamed } from '../../support/period.ts';
import { until } from '../../support/until.ts';

const LARGE = 'x'.repeat(1_000_000);
const OF_ANN = 'cotal.main.chat.local.ann';
const INBOX = 'INBOX_main';
let mesh: Mesh;
beforeAll(async () => {
  mesh = await startMesh();
});
afterAll(() => mesh.dispose());

const hasFault = () => !isAtLeast(mesh.binary.version, '2.15.4');
/** What a read behind the last message gives where the fault cannot be told from damage. */
const unproven = () => (hasFault() ? { kind: 'silent', damaged: true } : { kind: 'read', messages: [], pending: 0 });

async function storeOf(stream = INBOX) {
  const connection = await connectAsAccount(mesh);
  const { streams } = await jetstreamManager(connection, { timeout: 60_000 });
  const broker = new GatedBroker({ connection, inboxPrefix: '_INBOX', gate: () => undefined, timeoutMs: 60_000 });
  const publish = async (subject: string, text: string) =>
    (await jetstream(connection, { timeout: 60_000 }).publish(subject, text)).seq;
  // In INBOX, the daemon would remove a filler on any other subject.
  const filler = stream === INBOX ? witnessSubject('main', 'filler') : `${OF_ANN}.filler`;
  const fillers = [];
  const fill = async (count: number) => {
    for (let n = 0; n < count; n++) fillers.push(await publish(filler, LARGE));
  };
  return {
    connection,
    publish,
    store: new StreamStore(broker, stream),
    /** Leaves room only for small messages in the newest file, which takes 8 MiB. */
    fillFile: () => fill(8),
    /** Begins a new file, and deletes the fillers and then the subject's last message. The broker then compacts the old file. */
    async deleteLast(subject: string, seq: number) {
      await fill(1);
      for (const each of [...fillers, seq]) await streams.deleteMessage(stream, each, false);
      const last = await collect(broker, stream, { multi_last: [subject], seq, batch: 1, max_bytes: 1 });
      expect(last.end, `the fault of nats-server ${mesh.binary.version}`).toBe(hasFault() ? 'unread' : 'counted');
    },
  };
}

/** The messages of a new member: the `older` ones, and then three of which the last is deleted. */
async function withDeletedLast(name: string, { channel = 'team.a', older = [] } = {}) {
  const { store, publish, fillFile, deleteLast } = await storeOf();
  const member = memberNamed(name);
  const [subject, seqs] = [entrySubject('main', member, channel), []];
  for (const text of older) await publish(subject, text);
  await fillFile();
  for (const text of ['1', '2', '3']) seqs.push(await publish(subject, text));
  await deleteLast(subject, seqs[2]);
  return { store, member, subject, seqs, filter: entriesOf('main', member) };
}

it('the daemon answers for a member that has confirmed its newest post, and left two pending', async () => {
  let daemon = await startInProcess(mesh);
  onTestFinished(() => daemon.stop());
  const { connection, fillFile, deleteLast } = await storeOf();
  await fillFile();
  const [ann, bob] = [await Agent.add(mesh, 'ann'), await Agent.add(mesh, 'bob')];
  await bob.join('team.plan');
  const posts = [];
  for (const text of ['one', 'two', 'three']) posts.push(await ann.post('team.plan', { text }));
  await until(() => hasMark(mesh, connection, bob.member, posts[2]), daemon.state, 60_000);
  await daemon.stop();
  const { message } = (await bob.take(3, 60_000))[2];
  await message.ackAck();
  await deleteLast(entrySubject('main', bob.member, 'team.plan'), Number(message.headers.get('Plane3-Entry')));
  expect(await countIn(connection, INBOX, entriesOf('main', bob.member))).toBe(2);

  daemon = await startInProcess(mesh);
  const { items, after } = await bob.asked('peekPending', {});
  expect(items.map(({ seq }) => seq)).toEqual(posts.slice(0, 2));
  expect(await bob.asked('peekPending', { after })).toMatchObject({ items: [], more: false });
  expect(await bob.asked('peekAddressed', { after })).toMatchObject({ items: [], more: false });
  await daemon.stop();
});

it('a read behind the real last message is empty, by subject and by a filter of many subjects', async () => {
  const { store, subject, filter, seqs } = await withDeletedLast('carol');
  for (const each of [subject, filter, 'cotal.main.dinbox.>']) {
    expect(await store.page({ filter: each, after: seqs[1], limit: 10 })).toMatchObject({ messages: [], pending: 0 });
  }
  expect(await store.holds([filter], { from: seqs[1] })).toBe(true);
});

it('a link learns that the deleted entry is gone, and the others are not', async () => {
  const { member, seqs } = await withDeletedLast('dave', { channel: 'hosted.n1.dm' });
  const credential = await mesh.credsFor('delivery');
  const dial = async () => ({
    connection: await connectOnce({ url: mesh.url, name: 'test', credential }),
    publicKey: credential.publicKey,
  });
  const entries = new HostedEntries({ space: 'main', writer: 'test', timeoutMs: 60_000, renewAfterMs: 600_000, dial });
  onTestFinished(() => entries.close());
  expect(await entries.gone({ member, entrySeqs: seqs, depth: 3 })).toEqual({ kind: 'read', entrySeqs: [seqs[2]] });
});

it('a subject that is larger than a page is not proven whole if the broker has the fault', async () => {
  const { store, filter, seqs } = await withDeletedLast('erin', { older: Array(8).fill(LARGE) });
  expect(await store.page({ filter, after: seqs[1], limit: 10 })).toMatchObject(unproven());
});

it('in CHAT, an unreadable last message still counts as damage if the broker has the fault', async () => {
  const { store, publish, fillFile, deleteLast } = await storeOf('CHAT_main');
  const [subject, seqs] = [`${OF_ANN}.team.b`, []];
  await fillFile();
  for (const text of ['1', '2', '3']) seqs.push(await publish(subject, text));
  await deleteLast(subject, seqs[2]);
  expect(await store.page({ filter: subject, after: seqs[1], limit: 10 })).toMatchObject(unproven());
});

it('a last message that is really damaged is never taken for a deleted one', async () => {
  const { store, publish, connection } = await storeOf();
  const [member, seqs] = [memberNamed('fred'), []];
  for (const text of ['<one>.', '<two>.', '<three>.'])
    seqs.push(await publish(entrySubject('main', member, 'a'), text));
  await publish('cotal.main.dinbox.filler', 'behind it');
  await flipBits(mesh, INBOX, ['<three>']);
  await until(() => connection.flush().then(() => true), 'the reconnect');
  const filter = entriesOf('main', member);
  expect(await store.page({ filter, after: seqs[1], limit: 10 })).toMatchObject({ kind: 'silent', damaged: true });
  expect(await store.holds([filter], { from: seqs[2], upTo: seqs[2] })).toBe(true);
});

it('nor is one whose damaged subject reads as another channel of its member', async () => {
  const { store, publish, connection } = await storeOf();
  const [member, seqs] = [memberNamed('gina'), []];
  for (const channel of ['b', 'c', 'b', 'b']) seqs.push(await publish(entrySubject('main', member, channel), 'text'));
  await publish('cotal.main.dinbox.filler', 'behind it');
  // The flipped bit turns the last entry's "b" into a "c".
  await flipBits(mesh, INBOX, [`${member.actor}.${member.uid}.`]);
  await until(() => connection.flush().then(() => true), 'the reconnect');
  expect(await store.holds([entriesOf('main', member)], { from: seqs[3], upTo: seqs[3] })).toBe(true);
});

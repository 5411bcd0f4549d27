import { encodeUser } from '@nats-io/jwt';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { buckets, FANOUT_CONSUMER, keySubject, streams } from '../../../src/domain/wire/subjects.ts';
import { type Credential, credsText, newPair } from '../../../src/services/credential.ts';
import { authenticatorOf, connectLasting } from '../../../src/services/nats/connection/connect.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { watchBucket } from '../../../src/services/nats/rows/bucket-watch.ts';
import { natsPosts } from '../../../src/services/nats/streams/posts.ts';
import { startPull } from '../../../src/services/nats/streams/pull.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { joinDurably, readAll, textOf } from '../../support/agents.ts';
import { startMeshWith } from '../../support/broker-options.ts';
import { Agent, texts } from '../../support/delivery/agent.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';
import { countIn } from '../../support/delivery/store.ts';
import type { Mesh } from '../../support/mesh.ts';
import { until } from '../../support/until.ts';

const V2 = { feature_flags: { js_ack_fc_v2: true } };
const { chat, inbox } = streams('main');

async function brokerOf(mesh: Mesh): Promise<GatedBroker> {
  const credential = await mesh.credsFor('delivery');
  const connection = await mesh.connect(credential);
  return new GatedBroker({
    connection,
    inboxPrefix: inboxPrefix(credential.publicKey),
    gate: () => undefined,
    timeoutMs: 30_000,
  });
}

async function clientOf(url: string, credential: Credential) {
  const agent = await connectAgent({ url, creds: credsText(credential) });
  onTestFinished(() => agent.close());
  return agent;
}

it('an agent and a daemon come back after three authentication timeouts in a row', async () => {
  const mesh = await startMeshWith({ authorization: { timeout: 2 } });
  const [ofAgent, ofDaemon] = [await TcpProxy.to(mesh.url), await TcpProxy.to(mesh.url)];
  const proxies = [ofAgent, ofDaemon];
  for (const proxy of proxies) onTestFinished(() => proxy.close());
  const running = await startInProcess({ ...mesh, url: ofDaemon.url }, { COTAL_DELIVERY_BROKER_GONE_MS: '100000' });
  onTestFinished(async () => void (await running.stop()));
  const bob = await clientOf(ofAgent.url, (await mesh.addAgent({ name: 'bob', read: ['>'] })).credential);
  await joinDurably(bob, 'news');

  const before = ofAgent.accepted;
  for (const proxy of proxies) {
    proxy.hold('toBroker');
    proxy.cut();
  }
  await until(() => ofAgent.accepted > before + 3, running.state, 30_000);
  for (const proxy of proxies) proxy.drop();

  await (await Agent.add(mesh, 'alice')).post('news', { text: 'back' });
  await until(async () => (await bob.pendingCount().catch(() => undefined))?.handedOff === 1, running.state, 60_000);
  expect((await readAll(bob, { limit: 1, idleMs: 30_000 })).map(textOf)).toEqual(['back']);
});

it('a connection of the test mesh reconnects after two authentication timeouts', async () => {
  const mesh = await startMeshWith({ authorization: { timeout: 0.5 } });
  const connection = await mesh.connect('manager');
  let timeouts = 0;
  const statuses = connection.status();
  await connection.reconnect();
  for await (const status of statuses) {
    if (status.type === 'error' && /authentication timeout/i.test(status.error.message)) timeouts++;
    // As a busy machine does: the socket is open, and the process does not get to answer.
    if (status.type === 'reconnecting' && timeouts < 2)
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000));
    if (status.type === 'reconnect' && timeouts >= 2) break;
    if (status.type === 'reconnect') await connection.reconnect();
  }
  expect([timeouts >= 2, connection.isClosed()]).toEqual([true, false]);
});

it('a connection survives single authorization failures, and closes with the reason after two in a row', async () => {
  const mesh = await startMeshWith({});
  const credential = await mesh.credsFor('delivery');
  let refusals = 0;
  const authenticator = authenticatorOf(() => (refusals-- > 0 ? { ...credential, pair: newPair('user') } : credential));
  const connection = await connectLasting({ url: mesh.url, name: 'test', credential }, { authenticator });
  onTestFinished(() => connection.close());
  const rounds = [1, 1, 2];
  const refuse = () => {
    refusals = rounds.shift() ?? 0;
    return connection.reconnect();
  };
  const statuses = connection.status();
  await refuse();
  for await (const { type } of statuses) if (type === 'reconnect') await refuse();
  expect([rounds, String(await connection.closed())]).toEqual([[], expect.stringContaining('Authorization Violation')]);
});

it('on a broker with the newer (v2) ack subjects, a plain NATS client and an agent with an old credential can confirm posts', async () => {
  const mesh = await startMeshWith(V2);
  const running = await startInProcess(mesh);
  onTestFinished(async () => void (await running.stop()));
  const [alice, stock] = [await Agent.add(mesh, 'alice'), await Agent.add(mesh, 'stock')];
  const { credential } = await mesh.addAgent({ name: 'old', read: ['>'] });
  const { nats, name } = credential.claims;
  const pub = { allow: (nats.pub?.allow ?? []).filter((line) => !line.startsWith('$JS.ACK.*')), deny: [] };
  const jwt = await encodeUser(
    name,
    credential.pair,
    mesh.keys.account,
    { ...(nats as object), pub },
    { signer: mesh.keys.signing },
  );
  const old = await clientOf(mesh.url, { ...credential, jwt });
  await Promise.all([joinDurably(old, 'news'), stock.join('news')]);
  await old.close();

  for (const text of ['one', 'two']) await alice.post('news', { text });
  const taken = await stock.read(2, 30_000);
  expect(texts(taken)).toEqual(['one', 'two']);
  expect(taken[0]?.message.info.account_hash).not.toBe('');
  const back = await clientOf(mesh.url, { ...credential, jwt });
  expect((await readAll(back, { limit: 2, idleMs: 30_000 })).map(textOf)).toEqual(['one', 'two']);
  const broker = await brokerOf(mesh);
  await until(async () => (await countIn(broker.connection, inbox)) === 0, running.state);
  await until(async () => {
    const place = await natsPosts({ broker, space: 'main' }).consumerInfo();
    return place.kind === 'info' && place.floor === 2;
  }, running.state);
});

it('a bucket watch delivers all rows after a flow control message was lost, on a broker with the newer (v2) subjects', async () => {
  const broker = await brokerOf(await startMeshWith(V2));
  const { connection } = broker;
  const bucket = buckets('main').lanes;
  await broker.each(
    Array.from({ length: 60 }, (_, n) => ({ subject: keySubject(bucket, `k${n}`), data: new Uint8Array(100_000) })),
  );
  const subscribe = connection.subscribe.bind(connection);
  let dropped = '';
  connection.subscribe = (subject, options) =>
    subscribe(subject, {
      callback: (error, message) => {
        if (dropped === '' && message.reply?.startsWith('$JS.FC.') === true) dropped = message.reply;
        else options?.callback?.(error, message);
      },
    });
  const seen: string[] = [];
  const watch = watchBucket(
    broker,
    { bucket, filter: '>', from: 'all' },
    { row: ({ key }) => seen.push(key), bound: () => {}, lost: (why) => seen.push(why) },
  );
  onTestFinished(() => watch.stop());
  await until(
    () => seen.at(-1) === 'k59',
    () => seen,
    30_000,
  );
  expect([seen.length, dropped.split('.').length]).toEqual([60, 7]);
});

it('concurrent reads of large posts request less data at once than the broker’s max_pending limit', async () => {
  const mesh = await startMeshWith({ max_pending: 64 * 2 ** 20 });
  const alice = await Agent.add(mesh, 'alice');
  for (let n = 0; n < 70; n++) await alice.post('news', { text: 'x'.repeat(1_000_000) });
  const broker = await brokerOf(mesh);
  const { connection } = broker;
  const store = new StreamStore(broker, chat);
  await store.info();

  const sent = connection.stats().outMsgs;
  const reading = Array.from({ length: 32 }, () => store.page({ filter: 'cotal.main.chat.>', after: 0, limit: 256 }));
  const pagesInFlight = connection.stats().outMsgs - sent;
  // A busy reader: the broker gathers its answers into one write, and the next requests come before that has ended.
  const beBusy = (ms) => setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms));
  beBusy(1_000);
  for (const page of reading.slice(0, 12)) void page.then(() => beBusy(150));
  let pulled = 0;
  const end = await new Promise((end) =>
    startPull({
      broker,
      stream: chat,
      durable: FANOUT_CONSUMER,
      batch: 1000,
      waitMs: 30_000,
      message: () => pulled++,
      end,
    }),
  );
  const pages = await Promise.all(reading);
  expect(pages.map((page) => (page.kind === 'read' ? page.messages.length : page))).toEqual(Array(32).fill(5));
  expect(end).toBe('full');
  expect(Math.min(pagesInFlight, pulled)).toBeGreaterThan(1);
  expect(pagesInFlight * 5 + pulled).toBeLessThan(64);
});

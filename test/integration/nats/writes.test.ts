/** What requests cost on the socket. These tests fail if the driver's way of sending changes. */
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { bucketStream, buckets, keySubject } from '../../../src/domain/wire/subjects.ts';
import { connectLasting } from '../../../src/services/nats/connection/connect.ts';
import { watchOf } from '../../../src/services/nats/connection/connection-watch.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { requestWithReply } from '../../../src/services/nats/connection/reply-request.ts';
import { publishBatch } from '../../../src/services/nats/streams/batch.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';

const timeout = 30_000;
let mesh: Mesh;
const connections = [];
beforeAll(async () => {
  mesh = await startMesh();
});
afterAll(async () => {
  await Promise.all(connections.map((connection) => connection.close()));
  await mesh?.dispose();
});

async function connect() {
  const credential = await mesh.credsFor('delivery');
  const connection = await connectLasting({ url: mesh.url, name: 'test', credential });
  connections.push(connection);
  const prefix = inboxPrefix(credential.publicKey);
  let asked = 0;
  const ask = (subject = '$JS.API.STREAM.INFO.INBOX_main') =>
    requestWithReply(connection, subject, '', { reply: `${prefix}.${asked++}`, timeout });
  const broker = new GatedBroker({ connection, gate: () => undefined, timeoutMs: timeout, inboxPrefix: prefix });
  return { connection, broker, ask };
}

/** Returns a function that tells the writes since this call, without the answers to the broker's pings. */
function writesOf(connection) {
  const write = vi.spyOn(connection.protocol.transport.socket, 'write');
  return () => write.mock.calls.filter(([bytes]) => String(Buffer.from(bytes)) !== 'PONG\r\n');
}

it('a request with its own reply subject takes one write, also after a reconnect', async () => {
  const { connection, ask } = await connect();
  const back = new Promise((reconnected) => watchOf(connection).hear({ reconnected }));
  await connection.reconnect();
  await back;
  const writes = writesOf(connection);
  for (let n = 0; n < 10; n++) {
    await ask();
    await new Promise(setImmediate);
  }
  expect(writes()).toHaveLength(10);
  expect(writes().every(([bytes]) => Buffer.isBuffer(bytes))).toBe(true);
});

it('a burst of requests leaves only a few subscriptions behind', async () => {
  const { connection, ask } = await connect();
  await Promise.all(Array.from({ length: 103 }, () => ask()));
  expect(connection.protocol.subscriptions.size()).toBeLessThan(5);
});

it('reads of two buckets in one turn take one write', async () => {
  const { connection, broker } = await connect();
  const { acl, members } = buckets('main');
  const reads = [acl, members].map((bucket) => {
    const store = new StreamStore(broker, bucketStream(bucket));
    return () => store.last(keySubject(bucket, 'nobody'));
  });
  const readBoth = () => Promise.all(reads.map((read) => read()));
  // The first read also asks whether its bucket is replicated.
  await readBoth();
  const writes = writesOf(connection);
  expect(await readBoth()).toEqual([{ kind: 'absent' }, { kind: 'absent' }]);
  await new Promise(setImmediate);
  expect(writes()).toHaveLength(1);
});

it("a batch of one message is sent without the driver's request, which builds an error each time", async () => {
  const { connection } = await connect();
  const request = vi.spyOn(connection, 'request');
  const messages = [{ subject: 'cotal.main.dinbox.local.test.u.a', data: new Uint8Array(1) }];
  expect(await publishBatch({ connection, messages, timeoutMs: timeout })).toMatchObject({ kind: 'stored' });
  expect(request).not.toHaveBeenCalled();
});

/**
 * Our workarounds for faults of nats.js. Each test of "nats.js alone" shows that a host's own connections are left as they are,
 * and fails once the library no longer has the fault. Its file in `src/services/nats/internals/` can then be deleted.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { ClosedConnectionError } from '@nats-io/nats-core';
import { connect as connectAlone } from '@nats-io/transport-node';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connectLasting, connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { socketOf } from '../../../src/services/nats/internals/socket.ts';
import { until } from '../../support/until.ts';

/** Serves the first `served` connections as a broker would, and is silent on later ones. */
async function freezingBroker(served: number) {
  const sockets = [];
  const server = createServer((socket) => {
    socket.on('error', () => {}).resume();
    if (sockets.push(socket) > served) return;
    socket.write('INFO {"server_id":"s","version":"2.15.1","max_payload":67108864,"proto":1}\r\n');
    socket.on('data', (bytes) => String(bytes).includes('PING') && socket.write('PONG\r\n'));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const open = () => sockets.filter((socket) => !socket.destroyed).length;
  return { url: `nats://127.0.0.1:${server.address().port}`, server, sockets, open };
}

it.each([connectOnce, connectLasting])('a first dial that times out leaves no socket open: %o', async (connect) => {
  const broker = await freezingBroker(0);
  const accepted = once(broker.server, 'connection');
  await expect(connect({ url: broker.url, name: 'test', timeoutMs: 200 })).rejects.toThrow();
  await accepted;
  await expect.poll(broker.open, { timeout: 10_000 }).toBe(0);
});

it('closing a connection while it dials again leaves no socket open', async () => {
  const broker = await freezingBroker(1);
  const connection = await connectLasting({ url: broker.url, name: 'test', timeoutMs: 60_000 });
  broker.sockets[0].destroy();
  await once(broker.server, 'connection');
  await connection.close();
  await expect.poll(broker.open, { timeout: 10_000 }).toBe(0);
});

const alone = ({ url, timeoutMs }, more) => connectAlone({ servers: url, timeout: timeoutMs, ...more });
const turn = () => new Promise(setImmediate);

async function connected(connect, more = {}, served = Number.POSITIVE_INFINITY) {
  const broker = await freezingBroker(served);
  const connection = await connect(
    { url: broker.url, name: 'test', timeoutMs: 60_000 },
    { reconnectTimeWait: 1, reconnectJitter: 0, ...more },
  );
  onTestFinished(() => connection.close());
  /** The broker stops reading, and more is sent than any socket's buffers hold. */
  const clog = () => {
    broker.sockets[0].pause();
    connection.publish('large', new Uint8Array(48 * 1024 * 1024));
  };
  const dialledAgain = () => until(() => broker.sockets.length > 1, 'no new dial');
  return { broker, connection, clog, dialledAgain };
}

it('nats.js alone leaves the socket of an abandoned dial open (abandoned-dials.ts)', async () => {
  const { broker, connection, dialledAgain } = await connected(alone, {}, 1);
  broker.sockets[0].destroy();
  await dialledAgain();
  const socket = await until(() => socketOf(connection), 'no socket');
  await connection.close();
  expect(socket.destroyed).toBe(false);
});

it('reconnect() leaves a dead line whose buffer is full, and ends the flush that waits there', async () => {
  const { connection, clog, dialledAgain } = await connected(connectLasting);
  clog();
  const flushed = connection.flush();
  await connection.reconnect();
  await expect(flushed).rejects.toThrow('disconnected');
  await dialledAgain();
});

it('reconnect() on a working line still sends what was just published', async () => {
  const { broker, connection } = await connected(connectLasting);
  const heard = once(broker.sockets[0], 'data');
  connection.publish('last');
  await connection.reconnect();
  expect(String(await heard)).toContain('PUB last');
});

it('unanswered pings replace a dead line whose buffer is full', async () => {
  const { connection, clog, dialledAgain } = await connected(connectLasting, { pingInterval: 50 });
  clog();
  await expect(connection.flush()).rejects.toThrow('disconnected');
  await dialledAgain();
});

it('unanswered pings close such a connection if it does not reconnect', async () => {
  const { connection, clog } = await connected(connectOnce, { pingInterval: 50 });
  clog();
  await expect(connection.flush()).rejects.toThrow(ClosedConnectionError);
});

it('nats.js alone waits behind the full buffer (dead-lines.ts)', async () => {
  const { connection, clog } = await connected(alone);
  const socket = socketOf(connection);
  clog();
  await turn();
  await connection.reconnect();
  // A whole dial of another connection later.
  await connected(alone);
  expect([socket.destroyed, socket.writableLength > 0]).toEqual([false, true]);
});

it('nats.js alone gives up a line on which bytes still arrive (open-pings.ts)', async () => {
  const { broker, connection, dialledAgain } = await connected(alone, { pingInterval: 50 });
  const [socket] = broker.sockets;
  socket.removeAllListeners('data').on('data', () => socket.write('MSG a 1 1\r\nx\r\n'));
  await expect(connection.flush()).rejects.toThrow('disconnected');
  await dialledAgain();
});

it('close() does not wait behind a full buffer, and ends each flush and drain', async () => {
  const { connection, clog } = await connected(connectLasting);
  clog();
  const waits = Promise.allSettled([connection.flush(), connection.subscribe('a').drain()]);
  await connection.close();
  expect(await waits).toMatchObject([{ reason: expect.any(ClosedConnectionError) }, { status: 'fulfilled' }]);
});

it('nats.js alone never settles the flush of a closed connection (open-flushes.ts)', async () => {
  const { broker, connection } = await connected(alone);
  broker.sockets[0].pause();
  const settled = vi.fn();
  connection.flush().then(settled, settled);
  await connection.close();
  await turn();
  expect(settled).not.toHaveBeenCalled();
});

function setClockBack() {
  const { now } = Date;
  const behind = vi.spyOn(Date, 'now').mockImplementation(() => now() - 3_600_000);
  onTestFinished(() => behind.mockRestore());
}

it('a lost connection is dialled again after the clock was set back', async () => {
  const { broker, dialledAgain } = await connected(connectLasting);
  setClockBack();
  broker.sockets[0].destroy();
  expect(await dialledAgain()).toBe(true);
});

it('nats.js alone does not dial until the clock has caught up (dial-times.ts)', async () => {
  const reconnectDelayHandler = vi.fn(() => 1);
  const { broker } = await connected(alone, { reconnectDelayHandler });
  setClockBack();
  broker.sockets[0].destroy();
  await until(() => reconnectDelayHandler.mock.calls.length > 20 || broker.sockets.length > 1, 'no attempts');
  expect(broker.sockets).toHaveLength(1);
});

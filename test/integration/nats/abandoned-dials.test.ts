/** A broker that is frozen accepts connections, and says nothing. An open socket would keep a program from exiting. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { connectLasting, connectOnce } from '../../../src/services/nats/connection/connect.ts';

/** Serves the first `served` connections as a broker would, and is silent on later ones. */
async function freezingBroker(served: number) {
  const sockets = [];
  const server = createServer((socket) => {
    socket.on('error', () => {}).resume();
    if (sockets.push(socket) > served) return;
    socket.write('INFO {"server_id":"s","version":"2.15.1","max_payload":1024,"proto":1}\r\n');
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

/** A cluster whose nodes have just started says for a moment that an existing consumer is missing. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished } from 'vitest';
import { OwnCopies } from '../../../src/client/reading/copies.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { natsCopies } from '../../../src/services/nats/streams/copies.ts';
import { natsPosts } from '../../../src/services/nats/streams/posts.ts';
import { consumerConfig } from '../../../src/services/nats/streams/provision.ts';

const MISSING = { error: { code: 404, err_code: 10014, description: 'consumer not found' } };
const position = { stream_seq: 7, consumer_seq: 7 };
const FOUND = {
  created: '2027-01-01T00:00:00Z',
  config: { ack_wait: 1 },
  delivered: position,
  ack_floor: position,
  num_pending: 0,
  num_ack_pending: 0,
};
const member = { owner: 'local', actor: 'bob', uid: 'a'.repeat(26) };

/** Says `lies` times that a consumer is missing, and answers every other request as if it were there. */
async function brokerThatLies(lies, { isCluster = true } = {}) {
  const asked = [];
  const info = { server_id: 's', version: '2.15.3', proto: 1, headers: true, max_payload: 65_536 };
  const server = createServer((socket) => {
    const sids = new Map();
    const hear = (line) => {
      const [verb, subject, third] = line.split(' ');
      if (verb === 'PING') socket.write('PONG\r\n');
      if (verb === 'SUB') sids.set(subject.replace('*', ''), third);
      if (verb !== 'PUB') return;
      asked.push(subject);
      const body = JSON.stringify(subject.includes('CONSUMER.INFO') && lies-- > 0 ? MISSING : FOUND);
      const [, sid] = [...sids].findLast(([inbox]) => third.startsWith(inbox));
      socket.write(`MSG ${third} ${sid} ${body.length}\r\n${body}\r\n`);
    };
    socket.on('error', () => {}).on('data', (bytes) => String(bytes).split('\r\n').forEach(hear));
    socket.write(`INFO ${JSON.stringify({ ...info, ...(isCluster && { cluster: 'c' }) })}\r\n`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const connection = await connectOnce({ url: `127.0.0.1:${server.address().port}`, name: 'test', timeoutMs: 60_000 });
  onTestFinished(() => connection.close().then(() => void server.close()));
  const broker = new GatedBroker({ connection, gate: () => undefined, timeoutMs: 60_000, inboxPrefix: '_INBOX' });
  return { broker, connection, asked };
}

/** Each returns whether it takes the consumer for missing. */
const ASKERS = {
  'a client': ({ broker }) => new OwnCopies({ broker, space: 'main', member }).missing({ mayReturn: false }),
  'the reader and the rebuild': async ({ broker }) =>
    (await natsCopies({ broker, space: 'main', incarnation: 'i' }).consumerInfo({ member })).kind === 'absent',
  'the writer': async ({ broker, asked }) => {
    await natsPosts({ broker, space: 'main' }).open({ floor: 0 });
    return asked.some((subject) => subject.includes('CONSUMER.CREATE'));
  },
  'the check of the layout and the list of agents': async ({ connection }) => {
    const manager = await jetstreamManager(connection, { checkAPI: false, timeout: 60_000 });
    return (await consumerConfig(connection, manager, 'DLV_main', 'bob')) === undefined;
  },
};

it.each(Object.entries(ASKERS))('on a cluster, %s does not believe one such answer', async (_, isMissing) => {
  expect(await isMissing(await brokerThatLies(1))).toBeFalsy();
});

it.each(Object.entries(ASKERS))('on one server, %s believes the first', async (_, isMissing) => {
  expect(await isMissing(await brokerThatLies(1, { isCluster: false }))).toBeTruthy();
});

it('on a cluster, a consumer that stays missing is reported', async () => {
  const ask = async (isMissing) => Boolean(await isMissing(await brokerThatLies(Number.POSITIVE_INFINITY)));
  expect(await Promise.all(Object.values(ASKERS).map(ask))).toEqual([true, true, true, true]);
});

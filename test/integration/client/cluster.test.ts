import { expect, it, onTestFinished } from 'vitest';
import { AgentConnection } from '../../../src/client/agent-connection.ts';
import { connectAgent } from '../../../src/client/client.ts';
import { deliveryConsumer } from '../../../src/domain/wire/subjects.ts';
import type { AddedAgent } from '../../../src/manager/lifecycle.ts';
import { credsText } from '../../../src/services/credential.ts';
import { startPull } from '../../../src/services/nats/streams/pull.ts';
import { joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { whileBusy } from '../../support/busy-dial.ts';
import { SERVERS, type ServerName, startCluster } from '../../support/cluster.ts';
import { startInProcess } from '../../support/delivery/daemon.ts';

it('a client reads its copies in order and without redelivery through each server of a cluster', async () => {
  const cluster = await startCluster();
  onTestFinished(cluster.dispose);
  const space = cluster.at('broker.1');
  const daemon = await startInProcess(space);
  onTestFinished(async () => void (await daemon.stop()));
  const connect = async ({ credential }: AddedAgent, server: ServerName) => {
    const agent = await connectAgent({ url: cluster.url(server), creds: credsText(credential), timeoutMs: 30_000 });
    onTestFinished(() => agent.close());
    return agent;
  };
  const alice = await connect(await space.addAgent({ name: 'alice', read: [], post: ['>'] }), 'broker.1');
  const bob = await space.addAgent({ name: 'bob', read: ['>'] });
  const first = await whileBusy(() => connect(bob, 'broker.1'));
  await joinDurably(first, 'team');
  const texts = Array.from({ length: 80 }, (_, n) => String(n));
  for (const text of texts) await alice.post({ channel: 'team', text });
  await untilHandedOff(first, 80);
  for (const server of SERVERS) {
    const read = await readAll(await connect(bob, server), { limit: 25, idleMs: 30_000 });
    expect(read.map((post) => [textOf(post), post.attempt])).toEqual(texts.splice(0, 25).map((text) => [text, 1]));
  }

  // A pull for more than there is, which is cancelled at once.
  const link = await AgentConnection.open({
    url: cluster.url('broker.1'),
    credential: bob.credential,
    name: 'bob',
    timeoutMs: 30_000,
  });
  onTestFinished(() => link.close());
  let taken = 0;
  const consumer = { broker: link.broker, stream: 'DLV_main', durable: deliveryConsumer(bob.member) };
  await startPull({ ...consumer, batch: 64, waitMs: 0, message: () => void taken++, end: () => {} }).cancel();
  expect(taken).toBe(5);
});

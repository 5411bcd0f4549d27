/** An agent that is a member of very many channels, such as one for each ticket. */
import { expect, it } from 'vitest';
import { railSubjects } from '../../../src/domain/wire/subjects.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { fixtureOfEachTest } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHANNELS = 200;

it('a reconnect costs a member of many channels about as many bytes as its joins did', async () => {
  await fixture.serve();
  const clients = [];
  const proxy = await TcpProxy.to(fixture.mesh.url, (client) => clients.push(client));
  const received = () => clients.reduce((sum, client) => sum + client.bytesWritten, 0);
  const agent = await fixture.connect(await fixture.add('bob'), { url: proxy.url, timeoutMs: 60_000, watch: {} });
  const channels = Array.from({ length: CHANNELS }, (_, n) => `team.ticket-${n}`);
  await Promise.all(channels.map((channel) => agent.join(channel)));
  await until(
    () => agent.standings().every(({ state }) => state === 'durable'),
    () => agent.standings(),
  );
  const ofJoins = received();

  const listener = await fixture.mesh.connect('delivery');
  const verified = new Set();
  listener.subscribe(railSubjects('main', 'delivery'), {
    callback: (_, request) => request.json().op === 'durableJoin' && verified.add(request.json().args.channel),
  });
  await listener.flush();
  proxy.cut();
  await until(
    () => verified.size === CHANNELS,
    () => verified.size,
  );
  expect(received() - ofJoins).toBeLessThan(3 * ofJoins);
  await agent.close();
  await proxy.close();
});

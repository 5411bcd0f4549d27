/** A project that has another version of the NATS client gets nats-core twice: ours, and that of the transport. */
import { createRequire } from 'node:module';
import { expect, it } from 'vitest';

const require = createRequire(import.meta.url);
const transport = require('@nats-io/transport-node');
for (const path of Object.keys(require.cache)) if (path.includes('/@nats-io/nats-core/')) delete require.cache[path];
const { fixtureOfEachTest, joinDurably, readAll, textOf } = await import('../../support/agents.ts');

const fixture = fixtureOfEachTest();
const channel = 'team.general';

it('with two copies of the nats-core package installed, the client still surfaces posts and keeps its error codes', async () => {
  expect((await import('@nats-io/nats-core')).TimeoutError).not.toBe(transport.TimeoutError);
  await fixture.serve();
  const [alice, bob] = [
    await fixture.connect(await fixture.add('alice')),
    await fixture.connect(await fixture.add('bob')),
  ];
  await joinDurably(bob, channel);
  await fixture.unserve();
  await alice.post({ channel, text: 'live' });
  expect((await readAll(bob, { limit: 1, idleMs: 30_000 })).map(textOf)).toEqual(['live']);
  await expect(bob.pendingCount()).rejects.toMatchObject({ code: 'rail.silent' });
  await expect(alice.post({ channel: 'ops', text: 'no' })).rejects.toMatchObject({ code: 'post.denied' });
});

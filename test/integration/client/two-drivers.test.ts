/** A project that has another version of the NATS client gets nats-core twice: ours, and that of the transport. */
import * as transport from '@nats-io/transport-node';
import { expect, it, vi } from 'vitest';
import { fixtureOfEachTest, joinDurably, readAll, textOf } from '../../support/agents.ts';

vi.mock('@nats-io/nats-core', async () => {
  const require = (await import('node:module')).createRequire(import.meta.url);
  require('@nats-io/transport-node');
  const loaded = Object.entries(require.cache).filter(([path]) => path.includes('/@nats-io/nats-core/'));
  for (const [path] of loaded) delete require.cache[path];
  const second = require('@nats-io/nats-core');
  for (const [path, first] of loaded) require.cache[path] = first;
  return { ...second };
});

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

/** Copies that went back to the broker keep their order, and what was stored as a new post surfaces. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it } from 'vitest';
import type { InspectionEvent } from 'xstate';
import type { Agent, AgentOptions } from '../../../src/client/client.ts';
import { deliveryConsumer, streams } from '../../../src/domain/wire/subjects.ts';
import {
  connectAsAccount,
  fixtureOfEachTest,
  joinDurably,
  readAll,
  textOf,
  untilHandedOff,
} from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.general';
const idleMs = 60_000;
const numbers = (to: number): string[] => Array.from({ length: to }, (_, n) => String(n + 1));

/** Bob has so many pending posts. `events` are those that his reading has got. */
async function pending(count: number) {
  await fixture.serve();
  const [alice, added] = [await fixture.connect(await fixture.add('alice')), await fixture.add('bob')];
  const events: string[] = [];
  const inspect = (event: InspectionEvent): void => {
    if (event.type === '@xstate.event') events.push(event.event.type);
  };
  const connect = (more: Partial<AgentOptions> = {}): Promise<Agent> => fixture.connect(added, more);
  const bob = await connect({ inspect });
  await joinDurably(bob, channel);
  for (const text of numbers(count)) await alice.post({ channel, text });
  await untilHandedOff(bob, count);
  const manager = await jetstreamManager(await connectAsAccount(fixture.mesh), { checkAPI: false });
  return { alice, bob, connect, events, manager };
}

it.each([
  [24, 'one of them', [20]],
  [240, 'four of them', [20, 21, 100, 230]],
])(
  '%i pending posts surface in order and without redelivery when the agent is slow to handle %s',
  async (count, _, slow) => {
    const { connect } = await pending(count);
    // It has not joined, so no live post waits in it.
    const bob = await connect();
    const seen: string[] = [];
    for await (const post of bob.read({ follow: true, limit: count })) {
      seen.push(`${textOf(post)}/${post.attempt}`);
      if (slow.includes(seen.length)) await new Promise((resolve) => setTimeout(resolve, 700));
      await post.confirm();
    }
    expect(seen).toEqual(numbers(count).map((text) => `${text}/1`));
  },
);

it('a waiting client gets the unconfirmed posts of a crashed client of the same agent in order', async () => {
  const { connect, manager } = await pending(6);
  const bob = await connect();
  const [stream, name] = [streams('main').dlv, deliveryConsumer(bob.member)];
  await manager.consumers.update(stream, name, { ack_wait: 1.5e9 });
  const crashed = await manager.jetstream().consumers.get(stream, name);
  for await (const _copy of await crashed.fetch({ max_messages: 6 }));
  expect((await readAll(bob, { limit: 6, idleMs })).map(textOf)).toEqual(numbers(6));
});

it('a post that reuses an id after the broker’s deduplication has expired surfaces as a new post', async () => {
  const { alice, bob, manager } = await pending(0);
  const { chat, inbox } = streams('main');
  for (const stream of [chat, inbox]) await manager.streams.update(stream, { duplicate_window: 100e6 });
  for (const text of ['green', 'RED', 'RED']) {
    const { seq } = await until(async () => {
      const posted = await alice.post({ channel, text, id: 'nightly' });
      return !posted.duplicate && posted;
    }, 'the id is still known');
    expect((await readAll(bob, { limit: 1, idleMs })).map((post) => [textOf(post), post.seq])).toEqual([[text, seq]]);
    await until(async () => (await bob.pendingCount()).pending === 0, 'it is still pending');
  }
});

it('the client’s `inspect` callback gets the XState events of joins and reads, but not an event for each post', async () => {
  const { bob, events } = await pending(15);
  expect(events).toEqual(expect.arrayContaining(['join.requested', 'live.bound']));
  events.length = 0;
  expect(await readAll(bob, { limit: 15, idleMs })).toHaveLength(15);
  expect(events).toEqual(expect.arrayContaining(['read.requested', 'read.ended']));
  expect(events.length).toBeLessThan(15);
});

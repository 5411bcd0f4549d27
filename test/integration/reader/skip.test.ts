import { expect, it } from 'vitest';
import { type Agent, textOf } from '../../../src/client/client.ts';
import { fixtureOfEachTest, joinDurably, readAll } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.chat';

const untilPending = (agent: Agent, count: number) =>
  until(
    async () => (await agent.pendingCount()).pending === count,
    () => agent.pendingCount(),
  );
const chatter = async (agent: Agent, count: number, text = 'chatter') =>
  (await Promise.all(Array.from({ length: count }, () => agent.post({ channel, text })))).at(-1).seq;
const firstWords = (posts) => posts.map(({ message }) => textOf(message).split(' ')[0]);

async function team() {
  await fixture.serve();
  const [alice, bob, carol] = await Promise.all(
    ['alice', 'bob', 'carol'].map(async (name) => fixture.connect(await fixture.add(name))),
  );
  for (const member of [bob, carol]) await joinDurably(member, channel);
  await joinDurably(bob, 'team.other');
  return { alice, bob, carol };
}

it('skip() leaves addressed, held, put-off and later posts, other channels, other members and the history', async () => {
  const { alice, bob, carol } = await team();
  await alice.post({ channel, text: 'held' });
  await alice.post({ channel, text: 'put-off' });
  await untilPending(bob, 2);
  const read = bob.openRead();
  const taken = [];
  while (taken.length < 2) taken.push(...(await read.take({ limit: 2 - taken.length, waitMs: 30_000 })));
  await taken[1].retryLater({ delayMs: 600_000 });
  await chatter(alice, 100);
  await alice.post({ channel, text: 'copied', mentions: ['Bob'] });
  await chatter(alice, 400);
  await alice.post({ channel: 'team.other', text: 'other' });
  await alice.post({ channel, text: `shared ${'x'.repeat(900_000)}`, mentions: ['bob'], replyTo: 'some' });
  await alice.post({ channel, text: `large ${'x'.repeat(900_000)}`, mentions: ['carol'] });
  const upTo = await chatter(alice, 100);
  await alice.post({ channel, text: 'later' });

  expect(await bob.skip(channel, upTo)).toEqual({ skipped: 601, kept: 4 });
  expect(await bob.skip(channel, upTo)).toEqual({ skipped: 0, kept: 4 });
  expect(await taken[0].isPending()).toBe(true);
  await taken[0].confirm();
  await read.end();
  await untilPending(bob, 5);
  expect(firstWords(await readAll(bob, { limit: 4, idleMs: 30_000 }))).toEqual(['copied', 'other', 'shared', 'later']);
  await untilPending(carol, 606);
  expect((await bob.history(channel, { limit: 50 })).items).toHaveLength(50);
});

it('a skip that is cut off by the end of the daemon brings no post back, and the next one does the rest', async () => {
  const { alice, bob } = await team();
  await chatter(alice, 300);
  await alice.post({ channel, text: 'question', mentions: ['bob'] });
  await chatter(alice, 300);
  const pages = bob.skipPages(channel, Number.MAX_SAFE_INTEGER);
  let first = (await pages.next()).value;
  while (first.skipped === 0) first = (await pages.next()).value;
  await fixture.unserve();
  await expect(pages.next()).rejects.toMatchObject({ code: 'rail.silent' });
  await fixture.serve();
  await untilPending(bob, 601 - first.skipped);
  expect(await bob.skip(channel, Number.MAX_SAFE_INTEGER)).toEqual({ skipped: 600 - first.skipped, kept: 1 });
  await untilPending(bob, 1);
  expect(firstWords(await readAll(bob, { limit: 1, idleMs: 30_000 }))).toEqual(['question']);
});

it('a sequence beyond the newest post skips nothing that is posted meanwhile, and bad arguments skip nothing', async () => {
  const { alice, bob } = await team();
  await chatter(alice, 300);
  await expect(bob.skip('team.>', 300)).rejects.toThrow('team.>');
  await expect(bob.skip(channel, undefined)).rejects.toThrow('upTo must be a whole number');
  let last = {};
  for await (last of bob.skipPages(channel, 1_000_000)) await alice.post({ channel, text: 'meanwhile' });
  expect(last).toEqual({ skipped: 300, kept: 0, more: false });
});

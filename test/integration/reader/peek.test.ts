import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type Agent, textOf } from '../../../src/client/client.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets } from '../../../src/domain/wire/subjects.ts';
import { writeRow } from '../../../src/services/nats/rows/rows.ts';
import { fixtureOfEachTest, joinDurably, untilHandedOff } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();

/** The first word of each pending post, page by page. */
async function pagesOf(agent: Agent): Promise<string[][]> {
  const pages: string[][] = [];
  for (let after = 0, more = true; more;) {
    const page = await agent.peek({ after });
    pages.push(page.items.map(({ msg }) => textOf(msg).split(' ')[0] ?? ''));
    ({ after, more } = page);
  }
  return pages;
}

it('peek() returns pages that fit a reply, and only posts that the member may currently read', async () => {
  await fixture.serve();
  const alice = await fixture.connect(await fixture.add('alice'));
  const bob = await fixture.connect(await fixture.add('bob'));
  for (const channel of ['team.a', 'team.b']) await joinDurably(bob, channel);
  for (const name of ['A', 'B', 'C']) await alice.post({ channel: 'team.a', text: `${name} ${'x'.repeat(400_000)}` });
  // The rest of the window. The entry behind it is judged by nobody until there is room.
  await Promise.all(Array.from({ length: 253 }, () => alice.post({ channel: 'team.a', text: 'small' })));
  await alice.post({ channel: 'team.b', text: 'secret' });
  await until(async () => (await bob.pendingCount()).pending === 257, 'the posts are not pending');
  const pages = await pagesOf(bob);
  expect(pages[0]).toEqual(['A', 'B']);
  expect(pages.flat()).toEqual(['A', 'B', 'C', ...Array(253).fill('small'), 'secret']);

  const value = {
    name: 'bob',
    allowSubscribe: ['team.a'],
    issuedAllowSubscribe: ['team.>'],
    revision: 2,
    updatedAt: 1,
  };
  const connection = await fixture.mesh.connect('manager');
  await writeRow({ connection, bucket: buckets('main').acl, key: memberKey(bob.member), value });
  expect((await pagesOf(bob)).flat()).toEqual(pages.flat().slice(0, -1));
  expect(await alice.peek()).toEqual({ items: [], after: 0, more: false });
  await expect(bob.peek({ limit: 201 })).rejects.toThrow('limit');
});

it('peek() leaves out confirmed posts and still fills its pages when an earlier post is delayed by retryLater()', async () => {
  await fixture.serve();
  const alice = await fixture.connect(await fixture.add('alice'));
  const bob = await fixture.connect(await fixture.add('bob'));
  await joinDurably(bob, 'team.a');
  for (let n = 1; n <= 30; n++) await alice.post({ channel: 'team.a', text: `${n}` });
  await untilHandedOff(bob, 30);
  const { posts, giveBack } = await bob.take({ limit: 21 });
  await posts[0]?.retryLater({ delayMs: 600_000 });
  await Promise.all(posts.slice(1).map((post) => post.confirm()));
  await giveBack();
  await until(async () => (await bob.pendingCount()).pending === 10, 'the confirmed posts are pending');
  const first = await bob.peek({ limit: 4 });
  const second = await bob.peek({ after: first.after, limit: 6 });
  expect([first, second].map(({ items, more }) => [items.map(({ msg }) => textOf(msg)).join(), more])).toEqual([
    ['1,22,23,24', true],
    ['25,26,27,28,29,30', false],
  ]);
});

it('a daemon that has not measured its line yet fills the first page of peek() and parked()', async () => {
  await fixture.serve();
  const alice = await fixture.connect(await fixture.add('alice'));
  const bob = await fixture.connect(await fixture.add('bob'));
  await joinDurably(bob, 'team.a');
  for (let n = 1; n <= 4; n++) {
    await alice.post({ channel: 'team.a', text: 'x'.repeat(100_000) });
    // A burst would show the daemon that its line is fast.
    await pause(1_100);
  }
  await untilHandedOff(bob, 4);
  expect.soft((await bob.peek()).items.length).toBe(4);
  for await (const post of bob.read({ limit: 4 })) await post.park('too hard');
  await fixture.unserve();
  await fixture.serve();
  expect((await bob.parked()).items.length).toBe(4);
});

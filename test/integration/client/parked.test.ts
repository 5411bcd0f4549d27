/** Parked posts, through the library, on a daemon in this process. */
import { expect, it } from 'vitest';
import { type Agent, textOf as textIn } from '../../../src/client/client.ts';
import { fixtureOfEachTest, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();

async function start() {
  const { daemon } = await fixture.serve();
  const [alice, bob] = [
    await fixture.connect(await fixture.add('alice')),
    await fixture.connect(await fixture.add('bob')),
  ];
  await joinDurably(bob, 'team.a');
  const post = (text: string, more = {}) => alice.post({ channel: 'team.a', text, ...more });
  return { daemon, bob, post };
}

async function parkNext(agent: Agent, limit: number): Promise<void> {
  for await (const post of agent.read({ limit, follow: true })) expect(await post.park('no luck')).toBe(true);
}

async function parkedOf(agent: Agent) {
  const items = [];
  for (let page = { after: 0, more: true, items: [] }; page.more; items.push(...page.items)) {
    page = await agent.parked({ after: page.after });
  }
  return items;
}

it('the inspector’s ranking counts a waiting job, and needs no look at its agent', async () => {
  const { daemon, bob, post } = await start();
  await post('waits');
  for await (const job of bob.read({ follow: true })) {
    await job.park('it waits for ann', { waitsFor: { to: 'ann', id: `child-${'0'.repeat(24)}` } });
    break;
  }
  await until(async () => (await daemon.exhibit.owed())?.entries === 0, 'a waiting job counts as pending');
  expect(await daemon.exhibit.ranking('bob')).toMatchObject({ needLook: 0, members: [{ pending: 0, waitingJobs: 1 }] });
  // The total also has the jobs of members that are not listed.
  expect(await daemon.exhibit.ranking('nobody')).toMatchObject({ waitingJobs: 1, members: [] });
});

it('parked posts block nothing even beyond the window size, do not count as pending, and survive a daemon restart', async () => {
  const { daemon, bob, post } = await start();
  await Promise.all(Array.from({ length: 260 }, (_, n) => post(`${n}`)));
  await post('good');
  await parkNext(bob, 260);
  await until(async () => (await daemon.exhibit.owed())?.entries === 1, 'parked posts count as pending');
  expect(await daemon.exhibit.owed()).toMatchObject({ parked: 260 });
  expect(await daemon.exhibit.waiting()).toMatchObject({
    pending: [{ agent: 'local.bob', count: 1 }],
    parked: [{ agent: 'local.bob', count: 260 }],
  });
  expect(await daemon.exhibit.ranking('bob')).toMatchObject({ entries: 1, members: [{ pending: 1, parked: 260 }] });
  expect((await bob.peek()).items.map(({ msg }) => textIn(msg))).toEqual(['good']);
  await fixture.unserve();
  await fixture.serve();
  expect((await readAll(bob, { limit: 1, idleMs: 30_000 })).map(textOf)).toEqual(['good']);
  expect(new Set((await parkedOf(bob)).map(({ msg }) => textIn(msg))).size).toBe(260);
});

it('a parked post surfaces once more when it is retried, and never when it is dropped', async () => {
  const { bob, post } = await start();
  await post('dropped');
  await post('retried');
  await untilHandedOff(bob, 2);
  const { posts, giveBack } = await bob.take();
  await expect(posts[0].park()).rejects.toMatchObject({ code: 'park.note' });
  const reason = `Nats-Msg-Id: ü\r\n${'x'.repeat(1_000)}`;
  await posts[0].park(new Error(reason), { exitCode: 3, stderr: `${'\0'.repeat(5_000)}end` });
  expect(await Promise.all([posts[1].park('twice'), posts[1].park('twice')])).toEqual([true, true]);
  await giveBack();
  const [first, second, ...others] = await parkedOf(bob);
  expect(first).toMatchObject({ reason: reason.slice(0, 500), exitCode: 3, stderr: `${'\0'.repeat(1_997)}end` });
  expect(others).toEqual([]);
  expect(await bob.dropParked(first.key)).toBe(true);
  await Promise.all([bob.retryParked(second.key), bob.retryParked(second.key)]);
  expect(await bob.retryParked(first.key)).toBe(false);
  await post('later');
  const read = await readAll(bob, { limit: 2, idleMs: 30_000 });
  expect(read.map((each) => `${textOf(each)} ${each.attempt}`)).toEqual(['retried 1', 'later 1']);
  await until(async () => (await bob.pendingCount()).pending === 0, 'something is pending');
  expect(await parkedOf(bob)).toEqual([]);
});

it('a post of the maximum size is parked and retried intact after the channel’s other member has confirmed it', async () => {
  const { daemon, bob, post } = await start();
  const carol = await fixture.connect(await fixture.add('carol'));
  await joinDurably(carol, 'team.a');
  const text = 'x'.repeat(1_046_700);
  await post(text);
  for await (const each of bob.read({ limit: 1, follow: true })) await each.park('\0'.repeat(500), { stderr: text });
  await readAll(carol, { limit: 1, idleMs: 30_000 });
  // Check the reading that had no entries. Readings are not atomic, so a later one can count an entry that is being removed.
  const owed = await until(async () => {
    const reading = await daemon.exhibit.owed();
    return reading?.entries === 0 && reading;
  }, 'its entries stay');
  expect(owed).toEqual({ entries: 0, oldestAgeMs: 0, parked: 1 });
  const [{ key }] = await parkedOf(bob);
  expect(await carol.retryParked(key)).toBe(false);
  await bob.retryParked(key);
  expect((await readAll(bob, { limit: 1, idleMs: 30_000 })).map((each) => textOf(each) === text)).toEqual([true]);
});

it('parking a live post, which has no copy, fails with park.no-copy', async () => {
  const { bob, post } = await start();
  await fixture.setClass('team.live', 'live');
  await bob.join('team.live');
  await post('passing', { channel: 'team.live' });
  const { posts } = await bob.take({ waitMs: 30_000 });
  await expect(posts[0].park('no')).rejects.toMatchObject({ code: 'park.no-copy' });
});

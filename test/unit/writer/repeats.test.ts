/** What the writer and a join do again after an attempt with an unknown outcome. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { chatSubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';

const ann = memberNamed('ann');

it('storing the same entries again does not raise their member’s pending count', async () => {
  const world = bench();
  const { entryWriter, reader } = await world.period();
  const entries = [1, 2, 3].map((n) => world.entry(ann, { channel: 'ops', seq: n, id: `p${n}` }));
  for (let attempt = 0; attempt < 3; attempt++) expect(await entryWriter.store(entries)).toEqual({ kind: 'stored' });
  expect(world.broker.inbox.size).toBe(3);
  expect(reader.owed.of(memberKey(ann))).toBe(3);
});

it('the writer logs and counts a malformed post once, even if its round is routed twice', async () => {
  const world = bench();
  const subject = chatSubject(SPACE, 'local.bob', 'ops');
  world.broker.chat.publish({ subject, data: new TextEncoder().encode('{"half') });
  const { fanout } = await world.period();
  await fanout.open();
  const heard = new Promise<void>((resolve) => {
    fanout.subscribe({ waiting: () => resolve(), lost: () => {} });
  });
  await heard;
  expect(await fanout.route()).toMatchObject({ posts: 1, entries: 0 });
  expect(await fanout.route()).toMatchObject({ posts: 1, entries: 0 });
  expect(world.journal.told('post.poison')).toHaveLength(0);
  await fanout.settle();
  expect(Object.entries(world.tally.all()).filter(([name]) => name.startsWith('posts.'))).toEqual([
    [expect.stringContaining('posts.poison'), 1],
    ['posts.settled', 1],
  ]);
  expect(world.journal.told('post.poison')).toHaveLength(1);
});

it('the writer routes a post to a new member even if the broker’s answer to storing the membership row was lost', async () => {
  let news = Promise.resolve();
  const world = bench({ pace: async (verb, leg) => (verb === 'rowWatch.follow' && leg === 'news' ? news : undefined) });
  world.grant(ann);
  const { memberships, fanout } = await world.period();
  await fanout.open();
  news = new Promise(() => {});
  const row = memberRowKey('ops', ann);
  world.faults.loseAnswer('rows.writeMembership');
  expect(await memberships.open(row, 1)).toEqual({ type: 'broker.silent' });
  expect(await memberships.read(row)).toMatchObject({ row: { state: 'pending', joinCursor: 0 } });
  expect(await memberships.catchUp(row, 0)).toEqual({ type: 'copies.complete', copies: 0 });
  const heard = new Promise<void>((resolve) => {
    fanout.subscribe({ waiting: () => resolve(), lost: () => {} });
  });
  world.broker.chat.publish({
    subject: chatSubject(SPACE, 'local.bob', 'ops'),
    data: world.post('local.bob', 'ops', 'p1'),
  });
  await heard;
  expect(await fanout.route()).toMatchObject({ posts: 1, entries: 1 });
});

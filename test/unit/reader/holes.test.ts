/**
 * Ways that were found to lose an entry, to count it wrongly, or to surface it without permission. Longer than 300 lines: it
 * is one list.
 */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets, chatSubject, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import type { ServingPeriod } from '../../../src/services/daemon/period.ts';
import { Reviews } from '../../../src/services/reader/reviews.ts';
import { Withdrawals } from '../../../src/services/reader/withdrawals.ts';
import { EntryWriter } from '../../../src/services/writer/entry-writer.ts';
import { OwedCounts } from '../../../src/services/writer/owed.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { type Bench, bench, memberNamed, SPACE } from '../../support/period.ts';
import { until } from '../../support/until.ts';

const [ann, bob] = [memberNamed('ann'), memberNamed('bob')];
const key = memberKey(ann);

async function handOff({ lanes }: Pick<ServingPeriod, 'lanes'>) {
  const batch = await lanes.authorize(key, 1);
  await lanes.handOff(key);
  await lanes.markHandedOff(key);
  return batch;
}
/** A period in which ann was handed so many copies. */
async function handed(world: Bench, copies: number) {
  world.grant(ann);
  const serving = await world.period();
  await serving.lanes.recover(key);
  await serving.entryWriter.store(
    Array.from({ length: copies }, (_, n) => world.entry(ann, { channel: 'ops', seq: n + 1, id: `p${n + 1}` })),
  );
  await handOff(serving);
  return serving;
}
/** Ann confirms so many copies, and the lane hears of it. */
function confirm({ broker }: Bench, { lanes }: ServingPeriod, count: number) {
  for (const { seq } of broker.deliveries.take(ann, count)) {
    broker.deliveries.confirm(ann, seq);
    lanes.settled({ key, copySeq: seq, how: 'confirmed' });
  }
}
async function owedPosts(serving: ServingPeriod) {
  const page = await serving.ports.entries.page({ member: ann, after: 0, limit: 100 });
  return page.kind === 'read' ? page.entries.map(({ entry }) => entry?.seq) : page;
}

it('confirming an old copy does not remove a new entry that reuses its INBOX sequence', async () => {
  const world = bench();
  await handed(world, 1);
  world.broker.inbox.rewind(0);
  world.clock.advance(1_000);
  const serving = await world.period();
  await serving.entryWriter.store([world.entry(ann, { channel: 'ops', seq: 2, id: 'two' })]);
  const place = await serving.lanes.recover(key);
  confirm(world, serving, 1);
  await serving.withdrawals.removeSettled(key, 1);
  expect(await owedPosts(serving)).toEqual([2]);
  expect(place).toMatchObject({ waiting: 1 });
});

it('leaving the channel of an old copy does not remove a new entry that reuses its INBOX sequence', async () => {
  const world = bench();
  await handed(world, 1);
  world.broker.inbox.rewind(0);
  world.clock.advance(1_000);
  const serving = await world.period();
  await serving.entryWriter.store([world.entry(ann, { channel: 'dev', seq: 2, id: 'two' })]);
  await serving.lanes.recover(key);
  const answer = serving.memberships.withdraw(`ops/${key}`, 1);
  await serving.withdrawals.review(key, 1);
  await answer;
  expect(await owedPosts(serving)).toEqual([2]);
});

it('deleting and restoring a member’s ACL row does not lose a new entry that reuses the INBOX sequence of an old one', async () => {
  const world = bench();
  const before = await handed(world, 2);
  confirm(world, before, 2);
  await before.withdrawals.removeSettled(key, 2);
  const subject = keySubject(buckets(SPACE).acl, key);
  world.broker.acl.publish({ subject, data: new Uint8Array(), headers: { 'KV-Operation': 'DEL' } });
  await before.lanes.markGivenUp(key, 10);
  world.broker.inbox.rewind(0);
  world.clock.advance(1_000);
  const serving = await world.period();
  expect(await serving.lanes.recover(key)).toMatchObject({ type: 'place.recovered', waiting: 0 });
  await serving.entryWriter.store([world.entry(ann, { channel: 'ops', seq: 3, id: 'three' })]);
  world.clock.advance(1_000);
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'verdict.stands' });
  world.grant(ann);
  expect(await serving.lanes.recover(key)).toMatchObject({ settled: 0, waiting: 1 });
});

it('a mention that a leave dropped is not handed off, though the lane already had it in memory', async () => {
  const { period, grant, entry, broker } = bench();
  grant(ann);
  const serving = await period();
  await serving.lanes.recover(key);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ type: 'batch.empty' });
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'mention' })]);
  const answer = serving.memberships.withdraw(`ops/${key}`, 1);
  await serving.withdrawals.review(key, 1);
  expect(await answer).toMatchObject({ dropped: 1 });
  expect(await handOff(serving)).toMatchObject({ type: 'batch.empty' });
  expect([broker.inbox.size, broker.dlv.size]).toEqual([0, 0]);
});

it.each([
  ['a request to count entries times out', 'entries.counts', 'silent'],
  ['a request to purge entries times out', 'entries.purge', 'silent'],
  ['the answer to a successful purge of copies is lost', 'copies.purge', 'lost'],
  ['the answer to a successful purge of entries is lost', 'entries.purge', 'lost'],
] as const)('a leave reports how many entries it dropped, even if %s', async (_, port, how) => {
  const world = bench();
  const serving = await handed(world, 4);
  const answer = serving.memberships.withdraw(`ops/${key}`, 0);
  if (how === 'silent') world.faults.silent(port, 1);
  else world.faults.loseAnswer(port, 1);
  expect(await serving.withdrawals.review(key, 1)).toEqual({ type: 'broker.silent' });
  await serving.lanes.recover(key);
  await serving.withdrawals.review(key, 1);
  expect(await answer).toMatchObject({ dropped: 4 });
});

it('a review after a grant change reports how many entries it removed, though a broker answer was lost', async () => {
  const world = bench();
  const { ports, laneStates, lanes } = await handed(world, 2);
  const reviews = new Reviews();
  const withdrawals = new Withdrawals({ ...world, ...ports, owed: new OwedCounts(), reviews }, laneStates);
  world.grant(ann, ['dev']);
  const answer = reviews.ask(key, {});
  world.faults.loseAnswer('copies.purge', 1);
  expect(await withdrawals.review(key, 1)).toEqual({ type: 'broker.silent' });
  await lanes.recover(key);
  await withdrawals.review(key, 1);
  expect(await answer).toMatchObject({ removed: 2 });
});

it('a lane does not hand off a confirmed entry again when the broker’s acknowledgement of storing it arrives late', async () => {
  const world = bench();
  world.grant(ann);
  const serving = await world.period();
  await serving.lanes.recover(key);
  const release = world.faults.hold('entries.storeAll', 1);
  const stored = serving.entryWriter.store([world.entry(ann, { channel: 'ops', seq: 1, id: 'one' })]);
  expect(await handOff(serving)).toMatchObject({ release: 1 });
  confirm(world, serving, 1);
  await serving.withdrawals.removeSettled(key, 1);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ type: 'batch.empty' });
  release();
  await stored;
  expect(await handOff(serving)).toMatchObject({ type: 'batch.empty' });
  expect(world.broker.dlv.size).toBe(0);
});

it('after a daemon crash, a lane hands off only the entry without a copy, not one whose copy is confirmed during recovery', async () => {
  const { period, grant, entry, broker } = bench();
  grant(ann);
  const before = await period();
  await before.lanes.recover(key);
  await before.entryWriter.store([1, 2, 3].map((n) => entry(ann, { channel: 'ops', seq: n, id: `p${n}` })));
  await before.lanes.authorize(key, 1);
  await before.lanes.handOff(key);
  // The daemon dies before the mark is written; the first copy is confirmed meanwhile, the second one a little later.
  const copies = broker.deliveries.take(ann, 3);
  broker.deliveries.confirm(ann, copies[0]?.seq ?? 0);
  const serving = await period();
  expect(await serving.lanes.recover(key)).toMatchObject({ waiting: 1, outstanding: 2, settled: 0 });
  const copySeq = copies[1]?.seq ?? 0;
  broker.deliveries.confirm(ann, copySeq);
  serving.lanes.settled({ key, copySeq, how: 'confirmed' });
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ release: 1 });
});

it('entries that a leave removes are subtracted from the pending count only once', async () => {
  const world = bench();
  world.grant(ann);
  const { ports, laneStates, lanes } = await world.period();
  const [owed, reviews] = [new OwedCounts(), new Reviews()];
  const entryWriter = new EntryWriter({ ...world, ...ports, lanes, owed, batchSize: 100 });
  const withdrawals = new Withdrawals({ ...world, ...ports, owed, reviews }, laneStates);
  await lanes.recover(key);
  await entryWriter.store([
    ...[1, 2].map((n) => world.entry(ann, { channel: 'ops', seq: n, id: `o${n}` })),
    ...[3, 4].map((n) => world.entry(ann, { channel: 'dev', seq: n, id: `d${n}` })),
  ]);
  await handOff({ lanes });
  void reviews.ask(key, { channel: 'ops', generation: 0 });
  await withdrawals.review(key, 1);
  expect(world.broker.inbox.size).toBe(2);
  expect(owed.of(key)).toBe(2);
});

it('storing the same entries again does not raise their member’s pending count', async () => {
  const world = bench();
  const { ports, lanes } = await world.period();
  const owed = new OwedCounts();
  const entryWriter = new EntryWriter({ ...world, ...ports, lanes, owed, batchSize: 100 });
  const entries = [1, 2, 3].map((n) => world.entry(ann, { channel: 'ops', seq: n, id: `p${n}` }));
  for (let attempt = 0; attempt < 3; attempt++) expect(await entryWriter.store(entries)).toEqual({ kind: 'stored' });
  expect(world.broker.inbox.size).toBe(3);
  expect(owed.of(key)).toBe(3);
});

it('the cleanup of a retired agent reports a timeout if the broker does not answer the deletion of its saved position', async () => {
  const world = bench();
  const serving = await handed(world, 1);
  world.faults.silent('rows.removeMark', 1);
  expect(await serving.withdrawals.removeEverything(key)).toMatchObject({ type: 'broker.silent' });
});

it('a lane hands off an entry that the previous daemon stored late, even after INBOX reused sequence numbers', async () => {
  const { period, grant, entry, broker } = bench();
  grant(ann);
  const late = await period();
  const serving = await period();
  await serving.entryWriter.store([1, 2, 3, 4].map((n) => entry(bob, { channel: 'ops', seq: n, id: `b${n}` })));
  broker.inbox.rewind(2);
  await serving.entryWriter.store([entry(bob, { channel: 'ops', seq: 5, id: 'b5' })]);
  await serving.lanes.recover(key);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ type: 'batch.empty' });
  await late.entryWriter.store([entry(ann, { channel: 'ops', seq: 6, id: 'a6' })]);
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 7, id: 'a7' })]);
  expect(await handOff(serving)).toMatchObject({ release: 2 });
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

/** Two posts for a membership that a new daemon cannot read. They wait for its row. */
async function withheld() {
  const world = bench();
  world.grant(ann);
  const write = (row: object, headers = {}) =>
    world.broker.members.publish({
      subject: keySubject(buckets(SPACE).members, memberRowKey('ops', ann)),
      data: encodeRow(row),
      headers,
    });
  write({ state: 'nonsense' });
  const serving = await world.period();
  const { fanout, lanes } = serving;
  await fanout.open();
  fanout.subscribe({ waiting: () => {}, lost: () => {} });
  for (const id of ['before', 'after']) {
    const data = world.post('local.bob', 'ops', id);
    world.broker.chat.publish({ subject: chatSubject(SPACE, 'local.bob', 'ops'), data });
  }
  await until(() => fanout.position === 2, 'both posts');
  await fanout.route();
  await fanout.storeRound();
  await lanes.recover(key);
  expect(await lanes.authorize(key, 1)).toMatchObject({ release: 0, refuse: 0 });
  await lanes.markHandedOff(key);
  const told = () => until(() => world.news.some(({ type }) => type === 'members.owed'), 'news of the row');
  return { serving, write, told };
}

it('once an unreadable membership row is repaired, a lane hands off only the waiting entries inside its interval', async () => {
  const { serving, write, told } = await withheld();
  const row = { channel: 'ops', owner: 'local.ann', lifecycleUid: ann.uid, state: 'active', joinCursor: 1 };
  write({ ...row, generation: 3, writerIdentity: 'w', updatedAt: 1 });
  await told();
  expect(await handOff(serving)).toMatchObject({ release: 1, refuse: 1 });
  expect(await serving.ports.copies.held({ member: ann })).toMatchObject({ copies: [{ generation: 3, post: 2 }] });
});

it('entries that wait for an unreadable membership row are refused when the row is deleted', async () => {
  const { serving, write, told } = await withheld();
  write({}, { 'KV-Operation': 'DEL' });
  await told();
  expect(await handOff(serving)).toMatchObject({ release: 0, refuse: 2 });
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

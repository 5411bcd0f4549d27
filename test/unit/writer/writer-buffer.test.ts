/** The posts that the writer has received and not settled yet. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { BATCH_BYTES } from '../../../src/domain/wire/batches.ts';
import { buckets, chatSubject, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { FanoutConsumer } from '../../support/memory/fanout-consumer.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';
import { until } from '../../support/until.ts';

const ann = memberNamed('ann');
const ACK_WAIT_MS = 60_000;
const DAY_MS = 86_400_000;

/** A writer that copies the posts of a channel to ann. */
async function writing() {
  const world = bench();
  world.grant(ann);
  const row = { channel: 'ops', owner: 'local.ann', lifecycleUid: ann.uid, state: 'active', joinCursor: 0 };
  world.broker.members.publish({
    subject: keySubject(buckets(SPACE).members, memberRowKey('ops', ann)),
    data: encodeRow({ ...row, generation: 1, writerIdentity: 'w', updatedAt: 1 }),
  });
  const { fanout, memberships, members } = await world.period();
  await fanout.open();
  const post = (id: string, { channel = 'ops', mentions = [] as string[] } = {}) => {
    const message = JSON.parse(new TextDecoder().decode(world.post('local.bob', channel, id)));
    const subject = chatSubject(SPACE, 'local.bob', channel);
    world.broker.chat.publish({ subject, data: encodeRow({ ...message, mentions }) });
  };
  const hear = () => fanout.subscribe({ waiting: () => {}, lost: () => {} });
  const received = (seq: number) => until(() => fanout.position >= seq, `post ${seq} is received`);
  const copied = () => world.broker.inbox.all().filter(({ subject }) => subject.includes(memberKey(ann))).length;
  return { ...world, fanout, memberships, members, post, hear, received, copied };
}

it('the writer stores only one entry for a post that the broker redelivers while INBOX does not answer', async () => {
  const { fanout, faults, clock, post, hear, received, copied } = await writing();
  hear();
  post('');
  await received(1);
  const lift = faults.silent('entries.*');
  for (let minutes = 0; minutes < 3; minutes++) {
    await fanout.route();
    expect(await fanout.storeRound()).toMatchObject({ kind: 'silent' });
    clock.advance(ACK_WAIT_MS);
  }
  post('');
  await received(2);
  lift();
  expect(await fanout.route()).toMatchObject({ posts: 2, entries: 2 });
  await fanout.storeRound();
  await fanout.settle();
  expect(copied()).toBe(2);
  expect(await fanout.route()).toBeUndefined();
});

it('after CHAT lost data, the writer stores entries for both a buffered post and a new post with the same sequence', async () => {
  const { fanout, broker, clock, post, hear, received, copied } = await writing();
  hear();
  post('lost');
  await received(1);
  broker.chat.rewind(0);
  broker.fanout = new FanoutConsumer({ clock, stream: broker.chat, after: 0 });
  hear();
  post('new');
  await until(async () => {
    const routed = await fanout.route();
    return routed !== undefined && 'posts' in routed && routed.posts === 2;
  }, 'both wait');
  await fanout.storeRound();
  expect(copied()).toBe(2);
});

/** The same, with a first post that the broker gave to somebody else, for example to a daemon that is paused. */
async function strayed() {
  const writer = await writing();
  writer.post('p1');
  writer.broker.fanout?.next();
  writer.hear();
  return writer;
}

it('the writer loses no post when it discovers an earlier, unreceived post while it is storing a later one', async () => {
  const { fanout, faults, post, received, copied } = await strayed();
  post('p2');
  await received(2);
  faults.silent('posts.consumerInfo', 1);
  expect(await fanout.route()).toMatchObject({ posts: 1 });
  const lift = faults.hold('entries.storeAll');
  const storing = fanout.storeRound();
  await fanout.audit();
  lift();
  await storing;
  await fanout.settle();
  expect(await fanout.route()).toMatchObject({ posts: 1 });
  await fanout.storeRound();
  expect(copied()).toBe(2);
});

it('the writer also routes a post that the broker sent to another daemon, instead of logging it as lost', async () => {
  const { fanout, journal, post, received } = await strayed();
  post('p2');
  await received(2);
  expect(await fanout.route()).toMatchObject({ posts: 2 });
  expect(journal.told('posts.skipped')).toEqual([]);
});

it('a post that was lost on its way is not overtaken, although an earlier one still waits', async () => {
  const { fanout, broker, post, hear, received } = await writing();
  const pull = hear();
  post('p1');
  await received(1);
  await pull.stop();
  post('p2');
  broker.fanout.next();
  hear();
  post('p3');
  await received(3);
  expect(await fanout.route()).toMatchObject({ posts: 3 });
});

it('posts that an earlier writer left do not wait for their ack deadline, although it acknowledged one between them', async () => {
  const { fanout, broker, post, hear, received } = await writing();
  for (const id of ['p1', 'p2', 'p3']) {
    post(id);
    broker.fanout.next();
  }
  broker.fanout.ack(2);
  post('p4');
  await fanout.open();
  hear();
  await received(4);
  expect(fanout.unsettled().posts.map(({ seq }) => seq)).toEqual([1, 3, 4]);
});

it('the writer logs once that retention removed posts before it read them, and only after the broker confirms the gap', async () => {
  const { fanout, broker, faults, journal, post, hear, received } = await writing();
  for (const id of ['p1', 'p2', 'p3']) post(id);
  for (const seq of [1, 2]) broker.chat.remove(seq);
  hear();
  await received(3);
  faults.silent('posts.between', 2);
  await fanout.route();
  expect(journal.told('posts.skipped')).toEqual([]);
  for (let i = 0; i < 2; i++) await fanout.audit();
  expect(journal.told('posts.skipped')).toMatchObject([{ count: 2, from: 1, to: 2 }]);
});

it('the writer tells the reader of new entries and settles their posts at once, even while its consumer info request hangs', async () => {
  const { members, fanout, faults, clock, post, hear, received } = await writing();
  hear();
  post('p1');
  await received(1);
  await fanout.route();
  await fanout.storeRound();
  clock.advance(10_000);
  faults.hold('posts.consumerInfo');
  const settled = fanout.settle();
  await new Promise(setImmediate);
  expect(await Promise.race([settled, 'not yet'])).toMatchObject({ posts: 1 });
  expect(members.takeForLanes()).toEqual([memberKey(ann)]);
});

it('the writer loses no post when an abandoned round’s routing finishes late, while a newer round is being stored', async () => {
  const { fanout, faults, broker, post, hear, received, copied } = await writing();
  const live = keySubject(buckets(SPACE).channels, 'lobby');
  broker.channels.publish({ subject: live, data: encodeRow({ deliveryClass: 'live' }) });
  hear();
  post('names ann', { channel: 'lobby', mentions: ['ann'] });
  await received(1);
  const grants = faults.hold('rowWatch.caughtUp', 1);
  const givenUp = fanout.route();
  expect(await fanout.route()).toMatchObject({ posts: 1, entries: 1 });
  const answer = faults.hold('entries.storeAll');
  const storing = fanout.storeRound();
  post('later');
  await received(2);
  grants();
  await givenUp;
  answer();
  await storing;
  expect(await fanout.settle()).toMatchObject({ posts: 1 });
  await fanout.route();
  await fanout.storeRound();
  expect(copied()).toBe(2);
});

it('the writer prefetches large posts up to a byte limit, and more once some are acknowledged', async () => {
  const { fanout, broker, hear, received } = await writing();
  const data = new Uint8Array(broker.maxPayload);
  for (let n = 0; n < 100; n++) broker.chat.publish({ subject: chatSubject(SPACE, 'local.bob', 'ops'), data });
  hear();
  const most = (2 * BATCH_BYTES) / data.length;
  await received(most);
  expect(broker.fanout?.info().position).toBe(most);
  await fanout.route();
  await fanout.storeRound();
  await fanout.settle();
  await received(most + 1);
});

it('the writer’s count of waiting posts is unknown while its consumer is gone', async () => {
  const { fanout, broker, hear } = await writing();
  hear();
  expect(fanout.uncopied).toBe(0);
  broker.deleteFanout();
  await until(() => fanout.uncopied === undefined, 'the number is unknown');
  await fanout.open();
  hear();
  expect(fanout.uncopied).toBe(0);
});

it.each([
  ['drops a buffered post that another daemon has fanned out meanwhile', false, undefined],
  ['still fans out a buffered post that retention has removed from CHAT meanwhile', true, { posts: 1 }],
])('a daemon that resumes after a pause %s', async (_, isRemoved, routed) => {
  const { period, broker, fanout, post, hear, received, copied } = await writing();
  hear();
  post('');
  await received(1);
  const inFlight = fanout.unsettled();
  const { fanout: other } = await period();
  await other.open();
  await other.route();
  await other.storeRound();
  await other.settle();
  expect(copied()).toBe(1);
  if (isRemoved) broker.chat.remove(1);
  const { fanout: again } = await period(inFlight);
  await again.open();
  const round = await again.route();
  if (routed === undefined) expect(round).toBeUndefined();
  else expect(round).toMatchObject(routed);
});

/** Five posts were copied and acknowledged. Three more were copied a day ago, but not acknowledged. */
async function interrupted() {
  const world = await writing();
  const { fanout, post, received } = world;
  const pull = world.hear();
  for (const id of 'abcde') post(id);
  await received(5);
  await fanout.route();
  await fanout.storeRound();
  await fanout.settle();
  for (const id of ['f', '', 'g']) post(id);
  await received(8);
  await fanout.route();
  await fanout.storeRound();
  await pull.stop();
  world.clock.advance(DAY_MS);
  return world;
}

it.each(['the same', 'the next'])(
  'no entry is stored twice when %s daemon repeats a round after the broker’s deduplication window',
  async (who) => {
    const world = await interrupted();
    const { fanout, members } = who === 'the same' ? world : await world.period();
    if (who === 'the next') await fanout.open();
    expect(await fanout.route()).toMatchObject({ posts: 3 });
    expect(await fanout.storeRound()).toEqual({ kind: 'stored' });
    await fanout.settle();
    expect(members.takeForLanes()).toEqual([memberKey(ann)]);
    expect(world.copied()).toBe(8);
  },
);

it('the writer stores the missing entries of a round that it repeats after its deduplication ids expired', async () => {
  const { fanout, broker, copied } = await interrupted();
  broker.inbox.rewind(6);
  await fanout.route();
  await fanout.storeRound();
  expect(copied()).toBe(8);
});

it('completing a join stores no entry twice, even after the broker’s deduplication window has passed', async () => {
  const { memberships, copied } = await interrupted();
  expect(await memberships.catchUp(memberRowKey('ops', ann), 0)).toMatchObject({ type: 'copies.complete' });
  expect(copied()).toBe(8);
});

it.each([
  'another member’s entry was stored after it',
  'its first reads of INBOX fail',
  'the round’s entries are removed between two attempts',
])('a restarted writer stores no duplicate entries for posts redelivered a day later, even if %s', async (what) => {
  const { period, faults, broker, entry, tally } = await interrupted();
  if (what.includes('another member'))
    await (await period()).entryWriter.store([entry(memberNamed('cyd'), { channel: 'ops', seq: 1, id: 'a' })]);
  if (what.includes('fail')) faults.silent('entries.pageOfAll', 2);
  const stored = tally.get('copies.stored');
  const { fanout } = await period();
  await fanout.open();
  expect(await fanout.route()).toMatchObject(what.includes('fail') ? { kind: 'silent' } : { posts: 3 });
  if (what.includes('removed')) for (const { seq } of broker.inbox.all()) broker.inbox.remove(seq);
  expect(await fanout.route()).toMatchObject({ posts: 3 });
  await fanout.storeRound();
  expect(tally.get('copies.stored')).toBe(stored);
});

it('the writer reads large posts that were lost on their way a batch at a time, and lets none be overtaken', async () => {
  const { fanout, broker, tally, post, hear, received } = await writing();
  const count = 30;
  for (let n = 1; n <= count; n++) {
    post(String(n).padEnd(BATCH_BYTES / 40, '.'));
    broker.fanout.next();
  }
  hear();
  post('arrived');
  await received(count + 1);
  await fanout.audit();
  await fanout.audit();
  expect(tally.get('posts.strayed')).toBeLessThan(count);
  for (let done = 0; done <= count;) {
    done += (await fanout.route()).posts;
    await fanout.storeRound();
    await fanout.settle();
    expect([fanout.isSettled(done), fanout.isSettled(done + 1)]).toEqual([true, false]);
  }
});

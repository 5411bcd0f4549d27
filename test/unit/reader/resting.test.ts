/**
 * What a lane that rests leaves behind: work is counted, in messages read from the stores.
 */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { MEMBER_HEADER, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';
import { entrySubject } from '../../../src/domain/wire/subjects.ts';
import type { ServingPeriod } from '../../../src/services/daemon/period.ts';
import type { HeldEntry } from '../../../src/services/ports.ts';
import { LaneStates } from '../../../src/services/reader/lane-states.ts';
import { Upcoming } from '../../../src/services/reader/upcoming.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';
import { until } from '../../support/until.ts';

const ann = memberNamed('ann');
const key = memberKey(ann);

const FOREIGN = { subject: 'cotal.main.dinbox.local.x', data: new Uint8Array() };
const headersOf = (header: (name: string) => string) =>
  Object.fromEntries([WRITER_HEADER, MEMBER_HEADER].map((name) => [name, header(name)]));
const next = { channel: 'ops', seq: 99, id: 'p99' };

/** Ann has this many copies that she did not confirm, and her lane rests. */
async function away(copies: number, of: { window?: number } = {}) {
  const fixture = bench(of);
  fixture.grant(ann);
  const serving = await fixture.period();
  let posts = 0;
  const arrive = () =>
    serving.entryWriter.store([fixture.entry(ann, { channel: 'ops', seq: ++posts, id: `p${posts}` })]);
  for (let i = 0; i < copies; i++) await arrive();
  await recovered(serving);
  await handOff(serving);
  serving.laneStates.rest(key);
  const looks = [vi.spyOn(fixture.broker.inbox, 'page'), vi.spyOn(fixture.broker.dlv, 'page')];
  /** Messages that were read since the last time this was asked. */
  const read = () => {
    const count = looks.flatMap(({ mock }) => mock.results).reduce((sum, { value }) => sum + value.kept.length, 0);
    for (const look of looks) look.mockClear();
    return count;
  };
  return { ...fixture, serving, arrive, read };
}

async function recovered(serving: ServingPeriod) {
  return serving.lanes.recover(key);
}

async function handOff(serving: ServingPeriod): Promise<void> {
  await serving.lanes.authorize(key, 1);
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
}

it.each([1, 10, 200])(
  'posts to an absent member with %i unconfirmed copies are handed off without reading the store',
  async (pending) => {
    const { serving, arrive, read } = await away(pending);
    await arrive();
    expect(await recovered(serving)).toEqual({
      type: 'place.recovered',
      prepared: true,
      waiting: 1,
      outstanding: pending,
      settled: 0,
      refused: 0,
    });
    await handOff(serving);
    serving.laneStates.rest(key);
    await arrive();
    await arrive();
    await recovered(serving);
    await handOff(serving);
    expect([read(), serving.laneStates.of(key).awaiting.size]).toEqual([0, pending + 3]);
  },
);

it('the window of an idle lane counts as full until its member confirms a copy', async () => {
  const { serving, arrive, broker } = await away(4, { window: 4 });
  expect(serving.laneStates.isFull(key, 4)).toBe(true);
  await arrive();
  const [first = 0] = broker.dlv.page({ filter: '>', after: 0, limit: 1 }).kept.map(({ seq }) => seq);
  expect(serving.lanes.settled({ key, copySeq: first, how: 'confirmed' })).toBe(true);
  expect(serving.laneStates.isFull(key, 4)).toBe(false);
  expect(await recovered(serving)).toMatchObject({ waiting: 1, outstanding: 3, settled: 1 });
});

it('the survey reports entries without copies as a mismatch only once the member’s window has room for them', async () => {
  const { serving, arrive, broker } = await away(4, { window: 4 });
  const survey = async () => {
    const made = await serving.survey.make({ all: false });
    return made.type === 'survey.made' ? made.members : made;
  };
  await arrive();
  expect(await survey()).toEqual([]);
  await arrive();
  serving.survey.forget(key);
  expect(await survey()).toEqual([]);
  const [first = 0] = broker.dlv.page({ filter: '>', after: 0, limit: 1 }).kept.map(({ seq }) => seq);
  await serving.ports.copies.remove({ seqs: [first] });
  expect(await survey()).toEqual([]);
  expect(await survey()).toEqual([key]);
});

it.each<[what: string, happen: (serving: ServingPeriod, grant: () => void) => unknown]>([
  ['its ACL row changed', (_serving, grant) => grant()],
  [
    'its member confirms a copy that the lane does not know',
    ({ lanes }) => lanes.settled({ key, copySeq: 99, how: 'confirmed' }),
  ],
  ['a full survey of all members has run', ({ survey }) => survey.make({ all: true })],
  ['its cached state was discarded', ({ laneStates }) => laneStates.drop(key)],
])('an idle lane reads its state from the store again when %s', async (_what, happen) => {
  const { serving, read, grant } = await away(3);
  await happen(serving, () => grant(ann, ['ops']));
  await until(async () => {
    serving.laneStates.rest(key);
    await recovered(serving);
    return read() === 6;
  }, 'entries and copies were not read again');
});

it('an idle lane’s state is not cached if it would exceed the limit on copies that all idle lanes share', () => {
  const laneStates = new LaneStates({ restingCopies: 5 });
  const rest = (member: string, copies: number) => {
    const lane = laneStates.renew(member);
    for (let seq = 1; seq <= copies; seq++) lane.awaiting.set(seq, seq);
    laneStates.rest(member);
  };
  rest('a', 3);
  rest('b', 3);
  rest('c', 2);
  rest('d', 0);
  expect(['a', 'b', 'c', 'd'].map((member) => laneStates.resume(member)?.awaiting.size)).toEqual([
    3,
    undefined,
    2,
    undefined,
  ]);
  rest('b', 5);
  expect(laneStates.resume('b')?.awaiting.size).toBe(5);
});

it.each<[why: string, happen: (fixture: Awaited<ReturnType<typeof away>>) => unknown, read: number]>([
  [
    'an unknown message reached INBOX before that entry',
    ({ broker, arrive }) => [broker.inbox.publish(FOREIGN), arrive()],
    1,
  ],
  [
    'the writer did not learn that entry’s sequence',
    ({ serving, entry }) => serving.entryWriter.storeEach([entry(ann, next)]),
    1,
  ],
])('a lane that was idle reads a new entry from INBOX, not from its cache, when %s', async (_why, happen, messages) => {
  const fixture = await away(3);
  await Promise.all([happen(fixture)].flat());
  await recovered(fixture.serving);
  await handOff(fixture.serving);
  expect(fixture.read()).toBe(messages);
});

/** A lane with a full window of four rested, while this many posts came; then she confirms two. */
async function drained(posts: number) {
  const fixture = await away(4, { window: 4 });
  const { serving, arrive, broker, read } = fixture;
  for (let i = 0; i < posts; i++) await arrive();
  const copies = () => broker.dlv.page({ filter: '>', after: 0, limit: 100 }).kept.map(({ seq }) => seq);
  const confirm = (count: number) => {
    for (const copySeq of copies().slice(0, count)) {
      serving.lanes.settled({ key, copySeq, how: 'confirmed' });
      broker.dlv.remove(copySeq);
    }
  };
  confirm(2);
  await recovered(serving);
  read();
  return { ...fixture, confirm };
}

it('a lane whose window was full reads the entries that arrived meanwhile by sequence, without a search', async () => {
  const { serving, read, confirm } = await drained(5);
  const at = vi.spyOn(serving.ports.entries, 'at');
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.authorized', release: 2, refuse: 0, met: 0 });
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
  confirm(4);
  read();
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.authorized', release: 3, refuse: 0, met: 1 });
  expect(at.mock.calls.map(([{ seqs }]) => seqs)).toEqual([
    [5, 6],
    [7, 8, 9],
  ]);
  expect(read()).toBe(0);
});

it('a lane skips cached entries that were removed from INBOX meanwhile, and hands off the next ones', async () => {
  const { serving, broker, read } = await drained(5);
  broker.inbox.remove(5);
  broker.inbox.remove(6);
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.authorized', release: 2, refuse: 0, met: 0 });
  expect(read()).toBe(0);
});

it('a lane searches INBOX again when the sequence numbers that it cached now belong to other entries', async () => {
  const { serving, broker, read } = await drained(5);
  const { data, header } = broker.inbox.get(5) ?? { data: new Uint8Array(), header: () => '' };
  broker.inbox.rewind(4);
  broker.inbox.publish({ ...FOREIGN, subject: entrySubject(SPACE, memberNamed('bob'), 'ops') });
  broker.inbox.publish({ subject: entrySubject(SPACE, ann, 'ops'), data, headers: headersOf(header) });
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ type: 'batch.authorized', release: 1, met: 1 });
  expect(read()).toBe(1);
});

it('a lane reports a broker timeout when its read of entries by cached sequence number gets no answer', async () => {
  const { serving, faults } = await drained(5);
  faults.silent('entries.at', 1);
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'broker.silent' });
});

it('a lane searches INBOX again when an unknown message arrives there while it reads entries by cached sequence number', async () => {
  const { serving, faults, broker, arrive, read } = await drained(5);
  const release = faults.hold('entries.at', 1);
  const authorized = serving.lanes.authorize(key, 1);
  broker.inbox.publish(FOREIGN);
  await arrive();
  release();
  expect(await authorized).toMatchObject({ type: 'batch.authorized', release: 2, met: 0 });
  expect(read()).toBe(2);
});

const POST_BYTES = 100;
/** Lanes that rest and are offered entries, with a window of 4. */
function resting(of: ConstructorParameters<typeof LaneStates>[0]) {
  const laneStates = new LaneStates(of);
  const entry = (seq: number): HeldEntry => ({
    ...{ seq, storedAt: 0, post: new Uint8Array(POST_BYTES) },
    entry: { channel: 'ops', seq, reason: 'durable-channel', generation: 1 },
  });
  const rest = (member: string, awaited: number) => {
    const lane = laneStates.renew(member);
    for (let seq = 1; seq <= awaited; seq++) lane.awaiting.set(seq, seq);
    lane.upcoming = new Upcoming([], Number.POSITIVE_INFINITY);
    laneStates.rest(member);
  };
  const offer = (member: string, ...seqs: number[]) => {
    for (const seq of seqs) laneStates.offer(member, entry(seq), 4);
  };
  /** What the next lane knows: with their posts, by where they lie, and whether that is all. */
  const known = (member: string) => {
    const upcoming = laneStates.resume(member)?.upcoming;
    if (upcoming === undefined) return undefined;
    const posts: number[] = [];
    const seqs: number[] = [];
    while (upcoming.size > 0) {
      const head = upcoming.first(99);
      if ('posts' in head) posts.push(...head.posts.map(({ seq }) => seq));
      else seqs.push(...head.seqs);
      upcoming.dropTo(Math.max(...posts, ...seqs));
    }
    return { posts, seqs, isComplete: upcoming.isComplete };
  };
  return { laneStates, rest, offer, known };
}

it('idle lanes cache no more posts than fit their window, and stay within a shared byte limit', () => {
  const { laneStates, rest, offer, known } = resting({ restingBytes: 2.5 * POST_BYTES });
  rest('a', 2);
  offer('a', 1, 2);
  expect(known('a')).toEqual({ posts: [1, 2], seqs: [], isComplete: true });
  rest('b', 3);
  offer('b', 1, 2);
  expect(known('b')).toEqual({ posts: [1], seqs: [2], isComplete: true });
  for (const member of ['c', 'd', 'e']) rest(member, 0);
  offer('c', 1, 2);
  offer('d', 1);
  expect(known('d')).toEqual({ posts: [], seqs: [1], isComplete: true });
  laneStates.forgetUpcoming('c');
  offer('e', 1, 2);
  expect([known('c'), known('e')]).toEqual([
    { posts: [], seqs: [], isComplete: false },
    { posts: [1, 2], seqs: [], isComplete: true },
  ]);
});

it('the entry sequence numbers that idle lanes cache stay within the limit for each lane and the limit for all lanes', () => {
  const { rest, offer, known } = resting({ restingEntries: 100 });
  const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);
  rest('a', 4);
  offer('a', ...upTo(65));
  rest('b', 4);
  offer('b', ...upTo(37));
  expect(known('b')).toEqual({ posts: [], seqs: upTo(36), isComplete: false });
  rest('c', 4);
  offer('c', 1);
  expect([known('a'), known('c')]).toEqual([
    { posts: [], seqs: upTo(64), isComplete: false },
    { posts: [], seqs: [1], isComplete: true },
  ]);
});

it('a lane that goes idle frees its cached posts and remembers only their sequence numbers', () => {
  const { laneStates, rest, offer, known } = resting({ restingEntries: 3 });
  const again = (member: string) => {
    rest(member, 0);
    offer(member, 1, 2);
    laneStates.resume(member);
  };
  again('a');
  again('b');
  laneStates.rest('a');
  laneStates.rest('b');
  expect([known('a'), known('b')]).toEqual([
    { posts: [], seqs: [1, 2], isComplete: true },
    { posts: [], seqs: [], isComplete: false },
  ]);
});

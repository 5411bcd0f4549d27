/**
 * What a lane does when answers are late, missing or out of order.
 */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import type { MemberRow } from '../../../src/domain/wire/rows.ts';
import type { ServingPeriod } from '../../../src/services/daemon/period.ts';
import { bench, memberNamed } from '../../support/period.ts';
import { until } from '../../support/until.ts';

const ann = memberNamed('ann');
const key = memberKey(ann);

it('no entry is lost in a crash after the broker answered two concurrent writes for one member out of order', async () => {
  const { period, grant, entry, faults, broker } = bench();
  grant(ann);
  const serving = await period();
  await serving.lanes.recover(key);
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.empty', met: 1 });
  const release = faults.hold('entries.storeAll', 1);
  const first = serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'one' })]);
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 2, id: 'two' })]);
  expect(broker.inbox.size).toBe(2);
  await serving.lanes.authorize(key, 1);
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
  // The daemon dies here. What was handed off or not is known from the store alone.
  const next = await period();
  expect(await next.lanes.recover(key)).toMatchObject({ type: 'place.recovered', settled: 0, outstanding: 2 });
  release();
  await first;
});

it('a lane hands off an entry whose write the broker never acknowledged, together with the entries after it', async () => {
  const { period, grant, entry, faults } = bench();
  grant(ann);
  const serving = await period();
  await serving.lanes.recover(key);
  await serving.lanes.authorize(key, 1);
  faults.loseAnswer('entries.storeAll', 1);
  expect(await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'one' })])).toMatchObject({
    kind: 'silent',
  });
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 2, id: 'two' })]);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ type: 'batch.authorized', release: 2 });
});

it.each([
  ['hands off a new entry without searching INBOX when the member has no older entries', 0],
  ['searches INBOX and finds an entry that an earlier daemon stored', 1],
])('a member’s first lane after a daemon start %s', async (_, more) => {
  const { period, grant, entry } = bench();
  grant(ann);
  if (more > 0) await (await period()).entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'old' })]);
  const serving = await period();
  const page = vi.spyOn(serving.ports.entries, 'page');
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 2, id: 'new' })]);
  await serving.lanes.recover(key);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ release: 1 + more });
  expect(page.mock.calls.length > 0).toBe(more > 0);
});

/** Two posts to her, of which the second is stored, and not acknowledged yet. */
async function unacknowledged() {
  const world = bench();
  world.grant(ann);
  const serving = await world.period();
  const store = (seq: number) => serving.entryWriter.store([world.entry(ann, { channel: 'ops', seq, id: `p${seq}` })]);
  await store(1);
  serving.lanes.forgetUpcoming(key);
  await serving.lanes.recover(key);
  const acknowledge = world.faults.hold('entries.storeAll', 1);
  const storing = store(2);
  await until(
    () => world.broker.inbox.size === 2,
    () => 'not stored',
  );
  const told = async () => {
    acknowledge();
    await storing;
  };
  /** Both are handed off, confirmed and removed. */
  const deliver = async () => {
    await serving.lanes.handOff(key);
    await serving.lanes.markHandedOff(key);
    for (const { seq } of world.broker.dlv.page({ filter: '>', after: 0, limit: 9 }).kept) {
      world.broker.dlv.remove(seq);
      serving.lanes.settled({ key, copySeq: seq, how: 'confirmed' });
    }
    await serving.withdrawals.removeSettled(key, 2);
    expect(world.broker.inbox.size).toBe(0);
  };
  return { ...world, serving, told, deliver };
}

it('a lane does not hand off an entry twice if the broker acknowledges its write during the lane’s permission check', async () => {
  const { serving, faults, told, deliver } = await unacknowledged();
  const judged = faults.hold('rows.acl', 1);
  const authorized = serving.lanes.authorize(key, 1);
  await until(
    () => serving.laneStates.of(key).upcoming.isComplete,
    () => 'the page is not read',
  );
  await told();
  judged();
  expect(await authorized).toMatchObject({ release: 2 });
  await deliver();
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.empty', met: 1 });
});

it('a lane does not hand off an entry twice if the broker acknowledges its write after the lane went idle', async () => {
  const { serving, told, deliver } = await unacknowledged();
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ release: 2 });
  await deliver();
  serving.laneStates.rest(key);
  await told();
  await serving.lanes.recover(key);
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.empty', met: 1 });
});

it('a lane hands off an entry that the previous daemon stored late, between two entries of the current writer', async () => {
  const { period, grant, entry } = bench();
  grant(ann);
  const before = await period();
  const serving = await period();
  await serving.lanes.recover(key);
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'one' })]);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ release: 1 });
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
  expect(await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.empty', met: 1 });
  await before.entryWriter.store([entry(ann, { channel: 'ops', seq: 2, id: 'two' })]);
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 3, id: 'three' })]);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ type: 'batch.authorized', release: 2 });
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
  expect(await (await period()).lanes.recover(key)).toMatchObject({ settled: 0, outstanding: 3 });
});

it('a lane hands off an entry that the previous daemon stores while the lane reads INBOX', async () => {
  const { period, grant, entry, faults } = bench();
  grant(ann);
  const before = await period();
  const serving = await period();
  await serving.lanes.recover(key);
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 1, id: 'one' })]);
  const release = faults.hold('entries.page', 1);
  const asked = serving.lanes.authorize(key, 1);
  await before.entryWriter.store([entry(ann, { channel: 'ops', seq: 2, id: 'two' })]);
  await serving.entryWriter.store([entry(ann, { channel: 'ops', seq: 3, id: 'three' })]);
  release();
  expect(await asked).toMatchObject({ release: 1 });
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
  expect(await serving.lanes.authorize(key, 1)).toMatchObject({ release: 2 });
});

/** Two entries of ann's were handed off, confirmed and removed; then INBOX lost its end, and a new period begins. */
async function rewound() {
  const world = bench();
  world.grant(ann);
  const before = await world.period();
  await before.lanes.recover(key);
  await before.entryWriter.store(['one', 'two'].map((id, n) => world.entry(ann, { channel: 'ops', seq: n + 1, id })));
  await handOff(before);
  for (const { seq } of world.broker.deliveries.take(ann, 2)) {
    world.broker.deliveries.confirm(ann, seq);
    before.lanes.settled({ key, copySeq: seq, how: 'confirmed' });
  }
  await before.withdrawals.removeSettled(key, 2);
  expect([world.broker.inbox.size, world.broker.inbox.lastSeq]).toEqual([0, 2]);
  world.broker.inbox.rewind(0);
  world.clock.advance(1_000);
  const serving = await world.period();
  const arrive = (id: string) => serving.entryWriter.store([world.entry(ann, { channel: 'ops', seq: 3, id })]);
  return { ...world, serving, arrive };
}

async function handOff({ lanes }: ServingPeriod) {
  const batch = await lanes.authorize(key, 1);
  await lanes.handOff(key);
  await lanes.markHandedOff(key);
  return batch;
}

it('a lane hands off an entry on a reused INBOX sequence, though the lane’s saved position is beyond it', async () => {
  const { serving, arrive, journal, period } = await rewound();
  await arrive('three');
  await arrive('four');
  expect(await serving.lanes.recover(key)).toMatchObject({ waiting: 1, outstanding: 0, settled: 0 });
  expect(journal.told('lane.mark-ahead')).toEqual([{ member: key, seq: 1 }]);
  expect(await handOff(serving)).toMatchObject({ release: 2 });
  expect(await serving.ports.rows.mark({ member: ann })).toMatchObject({ mark: { handedTo: 2 } });
  expect(await (await period()).lanes.recover(key)).toMatchObject({ outstanding: 2, settled: 0 });
});

it('a lane does not mistake new entries for confirmed when INBOX reuses sequences after losing data', async () => {
  const { serving, arrive, period } = await rewound();
  expect(await serving.lanes.recover(key)).toMatchObject({ waiting: 0, settled: 0 });
  await arrive('three');
  expect(await handOff(serving)).toMatchObject({ release: 1 });
  await arrive('four');
  expect(await (await period()).lanes.recover(key)).toMatchObject({ waiting: 1, outstanding: 1, settled: 0 });
});

it.each([
  ['reports a broker timeout when its write to DLV gets no answer', 'silent', 'broker.silent'],
  ['reads its state though DLV is full', 'refuse', 'place.recovered'],
  ['reads its state though it may not write to DLV', 'deny', 'place.recovered'],
] as const)('a starting lane %s', async (_what, fault, answer) => {
  const { period, grant, faults } = bench();
  grant(ann);
  const { lanes } = await period();
  if (fault === 'refuse') faults.refuse('copies.barrier', '10077', 1);
  else faults[fault]('copies.barrier', 1);
  expect(await lanes.recover(key)).toMatchObject({ type: answer });
});

/** Five entries of ann's, of which the first, third and fifth are of a channel whose membership row cannot be read. */
async function withheld({ window = 256, wrong = { state: 'nonsense' } as object } = {}) {
  const world = bench({ window, inventoryFrom: 1 });
  world.grant(ann);
  const serving = await world.period();
  const { rows } = serving.ports;
  const row = (channel: string): MemberRow => ({
    channel,
    owner: 'local.ann',
    lifecycleUid: ann.uid,
    state: 'active',
    joinCursor: 0,
    generation: 2,
    writerIdentity: 'test',
    updatedAt: 1,
  });
  const broken = { ...row('broken'), ...wrong } as MemberRow;
  const { revision } = (await rows.writeMembership({ channel: 'broken', member: ann, row: broken, revision: 0 })) as {
    revision: number;
  };
  await rows.writeMembership({ channel: 'fine', member: ann, row: row('fine'), revision: 0 });
  const mend = () => rows.writeMembership({ channel: 'broken', member: ann, row: row('broken'), revision });
  const channels = ['broken', 'fine', 'broken', 'fine', 'broken'];
  await serving.entryWriter.store(
    channels.map((channel, i) => world.entry(ann, { channel, seq: i + 1, id: `p${i + 1}`, generation: 2 })),
  );
  /** What lies on DLV, by the sequence of its entry. */
  const copied = async () => {
    const held = await serving.ports.copies.held({ member: ann });
    return held.kind === 'read' ? held.copies.map(({ entrySeq }) => entrySeq) : held;
  };
  const confirm = (of: ServingPeriod) => {
    for (const { seq } of world.broker.deliveries.take(ann, 9)) {
      world.broker.deliveries.confirm(ann, seq);
      of.lanes.settled({ key, copySeq: seq, how: 'confirmed' });
    }
  };
  await serving.lanes.recover(key);
  return { ...world, serving, mend, copied, confirm };
}

it.each([
  ['cannot be read', { state: 'nonsense' }],
  ['has an older generation than theirs', { generation: 1 }],
])('a lane skips and keeps entries whose membership row %s, and logs that once', async (_what, wrong) => {
  const { serving, copied, confirm, broker, journal } = await withheld({ wrong });
  expect(await handOff(serving)).toMatchObject({ release: 2, refuse: 0 });
  expect(await copied()).toEqual([2, 4]);
  confirm(serving);
  await serving.withdrawals.removeSettled(key, 2);
  expect(broker.inbox.size).toBe(3);
  expect(journal.told('lane.withheld')).toEqual([{ member: key, channel: 'broken' }]);
});

it('a lane hands off the entries that it held back once their membership row is readable, and repeats no others', async () => {
  const { serving, mend, copied, news } = await withheld();
  await handOff(serving);
  await mend();
  await until(
    () => news.some(({ type }) => type === 'members.owed'),
    () => JSON.stringify(news),
  );
  expect(await handOff(serving)).toMatchObject({ release: 3 });
  expect(await copied()).toEqual([2, 4, 1, 3, 5]);
  expect(await serving.ports.rows.mark({ member: ann })).toMatchObject({ mark: { handedTo: 5 } });
  expect(await await serving.lanes.authorize(key, 1)).toEqual({ type: 'batch.empty', met: 1 });
});

it.each([
  ['could not be read', { state: 'nonsense' }],
  ['was out of date', { generation: 1 }],
])('a new post does not overtake entries that a lane held back while their membership row %s', async (_what, wrong) => {
  const { serving, mend, copied, entry } = await withheld({ wrong });
  await handOff(serving);
  // The lane reads the mended row before the watch reports it.
  vi.spyOn(serving.laneStates, 'noteRowChange').mockReturnValue(false);
  await mend();
  await serving.entryWriter.store([entry(ann, { channel: 'broken', seq: 6, id: 'p6', generation: 2 })]);
  await handOff(serving);
  expect(await copied()).toEqual([2, 4, 1, 3, 5, 6]);
});

it('entries held back because their generation is newer than the membership row’s do not block an entry that matches the row', async () => {
  const { serving, copied, entry } = await withheld({ wrong: { generation: 1 } });
  await handOff(serving);
  await serving.entryWriter.store([entry(ann, { channel: 'broken', seq: 6, id: 'p6', generation: 1 })]);
  await handOff(serving);
  expect(await copied()).toEqual([2, 4, 6]);
});

it.each([1, 2, 256])(
  'entries held back for an unreadable membership row are handed off exactly once across restarts, with a window of %i',
  async (window) => {
    const { serving, period, mend, confirm, broker, journal, tally } = await withheld({ window });
    const goOn = async (daemon: ServingPeriod) => {
      const batch = await daemon.lanes.authorize(key, 1);
      if (batch.type !== 'batch.authorized') return false;
      await daemon.lanes.handOff(key);
      await daemon.lanes.markHandedOff(key);
      // Their entries are not removed: only the mark tells them from those that wait.
      confirm(daemon);
      return true;
    };
    while (await goOn(serving));
    await mend();
    let last: ServingPeriod;
    do {
      last = await period();
      await last.lanes.recover(key);
    } while (await goOn(last));
    expect(tally.get('copies.handed-off')).toBe(5);
    expect(journal.told('lane.withheld')).toHaveLength(1);
    expect(last.laneStates.of(key).settled).toHaveLength(5);
    await last.withdrawals.removeSettled(key, 5);
    expect(broker.inbox.size).toBe(0);
  },
);

it('a lane recovered from the reader’s startup scan hands off held-back entries once their membership row is readable', async () => {
  const { serving, period, mend, tally } = await withheld();
  await handOff(serving);
  await mend();
  const next = await period();
  await next.inventory.read([key], new AbortController().signal);
  expect(await next.lanes.recover(key)).toMatchObject({ waiting: 1, outstanding: 2, settled: 0 });
  expect(tally.get('lanes.placed', 'counted')).toBe(1);
  expect(await handOff(next)).toMatchObject({ release: 3 });
});

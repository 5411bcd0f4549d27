/** An inventory does not read the entries below proven marks, and a lane does not wait for copies of lost entries. */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { bench, memberNamed } from '../../support/period.ts';

const members = ['ann', 'bob', 'cyd'].map(memberNamed);
const [ann, bob] = [memberNamed('ann'), memberNamed('bob')];
const keys = members.map(memberKey);
const key = memberKey(ann);

async function handedOff(posts: number) {
  const world = bench({ inventoryFrom: 1 });
  const before = await world.period();
  const arrive = (serving: typeof before, seq: number, to = members) =>
    serving.entryWriter.store(to.map((member) => world.entry(member, { channel: 'ops', seq, id: `p${seq}` })));
  for (const member of members) world.grant(member);
  for (let seq = 1; seq <= posts; seq++) await arrive(before, seq);
  for (const at of keys) {
    await before.lanes.recover(at);
    await before.lanes.authorize(at, 1);
    await before.lanes.handOff(at);
    await before.lanes.markHandedOff(at);
  }
  world.clock.advance(1_000);
  const start = async (counted = keys) => {
    const serving = await world.period();
    await serving.inventory.read(counted, new AbortController().signal);
    return serving;
  };
  const confirm = () => {
    const seq = world.broker.deliveries.take(ann, 1)[0]?.seq ?? 0;
    world.broker.deliveries.confirm(ann, seq);
    return seq;
  };
  return { ...world, before, arrive, start, confirm };
}

it('the reader’s startup scan reads only one entry for a member whose entries all have copies', async () => {
  const { broker, start } = await handedOff(200);
  const pages = vi.spyOn(broker.inbox, 'page');
  const { lanes } = await start();
  for (const at of keys) expect(await lanes.recover(at)).toMatchObject({ outstanding: 200, settled: 0 });
  expect(pages.mock.results.flatMap(({ value }) => value.kept)).toHaveLength(3);
});

it('the reader’s startup scan finds an entry that its member confirmed while no daemon ran', async () => {
  const { start, confirm, tally } = await handedOff(200);
  confirm();
  const { lanes } = await start();
  expect(await lanes.recover(key)).toMatchObject({ outstanding: 199, settled: 1 });
  expect(await lanes.recover(memberKey(bob))).toMatchObject({ outstanding: 200 });
  expect(tally.get('lanes.placed', 'counted')).toBe(1);
});

it('after INBOX lost entries, a restarted lane hands off the new entries that reuse their sequence numbers', async () => {
  const { broker, before, arrive, start } = await handedOff(200);
  broker.inbox.rewind(3 * 195);
  for (let seq = 201; seq <= 205; seq++) await arrive(before, seq);
  const { lanes } = await start();
  await lanes.recover(key);
  expect(await lanes.authorize(key, 1)).toMatchObject({ release: 5 });
});

it('the reader’s startup scan notices a confirmed entry even if data loss makes the counts of entries and copies match', async () => {
  const { broker, arrive, start, confirm } = await handedOff(200);
  broker.inbox.rewind(3 * 199);
  const between = await start([]);
  await arrive(between, 201, [bob, ann]);
  await between.lanes.recover(key);
  await between.lanes.authorize(key, 1);
  await between.lanes.handOff(key);
  await between.lanes.markHandedOff(key);
  confirm();
  const { lanes } = await start([key]);
  expect(await lanes.recover(key)).toMatchObject({ outstanding: 199, settled: 1 });
});

it.each([
  ['without a startup scan', []],
  ['with a startup scan', keys],
])(
  'after INBOX lost data and a restart %s, confirming an old copy does not remove a new entry on the same sequence',
  async (_, counted) => {
    const { broker, arrive, start, confirm } = await handedOff(1);
    broker.inbox.rewind(0);
    const serving = await start(counted);
    await serving.lanes.recover(key);
    await arrive(serving, 2, [bob]);
    serving.lanes.settled({ key, copySeq: confirm(), how: 'confirmed' });
    await serving.withdrawals.removeSettled(key, 1);
    expect(broker.inbox.size).toBe(1);
  },
);

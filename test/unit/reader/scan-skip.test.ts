/** A scan does not read the entries below proven marks, and a lane does not wait for copies of lost entries. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { ann, bob, cyd, range, startReader } from '../../support/reader.ts';

const all = [ann, bob, cyd];

async function handedOff(posts: number) {
  const before = await startReader({ scanFrom: 1 });
  await before.store(range(1, posts), { to: all }).then(before.run);
  before.clock.advance(1_000);
  before.searched();
  /** Another daemon scans for these members, and their lanes recover. */
  const restart = async (counted = all) => {
    const reader = await before.start();
    await reader.serving.scan.read(counted.map(memberKey), new AbortController().signal);
    for (const member of counted) await reader.recover(member);
    return reader;
  };
  return { ...before, restart };
}

it('the scan reads only one entry of a member whose entries all have copies', async () => {
  const { restart, searched, entries, handed } = await handedOff(200);
  const { run, remove } = await restart();
  await remove().then(run);
  expect([searched(), entries(), handed()]).toEqual([3 * 200 + 3, range(1, 200), range(1, 200)]);
});

it('an entry that was confirmed while no daemon ran is removed, and the other members still use the scan', async () => {
  const { restart, confirm, entries, tally } = await handedOff(200);
  confirm(1);
  await (await restart()).remove();
  expect([entries(), entries(bob)]).toEqual([range(2, 200), range(1, 200)]);
  expect(tally.get('lanes.placed', 'counted')).toBe(2);
});

it('a scan is under way until it has named its members, even if it has no slice left', async () => {
  const { serving } = await (await handedOff(1)).start();
  const reading = serving.scan.read([memberKey(ann)], new AbortController().signal);
  serving.scan.take(memberKey(ann));
  expect(serving.scan.isUnderWay).toBe(true);
  await reading;
  expect(serving.scan.isUnderWay).toBe(false);
});

it('after INBOX lost entries, the new entries that reuse their sequences are handed off after a scan', async () => {
  const { broker, store, restart, handed } = await handedOff(200);
  broker.inbox.rewind(3 * 195);
  await store(range(201, 205), { to: all });
  await (await restart()).run();
  expect(handed()).toEqual(range(1, 205));
});

it('the scan notices a confirmed entry even if data loss makes the counts of entries and copies match', async () => {
  const { broker, restart, confirm, entries } = await handedOff(200);
  broker.inbox.rewind(3 * 199);
  const between = await restart([]);
  await between.store(201, { to: [bob, ann] }).then(between.run);
  confirm(1);
  await (await restart([ann])).remove();
  expect(entries()).toEqual([...range(2, 199), 201]);
});

it.each([
  ['without a scan', []],
  ['with a scan', all],
])('after INBOX lost data and a restart %s, confirming an old copy does not remove a new entry', async (_, counted) => {
  const { broker, restart, entries } = await handedOff(1);
  broker.inbox.rewind(0);
  const { recover, store, confirm, lane, remove } = await restart(counted);
  if (counted.length === 0) await recover();
  await store(2, { to: [bob] });
  confirm();
  await remove();
  await lane();
  await remove();
  expect(entries(bob)).toEqual([2]);
});

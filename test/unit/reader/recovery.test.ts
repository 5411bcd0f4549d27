/** What a lane makes of the stores after a crash, and after INBOX has lost its end and assigns sequences again. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { ann, handedOff, startReader, turn } from '../../support/reader.ts';

it('no entry is lost in a crash after the broker answered two concurrent writes for one member out of order', async () => {
  const { store, run, faults, start, entries, handed } = await handedOff(1);
  const release = faults.hold('entries.storeAll', 1);
  const first = store(2);
  await store(3);
  await run();
  const next = await start();
  await next.recover();
  await next.run();
  await next.remove();
  expect([entries(), handed()]).toEqual([
    [1, 2, 3],
    [1, 2, 3],
  ]);
  release();
  await first;
});

it('after a crash before the mark, only the entry without a copy is handed off again, not one confirmed during recovery', async () => {
  const { serving, store, lane, confirm, start, faults, handed } = await startReader({ maxSerialWrites: 1 });
  await store([1, 2, 3]);
  await lane();
  await serving.handOff.authorize();
  await serving.handOff.storeCopies();
  confirm(1);
  const next = await start();
  const release = faults.hold('entries.page', 1);
  const recovered = next.recover();
  await turn();
  next.confirm(1);
  release();
  await recovered;
  await next.run();
  await next.remove();
  expect(handed()).toEqual([1, 2, 3, 1]);
  expect(next.entries()).toEqual([1, 3]);
});

it.each([
  ['without searching INBOX when it has no older entries', []],
  ['after an entry that an earlier daemon stored', [1]],
])('a member’s first post after a start is handed off %s', async (_, older) => {
  const earlier = await startReader();
  await earlier.store(older);
  const { store, run, handed, searched } = await earlier.start();
  await store(2);
  await run();
  expect([handed(), searched() > 0]).toEqual([[...older, 2], older.length > 0]);
});

it.each([
  ['fails when its barrier on DLV gets no answer', 'silent', 'failed'],
  ['recovers though DLV is full', 'refuse', 'ended'],
  ['recovers though it may not write to DLV', 'deny', 'ended'],
] as const)('a lane %s', async (_what, fault, end) => {
  const { faults, recover } = await startReader();
  if (fault === 'refuse') faults.refuse('copies.barrier', '10077', 1);
  else faults[fault]('copies.barrier', 1);
  expect(await recover()).toBe(end);
});

/** Ann was handed so many posts. Then INBOX lost everything, and another daemon starts. */
async function rewound(posts: number, before: (reader: Awaited<ReturnType<typeof handedOff>>) => unknown = () => {}) {
  const reader = await handedOff(posts);
  await before(reader);
  reader.broker.inbox.rewind(0);
  reader.clock.advance(1_000);
  return { ...reader, ...(await reader.start()) };
}
const confirmedAndRemoved = ({ confirm, remove }: Awaited<ReturnType<typeof handedOff>>) => {
  confirm();
  return remove();
};

it('confirming an old copy does not remove a new entry that reuses its INBOX sequence', async () => {
  const { store, lane, confirm, remove, run, entries, copies } = await rewound(1);
  await store(2);
  await lane();
  confirm();
  await remove();
  await run();
  await remove();
  expect([entries(), copies()]).toEqual([[2], [2]]);
});

it('leaving the channel of an old copy does not remove a new entry that reuses its INBOX sequence', async () => {
  const { store, lane, leave, run, remove, entries, copies } = await rewound(1);
  await store(2, { channel: 'dev' });
  await lane();
  const left = leave('ops');
  await run();
  await left;
  await remove();
  expect([entries(), copies()]).toEqual([[2], [2]]);
});

it('giving up for want of an ACL row does not lose a new entry that reuses the INBOX sequence of an old one', async () => {
  const { store, run, clock, grant, remove, mark, entries, copies } = await rewound(2, async (reader) => {
    await confirmedAndRemoved(reader);
    reader.deleteAcl();
    await reader.store(3);
    await reader.run();
    expect(await reader.mark()).toMatchObject({ handedTo: 2, givenUp: { count: 1 } });
  });
  await store(4);
  clock.advance(1_000);
  await run();
  expect([copies(), await mark()]).toMatchObject([[], { givenUp: { count: 1 } }]);
  grant(ann);
  await turn();
  await run();
  await remove();
  expect([entries(), copies()]).toEqual([[4], [4]]);
});

it('entries on reused INBOX sequences are handed off, though the mark is beyond them', async () => {
  const { store, run, journal, mark, start, handed, entries } = await rewound(2, confirmedAndRemoved);
  await store(3);
  await store(4);
  await run();
  expect(journal.told('lane.mark-ahead')).toEqual([{ member: memberKey(ann), seq: 1 }]);
  expect(await mark()).toMatchObject({ handedTo: 2 });
  const next = await start();
  await next.recover();
  await next.run();
  await next.remove();
  expect([handed(), entries()]).toEqual([
    [1, 2, 3, 4],
    [3, 4],
  ]);
});

it('entries on reused INBOX sequences do not look confirmed when they come after the recovery', async () => {
  const { recover, store, run, start, entries, copies } = await rewound(2, confirmedAndRemoved);
  await recover();
  await store(3);
  await run();
  await store(4);
  const next = await start();
  await next.recover();
  await next.run();
  await next.remove();
  expect([entries(), copies()]).toEqual([
    [3, 4],
    [3, 4],
  ]);
});

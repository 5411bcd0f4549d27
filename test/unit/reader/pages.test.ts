/** How a member's next entries get into memory, when the writer's answers are late, missing or out of order. */
import { expect, it, vi } from 'vitest';
import { MEMBER_HEADER, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';
import { entrySubject } from '../../../src/domain/wire/subjects.ts';
import { SPACE } from '../../support/period.ts';
import { ann, bob, handedOff, range, startReader, turn } from '../../support/reader.ts';

const FOREIGN = { subject: 'cotal.main.dinbox.local.x', data: new Uint8Array() };

it('an entry whose write the broker never acknowledged is handed off, before the entries after it', async () => {
  const { faults, store, run, handed } = await handedOff(1);
  faults.loseAnswer('entries.storeAll', 1);
  expect(await store(2)).toMatchObject({ kind: 'silent' });
  await store(3);
  await run();
  expect(handed()).toEqual([1, 2, 3]);
});

it.each([
  'while the page is read',
  'while the step reads the permissions',
  'after the entry was confirmed and removed',
  'after that, and after the member’s state was put in doubt',
])('an entry that a page has shown is not handed off again if its write is acknowledged %s', async (when) => {
  const { faults, store, state, lane, step, run, confirm, remove, handed, entries } = await handedOff(1);
  const acknowledge = faults.hold('entries.storeAll', 1);
  const storing = store(2);
  await turn();
  const during = async (verb: string, work: () => Promise<unknown>, isNow: boolean) => {
    const release = faults.hold(verb, 1);
    const working = work();
    await turn();
    if (isNow) acknowledge();
    await turn();
    release();
    await working;
  };
  state().entriesUnlisted();
  await during('entries.page', lane, when.includes('page'));
  await during('rows.acl', step, when.includes('step'));
  confirm();
  await remove();
  expect([handed(), entries()]).toEqual([[1, 2], []]);
  if (when.includes('doubt')) state().doubt();
  acknowledge();
  await storing;
  await run();
  expect(handed()).toEqual([1, 2]);
});

it('an entry that the previous daemon stored late, between two of this writer, is handed off', async () => {
  const { store, run, start, handed, entries } = await handedOff(1);
  await (await start()).store(2);
  await store(3);
  await run();
  const next = await start();
  await next.recover();
  await next.run();
  await next.remove();
  expect([handed(), entries()]).toEqual([range(1, 3), range(1, 3)]);
});

it('an entry that the previous daemon stored late is handed off, even after INBOX has reused sequences', async () => {
  const { store, run, recover, start, broker, handed } = await startReader();
  await store([1, 2, 3, 4], { to: [bob] });
  broker.inbox.rewind(2);
  await store(5, { to: [bob] });
  await recover();
  await (await start()).store(6);
  await store(7);
  await run();
  expect(handed()).toEqual([6, 7]);
});

it('an entry that the previous daemon stores while a lane searches INBOX is handed off', async () => {
  const { store, run, recover, lane, start, faults, handed } = await startReader();
  const before = await start();
  await recover();
  await store(1);
  const release = faults.hold('entries.page', 1);
  const loading = lane();
  await turn();
  await before.store(2);
  await store(3);
  release();
  await loading;
  await run();
  expect(handed()).toEqual([1, 2, 3]);
});

it.each<[why: string, happen: (reader: Awaited<ReturnType<typeof handedOff>>) => unknown]>([
  ['an unknown message reached INBOX before it', ({ broker, store }) => broker.inbox.publish(FOREIGN) && store(4)],
  [
    'the writer did not learn its sequence',
    ({ serving, entry }) => serving.entryWriter.storeEach([entry(ann, { channel: 'ops', seq: 4, id: 'p4' })]),
  ],
])('a new entry, and nothing else, is read from INBOX when %s', async (_why, happen) => {
  const reader = await handedOff(3);
  await happen(reader);
  await reader.run();
  expect([reader.searched(), reader.handed()]).toEqual([1, [1, 2, 3, 4]]);
});

/** Five posts came while ann's window of four was full. Then she confirms two. */
async function returned() {
  const reader = await handedOff(4, { window: 4 });
  for (const post of range(5, 9)) await reader.store(post);
  reader.confirm(2);
  await reader.remove();
  reader.searched();
  return reader;
}

it('entries that came while the window was full are read by sequence, without a search', async () => {
  const { serving, run, confirm, remove, searched, copies } = await returned();
  const at = vi.spyOn(serving.ports.entries, 'at');
  await run();
  expect([copies(), searched()]).toEqual([[3, 4, 5, 6], 0]);
  confirm();
  await remove();
  searched();
  await run();
  expect([copies(), searched()]).toEqual([[7, 8, 9], 0]);
  expect(at.mock.calls.map(([{ seqs }]) => seqs)).toEqual([range(5, 6), range(7, 9)]);
});

it('listed entries that were removed from INBOX meanwhile are skipped', async () => {
  const { broker, run, searched, copies } = await returned();
  for (const seq of [5, 6]) broker.inbox.remove(seq);
  await run();
  expect([copies(), searched()]).toEqual([[3, 4, 7, 8], 0]);
});

it('INBOX is searched again when the listed sequences now belong to other entries', async () => {
  const { broker, run, searched, copies } = await returned();
  const { data, header } = broker.inbox.get(5) ?? { data: new Uint8Array(), header: () => '' };
  const headers = Object.fromEntries([WRITER_HEADER, MEMBER_HEADER].map((name) => [name, header(name)]));
  broker.inbox.rewind(4);
  broker.inbox.publish({ ...FOREIGN, subject: entrySubject(SPACE, bob, 'ops') });
  broker.inbox.publish({ subject: entrySubject(SPACE, ann, 'ops'), data, headers });
  await run();
  expect([copies(), searched()]).toEqual([[3, 4, 5], 1]);
});

it('a lane whose read by sequence gets no answer fails, and its next attempt loses nothing', async () => {
  const { faults, lane, run, copies } = await returned();
  faults.silent('entries.at', 1);
  expect([await lane(), await lane()]).toEqual(['failed', 'ended']);
  await run();
  expect(copies()).toEqual([3, 4, 5, 6]);
});

it('INBOX is searched again when an unknown message arrives there during a read by sequence', async () => {
  const { faults, broker, lane, store, run, searched, copies } = await returned();
  const release = faults.hold('entries.at', 1);
  const loading = lane();
  await turn();
  broker.inbox.publish(FOREIGN);
  await store(10);
  release();
  await loading;
  await run();
  expect([copies(), searched()]).toEqual([[3, 4, 5, 6], 2]);
});

it.each(['after', 'while'])(
  'an entry that is confirmed %s its page is read, and removed before its step, is not handed off again',
  async (when) => {
    const { store, run, writeRow, faults, lane, confirm, remove, handed, entries } = await startReader();
    writeRow('broken', { state: 'nonsense' });
    await store(1, { channel: 'broken', generation: 2 });
    await store(2);
    await run();
    // The mended row makes the page begin below the entry that has a copy.
    writeRow('broken');
    await turn();
    const release = faults.hold('entries.page', 1);
    const loading = lane();
    await turn();
    if (when === 'while') confirm();
    release();
    await loading;
    confirm();
    await remove();
    expect(entries()).toEqual([1]);
    await run();
    expect(handed()).toEqual([2, 1]);
  },
);

it('no page is read while the pages that wait for a step fill the memory', async () => {
  const earlier = await startReader({ most: { bytes: 100 }, maxSerialWrites: 1 });
  await earlier.store([1, 2], { to: [ann, bob] });
  const { recover, state, step, copies } = await earlier.start();
  await recover(ann);
  const loading = recover(bob);
  await turn();
  expect([state(bob).phase, state(bob).upcoming.bytes]).toEqual(['lane', 0]);
  await step();
  await loading;
  await step();
  expect([copies(ann), copies(bob)]).toEqual([range(1, 2), range(1, 2)]);
});

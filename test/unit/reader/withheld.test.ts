/** Entries whose membership row cannot be read are kept, and handed off when it can. */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { SPACE } from '../../support/period.ts';
import { ann, range, startReader, turn } from '../../support/reader.ts';
import { until } from '../../support/until.ts';

const key = memberKey(ann);
const WRONG = [
  ['cannot be read', { state: 'nonsense' }],
  ['has an older generation than theirs', { generation: 1 }],
] as const;

/** Five posts to ann, of which the first, third and fifth are of a channel whose membership row is wrong. */
async function withheld({ window = 256, wrong = { state: 'nonsense' } as object } = {}) {
  const reader = await startReader({ window, scanFrom: 1, numbers: { giveUpRetries: 0 } });
  reader.writeRow('broken', wrong);
  reader.writeRow('fine');
  await turn();
  for (const post of range(1, 5)) await reader.store(post, { channel: post % 2 ? 'broken' : 'fine', generation: 2 });
  await reader.run();
  const mend = () => {
    reader.writeRow('broken');
    return turn();
  };
  return { ...reader, mend };
}

it.each(WRONG)('entries whose membership row %s are skipped and kept, which is logged once', async (_, wrong) => {
  const { handed, confirm, remove, entries, journal } = await withheld({ wrong });
  confirm();
  await remove();
  expect([handed(), entries()]).toEqual([
    [2, 4],
    [1, 3, 5],
  ]);
  expect(journal.told('lane.withheld')).toEqual([{ member: key, channel: 'broken' }]);
});

it('withheld entries are handed off once their membership row is readable, and no others again', async () => {
  const { mend, run, handed, mark } = await withheld();
  await mend().then(run);
  expect([handed(), await mark()]).toEqual([[2, 4, 1, 3, 5], expect.objectContaining({ handedTo: 5 })]);
  expect(await mark()).not.toHaveProperty('withheld');
});

it.each(WRONG)('a new post does not overtake entries whose membership row %s until just now', async (_, wrong) => {
  const { state, mend, store, run, handed } = await withheld({ wrong });
  // The step reads the mended row before the watch reports it.
  vi.spyOn(state(), 'rowChanged').mockReturnValue();
  await mend();
  await store(6, { channel: 'broken', generation: 2 }).then(run);
  expect(handed()).toEqual([2, 4, 1, 3, 5, 6]);
});

it('entries of a newer generation than the membership row’s do not block an entry that matches the row', async () => {
  const { store, run, handed } = await withheld({ wrong: { generation: 1 } });
  await store(6, { channel: 'broken', generation: 1 }).then(run);
  expect(handed()).toEqual([2, 4, 6]);
});

it.each([1, 2, 256])(
  'withheld entries are handed off exactly once across restarts, with a window of %i',
  async (window) => {
    const first = await withheld({ window });
    const { faults, start, mend, handed, entries, journal } = first;
    // Confirmed entries are not removed: only the mark tells them from those that wait.
    const lifts = ['entries.purge', 'entries.remove'].map((verb) => faults.refuse(verb, '10110'));
    for (let rounds = 0; rounds < 3; rounds++) {
      first.confirm();
      await first.remove().then(first.run);
    }
    first.serving.close();
    await mend();
    for (let restarts = 0; restarts < 5; restarts++) {
      const { recover, remove, state, lane, step, confirm } = await start();
      await recover();
      await remove();
      if (state().phase === 'queued') await lane();
      await step();
      confirm();
    }
    expect([handed(), entries()]).toEqual([[2, 4, 1, 3, 5], range(1, 5)]);
    expect(journal.told('lane.withheld')).toHaveLength(1);
    for (const lift of lifts) lift();
    const last = await start();
    await last.recover();
    await last.remove();
    expect(entries()).toEqual([]);
  },
);

it('withheld entries whose row was mended are handed off after a recovery from the scan', async () => {
  const { mend, start, tally, handed } = await withheld();
  await mend();
  const { serving, recover, run } = await start();
  await serving.scan.read([key], new AbortController().signal);
  await recover().then(run);
  expect([tally.get('lanes.placed', 'counted'), handed()]).toEqual([1, [2, 4, 1, 3, 5]]);
});

/** The writer has copied two posts for a membership that it cannot read. They wait for its row. */
async function unreadable() {
  const earlier = await startReader();
  earlier.writeRow('ops', { state: 'nonsense' });
  const reader = await earlier.start();
  const { fanout } = reader.serving;
  await fanout.open();
  fanout.subscribe({ waiting: () => {}, lost: () => {} });
  const subject = chatSubject(SPACE, 'local.bob', 'ops');
  for (const id of ['p1', 'p2']) reader.broker.chat.publish({ subject, data: reader.post('local.bob', 'ops', id) });
  await until(() => fanout.position === 2, 'both posts');
  await fanout.route();
  await fanout.storeRound();
  await reader.run().then(() => reader.remove());
  expect([reader.entries(), reader.handed()]).toEqual([[1, 2], []]);
  return reader;
}

it('once an unreadable membership row is mended, only the waiting entries inside its interval are handed off', async () => {
  const { serving, writeRow, run, remove, entries } = await unreadable();
  writeRow('ops', { joinCursor: 1, generation: 3 });
  await turn().then(run);
  await remove();
  expect(entries()).toEqual([2]);
  expect(await serving.ports.copies.held({ member: ann })).toMatchObject({ copies: [{ generation: 3, postSeq: 2 }] });
});

it('entries that wait for an unreadable membership row are refused when the row is deleted', async () => {
  const { writeRow, run, remove, entries, handed, tally } = await unreadable();
  writeRow('ops', 'deleted');
  await turn().then(run);
  await remove();
  expect([entries(), handed(), tally.get('entries.refused')]).toEqual([[], [], 2]);
});

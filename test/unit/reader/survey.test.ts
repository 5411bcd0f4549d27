import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { bench } from '../../support/period.ts';
import { ann, bob, cyd, handedOff, range, startReader } from '../../support/reader.ts';

/** Returns the members that the survey has put in doubt, in order. Their lanes end without doing anything. */
async function surveyed({ serving }: Pick<Awaited<ReturnType<typeof startReader>>, 'serving'>, all = false) {
  const { survey, members } = serving;
  await survey.make({ all });
  return members.takeForLanes().map((key) => {
    const state = members.of(key);
    state.beginRecovery();
    state.abandon();
    state.endLane();
    return state.member;
  });
}

it('the survey starts a lane for entries without copies only when it sees them for the second time in a row', async () => {
  const { store, start } = await startReader();
  const reader = await start();
  await store(1);
  expect([await surveyed(reader, true), await surveyed(reader)]).toEqual([[ann], []]);
  await store(1, { to: [bob] });
  expect([await surveyed(reader), await surveyed(reader), await surveyed(reader)]).toEqual([[], [bob], []]);
  // One entry went and another one came: the figures are the same, what they stand for is not.
  reader.serving.survey.forget(memberKey(ann));
  expect(await surveyed(reader)).toEqual([ann]);
});

it('a survey starts the lanes of the members with the fewest pending entries first', async () => {
  const { store, start } = await startReader();
  await store(range(1, 300));
  await store(range(1, 2), { to: [bob] });
  await store(range(1, 20), { to: [cyd] });
  expect(await surveyed(await start(), true)).toEqual([bob, cyd, ann]);
});

it('a survey does not doubt a member whose new entry is merely not handed off yet', async () => {
  const reader = await handedOff(1);
  for (const post of [2, 3, 4]) {
    await reader.store(post);
    expect(await surveyed(reader)).toEqual([]);
    await reader.step();
    expect(await surveyed(reader)).toEqual([]);
  }
  expect([reader.copies(), reader.state().phase]).toEqual([[1, 2, 3, 4], 'idle']);
});

it('the survey starts a lane for entries without copies only once the member’s window has room for them', async () => {
  const reader = await handedOff(4, { window: 4 });
  await reader.store(5);
  expect(await surveyed(reader)).toEqual([]);
  await reader.store(6);
  expect(await surveyed(reader)).toEqual([]);
  reader.broker.dlv.remove(1);
  expect([await surveyed(reader), await surveyed(reader)]).toEqual([[], [ann]]);
});

it('a survey reports a broker timeout when its request is unanswered', async () => {
  const { period, faults } = bench();
  const { survey } = await period();
  faults.silent('copies.counts', 1);
  expect(await survey.make({ all: true })).toEqual({ type: 'broker.silent' });
  expect(await survey.make({ all: true })).toEqual({ type: 'survey.made', counted: [] });
});

it('a survey removes and counts INBOX messages whose subject names no member, and logs that once', async () => {
  const { period, broker, tally, journal } = bench();
  const { survey } = await period();
  const forge = (subject: string) => broker.inbox.publish({ subject, data: new Uint8Array() });
  forge('cotal.main.dinbox.local.x');
  forge('cotal.main.dinbox.y');
  await survey.make({ all: false });
  forge('cotal.main.dinbox.z');
  await survey.make({ all: false });
  expect([broker.inbox.size, tally.get('entries.foreign', 'foreign-subject')]).toEqual([0, 3]);
  expect(journal.told('entry.foreign')).toHaveLength(1);
});

it('a new daemon takes back the entries beyond the window that a grant has barred while none ran', async () => {
  const { serving, store, run, writeRow, grant, entries, start } = await startReader({ window: 2 });
  for (const channel of ['ops', 'dev']) writeRow(channel);
  await store([1, 2, 3], { generation: 2 });
  await store([4, 5], { channel: 'dev', generation: 2 });
  await run();
  serving.close();
  grant(ann, ['ops']);
  const reader = await start();
  await reader.serving.survey.make({ all: true });
  await reader.run();
  expect(entries()).toEqual([1, 2, 3]);
});

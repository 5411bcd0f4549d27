/** What the reader remembers of members while nothing happens, and its limits. Work is counted in reads of the stores. */
import { expect, it, vi } from 'vitest';
import type { Member } from '../../../src/domain/names.ts';
import { ann, bob, cyd, handedOff, range, startReader, turn } from '../../support/reader.ts';

type Reader = Awaited<ReturnType<typeof startReader>>;

it.each([1, 10, 200])(
  'posts to an absent member with %i copies are handed off without a lane or a read',
  async (had) => {
    const { store, step, searched, copies } = await handedOff(had);
    await store(had + 1);
    await step();
    await store(had + 2);
    await store(had + 3);
    await step().then(step);
    expect([searched(), copies()]).toEqual([0, range(1, had + 3)]);
  },
);

it('a full window holds a post back until a copy is confirmed and its entry removed', async () => {
  const { store, run, confirm, remove, copies } = await handedOff(4, { window: 4 });
  await store(5);
  await run();
  expect(copies()).toEqual([1, 2, 3, 4]);
  confirm(1);
  await remove();
  await run();
  expect(copies()).toEqual([2, 3, 4, 5]);
});

it.each<[what: string, happen: (reader: Reader) => unknown]>([
  ['its ACL row has changed', ({ grant }) => grant(ann, ['ops'])],
  ['it confirms a copy that the reader does not know', ({ hear }) => hear(99)],
  ['all members were surveyed', ({ serving }) => serving.survey.make({ all: true })],
])('a member’s state is read from the stores again when %s', async (_what, happen) => {
  const reader = await handedOff(3);
  await happen(reader);
  await turn().then(reader.run);
  expect([reader.searched(), reader.handed()]).toEqual([6, [1, 2, 3]]);
});

/** Runs the reader. Returns the entries that it had to read by sequence, and how many messages it searched for. */
async function readsOf({ serving, run, searched }: Reader) {
  const at = vi.spyOn(serving.ports.entries, 'at');
  at.mockClear();
  searched();
  await run();
  return { bySequence: at.mock.calls.flatMap(([{ seqs }]) => seqs), searched: searched() };
}

it.each([
  [0, [ann]],
  [1, [ann, cyd]],
  [2, [ann, bob, cyd]],
])('beyond the limit on copies, a restingLimit of %i keeps the states of so many more members', async (limit, kept) => {
  const { store, run, state, handed } = await startReader({ most: { copies: 3 }, numbers: { restingLimit: limit } });
  const all = [ann, bob, cyd];
  for (const member of all) await store([1, 2, 3], { to: [member] }).then(run);
  expect(all.filter((member) => state(member).isKnown)).toEqual(kept);
  await store(4, { to: all }).then(run);
  expect(all.map((member) => handed(member))).toEqual(all.map(() => [1, 2, 3, 4]));
});

it.each([
  ['are kept in memory while a member has confirmed within laneRestMs', 299, []],
  ['are read by sequence once a member has confirmed nothing for laneRestMs', 300, [4, 5]],
])('posts beyond the window %s', async (_, quietMs, bySequence) => {
  const reader = await handedOff(2, { window: 2, numbers: { laneRestMs: 300, removalBatch: 1 } });
  const { store, run, confirm, remove, clock, copies } = reader;
  confirm(1);
  await remove(0);
  await store(3).then(run);
  clock.advance(quietMs);
  await store([4, 5]);
  confirm();
  await remove(0);
  expect([await readsOf(reader), copies()]).toEqual([{ bySequence, searched: 0 }, [4, 5]]);
});

it('of an absent member’s posts, only those that fit into its window are kept in memory', async () => {
  const reader = await handedOff(3, { window: 4 });
  await reader.store([4, 5]);
  reader.confirm();
  await reader.remove();
  expect([await readsOf(reader), reader.copies()]).toEqual([{ bySequence: [5], searched: 0 }, [4, 5]]);
});

it('posts beyond the bytes that all members share are read by sequence, and a step frees those bytes', async () => {
  const size = (await startReader()).post('local.sender', 'ops', 'p1').length;
  const reader = await startReader({ most: { bytes: 2.5 * size } });
  await reader.store(1, { to: [ann, bob] }).then(reader.run);
  await reader.store([2, 3]);
  await reader.store(4, { to: [bob] });
  expect(await readsOf(reader)).toEqual({ bySequence: [5], searched: 0 });
  await reader.store([5, 6], { to: [bob] });
  expect([await readsOf(reader), reader.copies(bob)]).toEqual([{ bySequence: [], searched: 0 }, [1, 4, 5, 6]]);
});

it('when memory is short, a member with a full window keeps only the sequences of its posts', async () => {
  const size = (await startReader()).post('local.sender', 'ops', 'p1').length;
  const reader = await handedOff(1, { window: 1, most: { bytes: 1.5 * size } });
  const { store, run, confirm, remove, state, handed } = reader;
  confirm();
  await remove(0);
  await store(2).then(run);
  await store(3);
  expect(state().upcoming.bytes).toBe(size);
  await store(4, { to: [bob] }).then(run);
  confirm();
  await remove(0);
  expect([await readsOf(reader), handed()]).toEqual([{ bySequence: [3], searched: 0 }, [1, 2, 3]]);
});

it('sequences are listed up to 16 windows for a member and a limit for all, and later entries are searched for', async () => {
  const { store, run, state, confirm, remove, handed } = await startReader({ window: 4, most: { entries: 100 } });
  const posts = new Map<Member, number[]>([
    [ann, range(5, 69)],
    [bob, range(5, 41)],
  ]);
  await store([1, 2, 3, 4], { to: [ann, bob] }).then(run);
  for (const [member, seqs] of posts) await store(seqs, { to: [member] });
  expect([state(ann).upcoming.size, state(bob).upcoming.size]).toEqual([64, 36]);
  for (let windows = 0; windows < 17; windows++) {
    for (const member of posts.keys()) confirm(4, member);
    await remove().then(run);
  }
  expect([handed(ann), handed(bob)]).toEqual([range(1, 69), range(1, 41)]);
});

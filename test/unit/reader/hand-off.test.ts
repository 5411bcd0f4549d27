/** The step: who gets a turn in it, how much, and what a failure for one member does to the others. */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { recover } from '../../../src/services/reader/recovery/lane-work.ts';
import { ann, bob, cyd, handedOff, range, startReader, turn } from '../../support/reader.ts';

const all = [ann, bob, cyd];

/** Three members have one copy each. */
async function upToDate(of: Parameters<typeof startReader>[0] = {}) {
  const reader = await startReader(of);
  await reader.store(1, { to: all });
  await reader.run();
  reader.searched();
  return {
    ...reader,
    post: (seq: number) => reader.store(seq, { to: all }),
    counts: () => all.map((member) => reader.copies(member).length),
    phases: () => all.map((member) => reader.state(member).phase),
  };
}

it('one step hands a post to all members that are up to date, with no lane and no search', async () => {
  const { post, step, counts, phases, searched, mark, confirm, removeNow, entries } = await upToDate();
  await post(2);
  await step();
  expect([counts(), phases(), searched()]).toEqual([[2, 2, 2], ['idle', 'idle', 'idle'], 0]);
  expect(await mark(cyd)).toMatchObject({ handedTo: 6, post: 2 });
  confirm(2, bob);
  await removeNow();
  expect([all.map((member) => entries(member).length), phases()[1]]).toEqual([[2, 0, 2], 'idle']);
});

it('a step hands nothing to a member that was just retired, even before the daemon hears of it', async () => {
  const { serving, post, step, counts, lane, entries } = await upToDate();
  await post(2);
  const { rows } = serving.ports;
  const { acl } = rows;
  vi.spyOn(rows, 'acl').mockImplementation(async (of) =>
    of.member.actor === 'ann' ? ({ ...(await acl(of)), acl: { kind: 'retired' } } as never) : acl(of),
  );
  await step();
  expect(counts()).toEqual([1, 2, 2]);
  await lane(ann);
  expect([counts(), entries(ann)]).toEqual([[0, 2, 2], []]);
});

it('a step hands off at most one batch, and the next step the rest', async () => {
  const { post, step, counts } = await upToDate({ batchSize: 2 });
  await post(2);
  await step();
  expect(counts()).toEqual([2, 2, 1]);
  await step();
  expect(counts()).toEqual([2, 2, 2]);
});

it('a member with a backlog gets at most one batch in a step, and then queues behind the others', async () => {
  const { store, step, counts, copies } = await upToDate({ batchSize: 4, maxSerialWrites: 1 });
  await store(range(2, 11));
  await store(12, { to: [bob, cyd] });
  const after = [];
  for (let steps = 0; steps < 3; steps++) after.push(await step().then(counts));
  expect(after).toEqual([
    [5, 1, 1],
    [7, 2, 2],
    [11, 2, 2],
  ]);
  expect(copies()).toEqual(range(1, 11));
});

it('a member whose window is full is left out of steps until it confirms', async () => {
  const { post, run, confirm, remove, counts, copies } = await upToDate({ window: 2 });
  await post(2);
  await run();
  confirm(2, bob);
  await remove();
  await post(3);
  await run();
  expect([counts(), copies(bob)]).toEqual([[2, 1, 2], [3]]);
});

it('a member that is put in doubt during a step gets its lane after it, and nothing twice', async () => {
  const { serving, post, state, finishStep, run, handed } = await upToDate();
  await post(2);
  await serving.handOff.authorize();
  state().doubt();
  expect(serving.members.takeForLanes()).toEqual([]);
  await finishStep();
  expect(state().phase).toBe('queued');
  await run();
  expect(handed()).toEqual([1, 2]);
});

it('a member is in no step while its lane runs, and gets its post in the next', async () => {
  const { post, recover, faults, step, run, counts } = await upToDate();
  const release = faults.hold('rows.acl', 1);
  const recovering = recover(ann);
  await turn();
  await post(2);
  await step();
  expect(counts()).toEqual([1, 2, 2]);
  release();
  await recovering;
  await run();
  expect(counts()).toEqual([2, 2, 2]);
});

type Reader = Awaited<ReturnType<typeof upToDate>>;
const bug = new Error('a bug');

it.each<[what: string, fail: (reader: Reader) => unknown, copies: number]>([
  ['its permissions cannot be read', ({ faults }) => faults.silent('rows.acl', 1), 1],
  ['its copies do not arrive', ({ faults }) => faults.silent('copies.storeAll', 1), 1],
  ['its copies are refused', ({ faults }) => faults.refuse('copies.storeAll', '10077', 1), 1],
  ['the answer to its copies is lost', ({ faults }) => faults.loseAnswer('copies.storeAll', 1), 2],
  ['its mark does not arrive', ({ faults }) => faults.silent('rows.writeMark', 1), 2],
  [
    'reading its permissions throws',
    ({ serving }) => vi.spyOn(serving.ports.rows, 'acl').mockRejectedValueOnce(bug),
    1,
  ],
  [
    'storing its copies throws',
    ({ serving }) => vi.spyOn(serving.ports.copies, 'storeAll').mockRejectedValueOnce(bug),
    1,
  ],
])('only one member leaves the step when %s, and it gets the post once after its lane', async (what, fail, copies) => {
  const reader = await upToDate();
  const { post, step, counts, phases, run, handed, mark, journal } = reader;
  await post(2);
  fail(reader);
  await step();
  expect([counts(), phases()]).toEqual([
    [copies, 2, 2],
    ['queued', 'idle', 'idle'],
  ]);
  expect(await mark(bob)).toMatchObject({ post: 2 });
  expect(journal.told('daemon.fault')).toHaveLength(what.endsWith('throws') ? 1 : 0);
  await run();
  expect(handed()).toEqual([1, 2]);
});

it('from the second refusal in a row a lane pauses first, for longer each time, until a hand-off succeeds', async () => {
  const { serving, store, state, step, lane, faults, journal, handed } = await handedOff(1);
  /** A step is refused. Returns the failures by which the lane then backs off. */
  const refused = async () => {
    faults.refuse('copies.storeAll', '10077', 1);
    await step();
    const fact = await recover(serving.reader, state());
    await lane();
    return 'failures' in fact ? fact.failures : 0;
  };
  await store(2);
  expect([await refused(), await refused(), await refused(), await refused()]).toEqual([0, 1, 2, 3]);
  expect(journal.told('lane.refused-store').at(-1)).toEqual({ member: memberKey(ann), code: '10077', failures: 4 });
  await step();
  await store(3);
  expect([handed(), await refused()]).toEqual([[1, 2], 0]);
});

it('an entry is removed even if its confirmation arrives before the broker acknowledges the copy', async () => {
  const { store, step, faults, confirm, removeNow, entries, state } = await handedOff(1);
  await store(2);
  const release = faults.hold('copies.storeAll', 1);
  const stepping = step();
  await turn();
  confirm();
  release();
  await stepping;
  await removeNow();
  expect([entries(), state().phase]).toEqual([[], 'idle']);
});

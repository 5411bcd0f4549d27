/** The first post to many members after a start: their lanes share their reads, and miss nothing that is pending. */
import { expect, it, vi } from 'vitest';
import type { Member } from '../../../src/domain/names.ts';
import { memberNamed } from '../../support/period.ts';
import { range, startReader, turn } from '../../support/reader.ts';

const FLEET = range(1, 40).map((nth) => memberNamed(`m${nth}`));
const [first, odd] = FLEET as [Member, Member];
type Reader = Awaited<ReturnType<typeof startReader>>;

/** An earlier daemon has done its work. The next one has stored post 2 for all, and has run no lane yet. */
async function restarted(work: (earlier: Reader) => unknown = () => {}) {
  const earlier = await startReader();
  for (const member of FLEET) earlier.grant(member);
  await turn();
  await work(earlier);
  const reader = await earlier.start();
  await reader.store(2, { to: FLEET });
  return reader;
}

it('two counts serve the lanes of all members that had nothing pending', async () => {
  const { serving, run, handed, searched } = await restarted();
  const counts = [vi.spyOn(serving.ports.entries, 'counts'), vi.spyOn(serving.ports.copies, 'counts')];
  searched();
  await run();
  expect(FLEET.map((member) => handed(member))).toEqual(FLEET.map(() => [2]));
  expect([counts.flatMap(({ mock }) => mock.calls).length, searched()]).toEqual([2, 0]);
});

it.each<[string, (earlier: Reader) => unknown]>([
  ['was not handed off', () => {}],
  ['is not confirmed', ({ run }) => run()],
  ['was confirmed and not removed', ({ run, confirm }) => run().then(() => confirm(1, odd))],
])('a member whose earlier post %s gets each post once', async (_, work) => {
  const { run, handed, confirm, remove, entries } = await restarted(async (earlier) => {
    await earlier.store(1, { to: [odd] });
    await work(earlier);
  });
  await run();
  confirm(2, odd);
  await remove();
  expect([handed(odd), entries(odd)]).toEqual([[1, 2], []]);
});

it('a member that comes into doubt after the shared read loses no entry', async () => {
  const { lane, state, store, run, handed } = await restarted();
  await lane(first);
  state(odd).doubt();
  await store(3, { to: [odd] }).then(run);
  expect(handed(odd)).toEqual([2, 3]);
});

it('a member whose grant goes after the shared read gets no copy, and keeps its entry', async () => {
  const { lane, deleteAcl, run, handed, entries } = await restarted();
  await lane(first);
  deleteAcl(odd);
  await run();
  expect([handed(odd), entries(odd)]).toEqual([[], [2]]);
});

it('each lane reads for itself if the shared read is not answered', async () => {
  const { faults, run, handed } = await restarted();
  faults.silent('copies.counts', 1);
  await run();
  expect(FLEET.map((member) => handed(member))).toEqual(FLEET.map(() => [2]));
});

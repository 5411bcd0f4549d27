/** One read of both stores for all members whose lanes recover at a start. Work is counted in messages read. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { createActor } from 'xstate';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { bindScan } from '../../../src/services/reader/bind-reader.ts';
import { memberNamed } from '../../support/period.ts';
import { ann, bob, range, startReader, turn } from '../../support/reader.ts';
import { until } from '../../support/until.ts';

const all = ['ann', 'bob', 'cyd', 'dan', 'eve', 'fay'].map(memberNamed);

/** Each of six members was handed four posts that lie between each other, and confirmed nothing. Another daemon starts. */
async function backlog({ room = 1_000, ...of }: { scanFrom?: number; room?: number; window?: number } = {}) {
  const before = await startReader({ scanFrom: 3, window: 8, ...of });
  for (const member of all) before.grant(member);
  await turn();
  for (const post of range(1, 4)) await before.store(post, { to: all }).then(before.run);
  before.serving.close();
  const reader = await before.start();
  const { serving, state, tally } = reader;
  const actor = createActor(bindScan({ ...reader, numbers, period: () => serving }), { input: { room } }).start();
  onTestFinished(() => void actor.stop());
  reader.searched();
  const survey = async () => {
    const made = await serving.survey.make({ all: true });
    if (made.type === 'survey.made' && made.counted.length > 0)
      actor.send({ type: 'members.counted', members: made.counted });
    await turn();
  };
  /** The members that ask for a lane. */
  const queued = () => all.filter((member) => state(member).phase === 'queued');
  const areQueued = (who = all) => until(() => who.every((member) => queued().includes(member)), queued);
  /** How many lanes have recovered from the scan. */
  const fromScan = () => tally.get('lanes.placed', 'counted');
  return {
    ...reader,
    before,
    actor,
    survey,
    queued,
    areQueued,
    fromScan,
    scanned: () => survey().then(() => areQueued()),
  };
}

it('the scan reads each entry and copy once, and every member recovers from it', async () => {
  const { scanned, run, searched, fromScan, handed } = await backlog();
  await scanned().then(run);
  expect([searched(), fromScan()]).toEqual([all.length * (4 + 4), all.length]);
  expect(all.map((member) => handed(member))).toEqual(all.map(() => range(1, 4)));
});

it('there is no scan for a few members: each lane reads for itself', async () => {
  const { survey, queued, run, fromScan } = await backlog({ scanFrom: 7 });
  await survey();
  expect(queued()).toEqual(all);
  await run();
  expect(fromScan()).toBe(0);
});

it('a member that gets a post during the scan does not wait for it, and does not use it later', async () => {
  const { survey, faults, store, run, areQueued, queued, recover, fromScan, handed } = await backlog();
  const release = faults.hold('entries.pageOfAll', 1);
  await survey();
  await store(5).then(run);
  expect(handed()).toEqual(range(1, 5));
  release();
  await areQueued(all.slice(1));
  expect(queued()).not.toContain(ann);
  await recover();
  expect(fromScan()).toBe(0);
  await run();
  expect(handed()).toEqual(range(1, 5));
});

it.each(['during', 'right after'])('the entry of a copy that is confirmed %s the scan is removed', async (when) => {
  const { survey, areQueued, faults, confirm, run, remove, entries, fromScan } = await backlog();
  const release = faults.hold('copies.pageOfAll', 1);
  await survey();
  if (when === 'during') confirm(1);
  release();
  await areQueued();
  if (when !== 'during') confirm(1);
  await run();
  await remove();
  expect([entries(), fromScan()]).toEqual([[2, 3, 4], all.length]);
});

it('posts and changes of permissions that come after the scan are taken into account', async () => {
  const { scanned, store, grant, run, copies, entries, fromScan } = await backlog();
  await scanned();
  await store(5);
  grant(bob, ['dev']);
  await turn().then(run);
  expect([copies(), copies(bob), entries(bob), fromScan()]).toEqual([range(1, 5), [], [], all.length]);
});

it.each([
  ['writing to DLV', 'copies.barrier'],
  ['reading copies', 'copies.pageOfAll'],
  ['reading a mark', 'rows.mark'],
  ['reading entries', 'entries.pageOfAll'],
])('each lane reads for itself if the scan times out %s', async (_, verb) => {
  const { scanned, faults, run, remove, fromScan, handed, entries } = await backlog();
  faults.silent(verb, 1);
  await scanned().then(run);
  await remove();
  expect([fromScan(), handed(), entries()]).toEqual([0, range(1, 4), range(1, 4)]);
});

it('a new entry does not look confirmed when it reuses an INBOX sequence that the scan has read', async () => {
  const { scanned, broker, clock, store, run, remove, fromScan, entries, handed } = await backlog();
  await scanned();
  broker.inbox.rewind(18);
  clock.advance(1_000);
  await store(9).then(run);
  await remove();
  expect([fromScan(), entries(), handed()]).toEqual([0, [1, 2, 3, 9], [1, 2, 3, 4, 9]]);
});

it('the scan pauses at its memory limit, and reads for the other members once the first have recovered', async () => {
  const { survey, areQueued, queued, run, fromScan } = await backlog({ room: 3 * 4 });
  await survey();
  await areQueued(all.slice(0, 3));
  expect(queued()).toHaveLength(3);
  await run();
  await until(() => run().then(() => fromScan() === all.length), fromScan);
});

it('the scan is discarded when the reader stops', async () => {
  const { scanned, actor, run, fromScan, handed } = await backlog();
  await scanned();
  actor.stop();
  await run();
  expect([fromScan(), handed()]).toEqual([0, range(1, 4)]);
});

it('an entry that the previous daemon stores during the scan is handed off', async () => {
  const { before, survey, areQueued, faults, store, run, handed } = await backlog();
  const release = faults.hold('entries.pageOfAll', 1);
  await survey();
  await before.store(5, { to: all });
  await store(6, { to: all });
  release();
  await turn();
  await areQueued().then(run);
  expect(handed()).toEqual(range(1, 6));
});

it('the scan lists each member’s waiting entries, so its lane need not search INBOX', async () => {
  const { serving, before, scanned, searched, run, confirm, remove, copies } = await backlog();
  await before.store(range(5, 14), { to: all });
  const at = vi.spyOn(serving.ports.entries, 'at');
  await scanned().then(searched).then(run);
  expect([at.mock.calls.map(([{ seqs }]) => seqs.length), searched()]).toEqual([all.map(() => 4), 0]);
  expect(copies()).toEqual(range(1, 8));
  confirm();
  await remove().then(run);
  expect(copies()).toEqual(range(9, 14));
});

it('the scan reads only about 1000 entries of one member’s deep backlog', async () => {
  const { before, scanned, searched, run, copies } = await backlog();
  await before.store(range(5, 3_004));
  await scanned();
  // The copies, the entries up to the last that has one, and then the pages until a thousand were read in vain.
  expect(searched()).toBeLessThanOrEqual(24 + 24 + 1_000 + 2 * 500);
  await run();
  expect(copies()).toEqual(range(1, 8));
});

it('the scan stops reading entries once every member’s window is full', async () => {
  const { before, scanned, searched } = await backlog({ window: 400, room: 100_000 });
  await before.store(range(5, 2_004), { to: all });
  await scanned();
  expect(searched()).toBeLessThanOrEqual(24 + 24 + all.length * 396 + 1_000 + 2 * 500);
});

it('after a scan, an entry without a copy or a mark is handed off, though later entries have copies', async () => {
  const { serving, before, broker, scanned, run, copies } = await backlog();
  await before.store([5, 6], { to: all });
  broker.dlv.remove(broker.dlv.all().filter(({ subject }) => subject.includes(ann.uid))[1]?.seq ?? 0);
  await serving.ports.rows.removeMark({ member: ann });
  await scanned().then(run);
  expect(copies()).toEqual([1, 3, 4, 2, 5, 6]);
});

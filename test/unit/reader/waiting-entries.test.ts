/** A confirmed entry that waits for its purge is pending for nobody: not for the quota, a link, a backup or the metrics. */
import { expect, it, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { settledOfAll } from '../../../src/services/pending/confirmed.ts';
import { recover } from '../../../src/services/reader/recovery/lane-work.ts';
import { Flush } from '../../../src/services/reader/removal/flush.ts';
import { makeLastPurges, planLastPurges } from '../../../src/services/reader/removal/last-purges.ts';
import { BATCH, deep } from '../../support/deep-backlog.ts';
import { SPACE } from '../../support/period.ts';
import { ann, bob, cyd, range, turn } from '../../support/reader.ts';

/** Returns what posts to ann, and says how many entries that round has. */
async function writerOf({ serving: { fanout }, writeRow, broker, post }) {
  writeRow('ops');
  await turn();
  await fanout.open();
  fanout.subscribe({ waiting: () => {}, lost: () => {} });
  let last = 0;
  return async (count: number) => {
    for (const _ of range(1, count)) {
      const data = post('local.sender', 'ops', `x${++last}`);
      broker.chat.publish({ subject: chatSubject(SPACE, 'local.sender', 'ops'), data });
    }
    while (fanout.position < last) await turn();
    const { entries } = await fanout.route();
    await fanout.storeRound().then(() => fanout.settle());
    return entries;
  };
}

it.each(['knows the member', 'is new', 'recovers the member again'])(
  'the quota counts exactly the pending entries if the daemon %s',
  async (how) => {
    const first = await deep({ quota: 50 });
    await first.read(12);
    const reader = how === 'is new' ? await first.start() : first;
    if (how === 'recovers the member again') {
      vi.spyOn(reader.serving.ports.copies, 'barrier').mockReturnValue(new Promise(() => {}));
      void reader.recover();
    }
    const post = await writerOf(reader);
    expect(await post(3)).toBe(2);
    reader.confirm(1);
    expect(await post(3)).toBe(1);
  },
);

it('a member whose count does not come takes its posts, and the writer waits for it only once', async () => {
  const reader = await (await deep({ quota: 50 })).start();
  const { rows } = reader.serving.ports;
  const [{ mark }, late] = [rows, Promise.withResolvers()];
  const marks = vi.spyOn(rows, 'mark').mockImplementation((of) => late.promise.then(() => mark(of)));
  const post = await writerOf(reader);
  expect([await post(1), await post(1), marks.mock.calls.length]).toEqual([1, 1, 1]);
  late.resolve();
  await turn()
    .then(() => post(1))
    .then(turn);
  expect(await post(1)).toBe(0);
});

it('the entries of a member that confirms slowly do not wait', async () => {
  const { read, goOn, entries } = await deep({ window: 16, numbers: { removalBatch: 8 } });
  for (const _ of range(1, 12)) await read(1).then(() => goOn(numbers.removalDelayMs));
  expect(entries()).toEqual(range(13, 60));
});

it('the entries of a member that a slow disk holds at two posts a second still wait', async () => {
  const { read, goOn, writes } = await deep({ window: 16, numbers: { removalBatch: 16 } });
  for (const _ of range(1, 18)) await read(1).then(() => goOn(500));
  expect(writes()).toBe(0);
});

it('waiting entries are removed once their member slows down', async () => {
  const { read, goOn, entries } = await deep({ window: 8, numbers: { removalBatch: 8 } });
  await read(8);
  expect(entries()).toEqual(range(1, 60));
  for (const _ of range(1, 5)) await read(1).then(() => goOn(numbers.removalDelayMs));
  expect(entries()).toEqual(range(14, 60));
});

it('the entry of a hosted message never waits, and later ones do again', async () => {
  const { store, run, read, entries } = await deep({ posts: 5 });
  await store(6, { channel: 'hosted.general' });
  await store(range(7, 20)).then(run);
  await read(10);
  expect(entries()).toEqual(range(7, 20));
});

it('refused entries between the confirmed ones wait with them', async () => {
  const { store, run, read, writes, entries } = await deep({ posts: 4 });
  for (const post of range(5, 30)) await store(post, post % 3 === 0 ? { channel: 'left', generation: 1 } : {});
  await run().then(() => read(12));
  expect([writes(), entries()]).toEqual([0, range(1, 30)]);
});

it('entries wait again after the removal of those that a recovery has found', async () => {
  const { recover, read, goOn, entries } = await deep();
  await read(6);
  await recover().then(() => goOn());
  await read(8);
  expect(entries()).toEqual(range(7, 60));
});

/** A deep store after its daemon's first survey. */
async function surveyed(of = {}) {
  const reader = await deep(of);
  await reader.serving.survey.make({ all: true }).then(reader.run);
  return reader;
}

it("a flush does not end before a new daemon's first survey", async () => {
  const { read, start } = await deep();
  const { serving, run, removeNow, entries } = await read(12).then(start);
  const flush = new Flush(serving);
  expect(flush.advance({}).more).toBe(true);
  await serving.survey.make({ all: true }).then(run).then(removeNow);
  expect([flush.advance({ begun: true }).more, entries()]).toEqual([false, range(13, 60)]);
});

it('a flush does not wait for the grant of a member, whose confirmed entries are removed without it', async () => {
  const { serving, state, read, store, deleteAcl, entries } = await surveyed();
  await read(12);
  deleteAcl();
  await turn();
  const flush = new Flush(serving);
  expect(flush.advance({}).more).toBe(true);
  expect(await recover(serving.reader, state())).toMatchObject({ type: 'row.missing' });
  await store(61);
  expect([flush.advance({ begun: true }), entries()]).toEqual([{ more: false, failed: 0 }, range(13, 61)]);
  const retry = recover(serving.reader, state());
  expect(flush.advance({ begun: true }).more).toBe(false);
  await retry;
});

it('a survey that the reader has given up ends no flush, because no scan follows it', async () => {
  const { serving } = await (await deep({ scanFrom: 1 })).start();
  await serving.survey.make({ all: true }, AbortSignal.abort());
  expect(new Flush(serving).advance({}).more).toBe(true);
});

it('a flush removes what is confirmed when it begins, and ends although the members read on', async () => {
  const { serving, read, goOn, entries } = await surveyed({ to: [ann, cyd] });
  await read(13).then(() => read(1, cyd));
  const flush = new Flush(serving);
  expect(flush.advance({})).toEqual({ more: true, failed: 0 });
  await goOn().then(() => read(4));
  expect(flush.advance({ begun: true })).toEqual({ more: false, failed: 0 });
  expect([entries(), entries(cyd)]).toEqual([range(14, 60), range(2, 60)]);
});

it('a flush waits for a member that is being recovered, and counts one whose removal is refused', async () => {
  const { serving, state, faults, read, run, goOn } = await surveyed();
  await read(12);
  state().doubt();
  const flush = new Flush(serving);
  expect(flush.advance({})).toEqual({ more: true, failed: 0 });
  await run();
  expect(flush.advance({ begun: true })).toEqual({ more: true, failed: 0 });
  faults.refuse('entries.purge', '10110', 1);
  await goOn();
  expect(flush.advance({ begun: true })).toEqual({ more: false, failed: 1 });
});

it('the purges of a stop take the confirmed entries, and none from the first pending one on', async () => {
  const { serving, broker, read, entries } = await deep({ to: [ann, cyd] });
  await read(13).then(() => read(4, cyd));
  broker.deliveries.take(cyd, 1);
  await read(1, cyd);
  await makeLastPurges(serving.reader, planLastPurges(serving.members));
  expect([entries(), entries(cyd), entries(bob).length]).toEqual([range(14, 60), range(5, 60), 4_100]);
});

it('the metrics are told how many entries are confirmed, and where the pending ones begin', async () => {
  const { serving, read } = await deep();
  await read(6);
  expect(settledOfAll(serving.reader)).toEqual({ count: 6, upTo: 0 });
  await read(4, bob);
  expect(settledOfAll(serving.reader)).toEqual({ count: 10, upTo: 4 });
});

it('a purge that removes more than was expected is logged', async () => {
  const { serving, read } = await deep();
  const { entries, journal } = serving.reader;
  const told = vi.spyOn(journal, 'tell');
  await read(BATCH);
  vi.mocked(entries.purge).mockResolvedValueOnce({ kind: 'removed', count: BATCH + 1 });
  await read(BATCH);
  expect(told.mock.calls).toMatchObject([['entries.over-purged', { count: BATCH + 1, expected: BATCH }]]);
});

/** On a single server, a few entries and copies of one member are stored one after the other, and more as an atomic batch. */
import { expect, it, vi } from 'vitest';
import { ann, bob, range, startReader } from '../../support/reader.ts';

async function spied(of = {}) {
  const reader = await startReader(of);
  const { entries, copies } = reader.serving.ports;
  const [toInbox, toDlv] = [vi.spyOn(entries, 'storeAll').mock.calls, vi.spyOn(copies, 'storeAll').mock.calls];
  const writes = () => ({
    entries: toInbox.map(([each]) => each.entries.length),
    copies: toDlv.map(([each]) => each.copies.length),
  });
  return { ...reader, writes };
}

it.each([
  ['four posts go singly', 4, {}, [1, 1, 1, 1]],
  ['five posts go in one batch', 5, {}, [5]],
  ['on a cluster, two posts go in one batch', 2, { maxSerialWrites: 1 }, [2]],
])('%s, and keep their order', async (_, count, of, sizes) => {
  const { store, run, writes, handed } = await spied(of);
  await store(range(1, count)).then(run);
  expect([writes(), handed()]).toEqual([{ entries: sizes, copies: sizes }, range(1, count)]);
});

it('the entries of different members are still written together', async () => {
  const { store, writes } = await spied();
  await store(1, { to: [ann, bob] });
  expect(writes().entries).toEqual([2]);
});

it('entries without an id go in one batch, because a repeat could not tell which are stored', async () => {
  const { serving, entry, writes } = await spied();
  const entries = [1, 2].map((seq) => ({ ...entry(ann, { channel: 'ops', seq, id: `p${seq}` }), id: undefined }));
  await serving.entryWriter.store(entries);
  expect(writes().entries).toEqual([2]);
});

it.each([
  ['does not arrive', (faults) => faults.silent('entries.storeAll', 1), [1]],
  ['is stored, but not answered', (faults) => faults.loseAnswer('entries.storeAll'), [1, 2]],
])('no entry overtakes one that %s, and the repeat stores each once', async (_, fail, stored) => {
  const { store, run, faults, entries, handed } = await spied();
  const answerFirst = faults.hold('entries.storeAll', 1);
  fail(faults);
  const storing = store([1, 2, 3]);
  await vi.waitFor(() => expect(entries()).toEqual([1]));
  answerFirst();
  expect([(await storing).kind, entries()]).toEqual(['silent', stored]);
  await store([1, 2, 3]).then(run);
  expect([entries(), handed()]).toEqual([range(1, 3), range(1, 3)]);
});

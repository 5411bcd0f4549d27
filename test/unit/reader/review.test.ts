/** What a lane takes back after a leave, a changed grant or a retirement, and how it counts that. */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { railSubject } from '../../../src/domain/wire/subjects.ts';
import { removeEverything } from '../../../src/services/reader/recovery/lane-work.ts';
import { serveRails } from '../../../src/services/requests/requests.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { SPACE } from '../../support/period.ts';
import { ann, handedOff, turn } from '../../support/reader.ts';

const key = memberKey(ann);

/** Asks as the manager does. Returns the answers, as soon as there is one. */
async function reauthorize({ serving, broker }: Awaited<ReturnType<typeof handedOff>>) {
  serveRails(serving.requests, { bound() {}, lost() {} });
  await turn();
  const subject = railSubject(SPACE, 'delivery-admin', 'local.manager');
  const answers: unknown[] = [];
  broker.requests.send({
    ...{ rail: 'delivery-admin', subject, reply: `${subject}.reply.1` },
    data: encodeRow({ op: 'reauthorize', args: { principal: 'local.ann', lifecycleUid: ann.uid } }),
    answer: (data) => answers.push(JSON.parse(new TextDecoder().decode(data)).data),
  });
  await turn();
  return answers;
}

it('a request to recheck a member’s permissions waits until they are stored, and withdraws forbidden copies', async () => {
  const reader = await handedOff(1);
  const { deleteAcl, grant, run, entries, copies } = reader;
  deleteAcl();
  const answers = await reauthorize(reader);
  await run().then(turn);
  expect([answers, copies()]).toEqual([[], [1]]);
  grant(ann, ['dev']);
  await turn().then(run).then(turn);
  expect([answers, copies(), entries()]).toEqual([[{ withdrawn: 1, removed: 1 }], [], []]);
});

it('a review after a changed grant reports how many entries it removed, though an answer of the broker was lost', async () => {
  const reader = await handedOff(2);
  reader.grant(ann, ['dev']);
  const answers = await reauthorize(reader);
  reader.faults.loseAnswer('copies.purge', 1);
  expect([await reader.lane(), await reader.lane()]).toEqual(['failed', 'ended']);
  await turn();
  expect([answers, reader.entries()]).toMatchObject([[{ removed: 2 }], []]);
});

it('copies that the broker reports as terminated because a review purges them do not count as settled', async () => {
  const { serving, broker, grant, run, journal, entries, copies } = await handedOff(2);
  broker.deliveries.take(ann, 2);
  const heard: string[] = [];
  broker.deliveries.listen(({ seq, how }) => {
    heard.push(how);
    serving.members.settled({ key, copySeq: seq, how });
  });
  grant(ann, []);
  await turn().then(run);
  expect([heard, journal.told('copies.terminated')]).toEqual([['terminated', 'terminated'], []]);
  expect([entries(), copies()]).toEqual([[], []]);
});

it('a mention that a leave dropped is not handed off, though it was in memory already', async () => {
  const { store, confirm, remove, state, leave, run, handed, entries } = await handedOff(1);
  confirm();
  await remove();
  await store(2);
  expect(state().phase).toBe('due');
  const left = leave();
  await run();
  expect([await left, handed(), entries()]).toMatchObject([{ dropped: 1 }, [1], []]);
});

it.each([
  ['a request to count entries times out', 'entries.counts', 'silent'],
  ['a request to purge entries times out', 'entries.purge', 'silent'],
  ['the answer to a successful purge of copies is lost', 'copies.purge', 'loseAnswer'],
  ['the answer to a successful purge of entries is lost', 'entries.purge', 'loseAnswer'],
] as const)('a leave reports how many entries it dropped, even if %s', async (_, port, fault) => {
  const { leave, faults, lane } = await handedOff(4);
  const left = leave();
  faults[fault](port, 1);
  expect([await lane(), await lane(), await left]).toMatchObject(['failed', 'ended', { dropped: 4 }]);
});

it('entries that a leave removes are subtracted from the pending count only once', async () => {
  const { serving, store, run, leave, remove, entries } = await handedOff(2);
  await store([3, 4], { channel: 'dev' });
  await run();
  void leave('ops');
  await run();
  await remove();
  expect([entries(), serving.reader.owed.of(key)]).toEqual([[3, 4], 2]);
});

it('a leave removes confirmed entries of its channel too, but counts only the pending ones as dropped', async () => {
  const { serving, store, confirm, leave, run, entries } = await handedOff(4);
  await store(9);
  confirm(2);
  const purge = vi.spyOn(serving.ports.entries, 'purge');
  const left = leave();
  await run();
  expect(await left).toMatchObject({ dropped: 3 });
  expect([entries(), purge.mock.calls[0]]).toEqual([[], [{ member: ann, upTo: 2, seqs: [1, 2] }]]);
});

it('a review waits for a step in flight, and takes back what that step has stored', async () => {
  const { serving, store, leave, finishStep, run, handed, copies } = await handedOff(1);
  await store(2);
  await serving.handOff.authorize();
  const left = leave();
  expect(serving.members.takeForLanes()).toEqual([]);
  await finishStep();
  await run();
  expect([await left, handed(), copies()]).toMatchObject([{ dropped: 2 }, [1, 2], []]);
});

it('a review waits for a removal in flight, and no step begins for its member meanwhile', async () => {
  const { serving, store, confirm, faults, remove, leave, step, run, handed } = await handedOff(2);
  confirm(1);
  const release = faults.hold('entries.remove', 1);
  const removing = remove();
  await store(3);
  const left = leave();
  await step();
  expect(serving.members.takeForLanes()).toEqual([]);
  release();
  await removing;
  await run();
  expect([await left, handed(), serving.reader.owed.of(key)]).toMatchObject([{ dropped: 2 }, [1, 2], 0]);
});

it('the cleanup of a retired member is not complete while the broker does not answer the removal of its mark', async () => {
  const { serving, state, faults } = await handedOff(1);
  faults.silent('rows.removeMark', 1);
  expect(await removeEverything(serving.reader, state())).toEqual({ type: 'broker.silent' });
});

it.each([true, false])(
  'a narrower grant purges the barred entries, and counts each once (asked for: %s)',
  async (isAsked) => {
    const reader = await handedOff(1, { window: 4 });
    const { serving, store, grant, run, entries, copies } = reader;
    await store([2, 3, 4, 5, 6], { channel: 'dev' });
    await run();
    const remove = vi.spyOn(serving.ports.entries, 'remove');
    grant(ann, ['ops']);
    const answers = isAsked ? await reauthorize(reader) : [];
    await turn().then(run).then(turn);
    expect([entries(), copies(), serving.reader.owed.of(key), remove.mock.calls]).toEqual([[1], [1], 1, []]);
    expect(answers).toEqual(isAsked ? [{ withdrawn: 3, removed: 5 }] : []);
  },
);

it('a review shows its removals as progress until it ends', async () => {
  const { serving, leave, run } = await handedOff(1);
  const progress = () => serving.reader.reviews.progressOf('local.ann');
  const { remove } = serving.ports.copies;
  const seen = [];
  vi.spyOn(serving.ports.copies, 'remove').mockImplementation((of) => {
    of.onRemoved();
    seen.push(progress());
    return remove(of);
  });
  void leave();
  await run();
  expect([...seen, progress()]).toEqual([1, 0]);
});

it('a review shows the purge of each barred channel as progress', async () => {
  const { serving, store, grant, run } = await handedOff(1);
  await store([2], { channel: 'dev' });
  await run();
  const { purge } = serving.ports.entries;
  const seen = [];
  vi.spyOn(serving.ports.entries, 'purge').mockImplementation((of) => {
    seen.push(serving.reader.reviews.progressOf('local.ann'));
    return purge(of);
  });
  grant(ann, ['other']);
  await turn().then(run);
  expect(seen).toEqual([2, 3]);
});

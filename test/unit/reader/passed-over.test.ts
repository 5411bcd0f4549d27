import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { Access } from '../../../src/services/reader/access/access.ts';
import { receiveAfterRestart, receiveAll } from '../../support/pending.ts';
import { ann, handedOff, turn } from '../../support/reader.ts';

const key = memberKey(ann);

/** Ann has taken two copies. Her consumer has passed over so many of them; she confirmed the others, unheard. */
async function passedOver(count: number, { taken = 2 } = {}) {
  const reader = await handedOff(2);
  const { serving, broker } = reader;
  for (const [i, { seq }] of broker.deliveries.take(ann, taken).entries()) {
    if (i < count) broker.deliveries.passOver(ann, seq);
    else broker.deliveries.confirm(ann, seq);
  }
  /** Returns whether a repair is asked for. */
  const survey = async () => {
    await serving.survey.make({ all: false });
    return serving.reader.reviews.of(key).length > 0;
  };
  const surveys = async () => [await survey(), await survey()];
  return { ...reader, survey, surveys, seqs: () => broker.dlv.all().map(({ seq }) => seq) };
}

it('copies that the member’s consumer skipped are replaced, so the member still receives the posts', async () => {
  const { surveys, run, seqs, journal, tally, confirm, remove, entries } = await passedOver(2);
  expect(await surveys()).toEqual([false, true]);
  await run();
  expect(seqs()).toEqual([3, 4]);
  expect(journal.told('copies.passed-over')).toEqual([{ member: key, count: 2, again: 2 }]);
  expect(tally.get('copies.passed-over')).toBe(2);
  confirm();
  await remove();
  expect([entries(), seqs(), await surveys()]).toEqual([[], [], [false, false]]);
});

it('a skipped copy is replaced even while the grant cannot be read, because the broker may remove it', async () => {
  const { broker, surveys, state, run, remove, seqs, entries, deleteAcl, grant } = await passedOver(2);
  deleteAcl();
  await surveys().then(run);
  for (const seq of [1, 2]) broker.dlv.remove(seq);
  grant(ann);
  state().doubt();
  await run();
  await remove();
  expect([entries().length, seqs()]).toEqual([2, [3, 4]]);
});

it('a skipped copy is not replaced if the grant is narrowed during the repair', async () => {
  const { serving, surveys, run, journal, grant } = await passedOver(2);
  await surveys();
  const { page } = serving.ports.entries;
  vi.spyOn(serving.ports.entries, 'page').mockImplementationOnce((of) => {
    grant(ann, ['other']);
    return page(of);
  });
  await run();
  expect(journal.told('copies.passed-over')).toEqual([]);
});

it('while the grant cannot be read, a copy releases its own post again, but no other with its entry’s sequence', async () => {
  const { serving, deleteAcl } = await passedOver(1);
  const { rows, entries, copies } = serving.ports;
  const [own] = (await entries.page({ member: ann, after: 0, limit: 1 })).entries;
  const held = (await copies.held({ member: ann })).copies;
  deleteAcl();
  const access = await Access.read(rows, ann, [own.entry]);
  const others = [{ seq: 99 }, { channel: 'other' }].map((change) => ({ ...own, entry: { ...own.entry, ...change } }));
  expect([own, ...others].map((each) => access.releaseAgain(each, held))).toEqual([own, undefined, undefined]);
});

it('the survey starts no repair for a skipped copy that is gone by the next survey', async () => {
  const { broker, seqs, survey, surveys } = await passedOver(1);
  expect(await survey()).toBe(false);
  broker.dlv.remove(seqs()[0] ?? 0);
  expect([await surveys(), seqs()]).toEqual([[false, false], []]);
});

it('a copy that was confirmed after the first survey, and is not removed yet, is not handed off again', async () => {
  const { broker, survey, run, seqs, journal } = await passedOver(1, { taken: 1 });
  // Each survey falls between the broker's move of the floor and its removal of the copy.
  await survey();
  broker.deliveries.confirm(ann, 1);
  broker.deliveries.take(ann, 1);
  broker.deliveries.passOver(ann, 2);
  await survey();
  await run();
  expect([seqs(), journal.told('copies.passed-over')]).toEqual([[2], []]);

  // One that stays is a real loss.
  await survey();
  await survey();
  await run();
  expect(seqs()).toEqual([3]);
});

it('a copy whose confirmation is heard during the repair is not handed off again, however long it has stayed', async () => {
  const { serving, surveys, state, run, seqs, journal, remove, entries } = await passedOver(1);
  await surveys();
  const { page } = serving.ports.entries;
  vi.spyOn(serving.ports.entries, 'page').mockImplementation((of) => {
    if (of.limit === 1) state().copySettled(1, 'confirmed');
    return page(of);
  });
  await run();
  await remove();
  expect([seqs(), entries(), journal.told('copies.passed-over')]).toEqual([[], [], []]);
});

it('the survey starts no repair for a member that merely has not pulled or confirmed its copies yet', async () => {
  const { broker, surveys } = await passedOver(0, { taken: 0 });
  expect([...(await surveys()), ...(await surveys())]).not.toContain(true);
  broker.deliveries.take(ann, 1);
  expect([...(await surveys()), ...(await surveys())]).not.toContain(true);
});

it('when a timeout leaves a member with two copies of one entry, the lane’s next attempt removes the older', async () => {
  const { surveys, faults, lane, seqs, confirm, remove, entries } = await passedOver(1);
  await surveys();
  faults.silent('copies.remove', 1);
  expect([await lane(), seqs()]).toEqual(['failed', [1, 3]]);
  expect([await lane(), seqs(), entries()]).toEqual(['ended', [3], [1]]);
  confirm();
  await remove();
  expect([seqs(), entries()]).toEqual([[], []]);
});

it('a review deletes a skipped copy whose entry is gone, and stores no replacement', async () => {
  const { broker, surveys, run, seqs } = await passedOver(1);
  broker.inbox.purge({ filter: '>', upTo: 99 });
  await surveys().then(run);
  expect(seqs()).toEqual([]);
});

it('nothing is repaired if the member has no consumer or the broker does not answer', async () => {
  const { serving, broker, surveys, faults, state, run, seqs } = await passedOver(2);
  faults.silent('copies.consumerInfo', 2);
  expect(await surveys()).toEqual([false, false]);
  broker.deliveries.remove(ann);
  expect(await surveys()).toEqual([false, false]);
  const reviewed = serving.reader.reviews.ask(key, { kind: 'repair', upTo: 2 });
  state().reviewAsked();
  await run();
  expect([await reviewed, seqs()]).toEqual([{ withdrawn: 0, removed: 0 }, [1, 2]]);
});

it.each([
  ['its entry cannot be read', ({ faults }) => faults.silent('entries.page', 1)],
  ['the new copy is refused', ({ faults }) => faults.refuse('copies.storeAll', '10077', 1)],
])('the post of a skipped copy arrives, though at the first attempt %s', async (_, fail) => {
  const reader = await passedOver(2);
  await reader.surveys();
  fail(reader);
  await reader.lane();
  if (reader.state().phase === 'lane') await reader.lane();
  expect(await receiveAfterRestart(reader)).toEqual([1, 2]);
});

it('the post of a skipped copy arrives, though the grant is narrower for a moment during the repair', async () => {
  const reader = await passedOver(2);
  const { surveys, faults, lane, run, grant } = reader;
  await surveys();
  const release = faults.hold('entries.page', 1);
  const repairing = lane();
  await turn();
  grant(ann, ['other']);
  release();
  await repairing;
  grant(ann);
  await turn().then(run);
  await surveys();
  expect(await receiveAll(reader)).toEqual([1, 2]);
});

it('a later review does not take a replaced copy for confirmed', async () => {
  const { surveys, run, leave, remove, entries } = await passedOver(2);
  await surveys().then(run);
  void leave('dev');
  await run();
  await remove();
  expect(entries()).toEqual([1, 2]);
});

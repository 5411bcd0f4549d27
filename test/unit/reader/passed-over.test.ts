import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { bench, memberNamed } from '../../support/period.ts';

const ann = memberNamed('ann');
const key = memberKey(ann);

/** Two copies handed off and taken; the durable passed over as many of them as told. */
async function passedOver(count: number) {
  const world = bench();
  world.grant(ann);
  const serving = await world.period();
  await serving.lanes.recover(key);
  const entries = [1, 2].map((seq) => world.entry(ann, { channel: 'lobby', seq, id: `m${seq}` }));
  await serving.entryWriter.store(entries);
  await serving.lanes.authorize(key, 1);
  await serving.lanes.handOff(key);
  await serving.lanes.markHandedOff(key);
  const taken = world.broker.deliveries.take(ann, 2);
  for (const [i, { seq }] of taken.entries()) {
    if (i < count) world.broker.deliveries.passOver(ann, seq);
    else world.broker.deliveries.confirm(ann, seq);
  }
  const copies = () => world.broker.dlv.page({ filter: '>', after: 0, limit: 9 }).kept.map(({ seq }) => seq);
  const asked = () => world.news.filter((each) => each.type === 'review.asked').length;
  const survey = async () => {
    await serving.survey.make({ all: false });
    return asked();
  };
  return { ...world, serving, copies, survey };
}

it('copies that the member’s JetStream consumer skipped are replaced with new ones, so the member still receives the posts', async () => {
  const { serving, broker, copies, survey, journal, tally } = await passedOver(2);
  expect([await survey(), await survey()]).toEqual([0, 1]);
  expect(await serving.withdrawals.review(key, 1)).toMatchObject({ copies: 0, settled: 0 });
  expect(copies()).toEqual([3, 4]);
  expect(journal.told('copies.passed-over')).toEqual([{ member: key, count: 2, again: 2 }]);
  expect(tally.get('copies.passed-over')).toBe(2);
  for (const { seq } of broker.deliveries.take(ann, 9)) {
    broker.deliveries.confirm(ann, seq);
    expect(serving.lanes.settled({ key, copySeq: seq, how: 'confirmed' })).toBe(true);
  }
  expect(await serving.withdrawals.removeSettled(key, 2)).toMatchObject({ type: 'entries.removed' });
  expect([broker.inbox.size, copies()]).toEqual([0, []]);
  expect([await survey(), await survey()]).toEqual([1, 1]);
});

it('the survey starts no repair for a copy that JetStream skipped if the copy is gone by the next survey', async () => {
  const { broker, copies, survey } = await passedOver(1);
  expect(await survey()).toBe(0);
  broker.dlv.remove(copies()[0] ?? 0);
  expect([await survey(), await survey(), copies()]).toEqual([0, 0, []]);
});

it('the survey starts no repair for a member that merely has not pulled or confirmed its copies yet', async () => {
  const world = bench();
  world.grant(ann);
  const serving = await world.period();
  await serving.lanes.recover(key);
  await serving.entryWriter.store([1, 2].map((seq) => world.entry(ann, { channel: 'lobby', seq, id: `m${seq}` })));
  await serving.lanes.authorize(key, 1);
  await serving.lanes.handOff(key);
  const asked = () => world.news.filter((each) => each.type === 'review.asked').length;
  for (let i = 0; i < 3; i++) await serving.survey.make({ all: false });
  expect(asked()).toBe(0);
  world.broker.deliveries.take(ann, 1);
  for (let i = 0; i < 3; i++) await serving.survey.make({ all: false });
  expect(asked()).toBe(0);
});

it('when a timeout leaves a member with two copies of one entry, the lane’s next review removes the older copy', async () => {
  const { serving, broker, copies, survey, faults } = await passedOver(1);
  await survey();
  await survey();
  faults.silent('copies.remove', 1);
  expect(await serving.withdrawals.review(key, 1)).toEqual({ type: 'broker.silent' });
  expect(copies()).toEqual([1, 3]);
  expect(await serving.lanes.recover(key)).toMatchObject({ outstanding: 2 });
  expect(await serving.withdrawals.review(key, 1)).toMatchObject({ copies: 1 });
  expect(copies()).toEqual([3]);
  expect(broker.deliveries.take(ann, 9).map(({ seq }) => seq)).toEqual([3]);
});

it('a review deletes an undelivered copy whose entry is gone, and stores no replacement', async () => {
  const { serving, broker, copies, survey } = await passedOver(1);
  broker.inbox.purge({ filter: '>', upTo: 99 });
  await survey();
  await survey();
  // The other one was confirmed, which nobody told.
  expect(await serving.withdrawals.review(key, 1)).toMatchObject({ copies: 2 });
  expect(copies()).toEqual([]);
});

it('the survey starts no repair of skipped copies if the member has no consumer or the broker does not answer', async () => {
  const { serving, broker, survey, faults } = await passedOver(2);
  faults.silent('copies.consumerInfo', 2);
  expect([await survey(), await survey()]).toEqual([0, 0]);
  broker.deliveries.remove(ann);
  expect([await survey(), await survey()]).toEqual([0, 0]);
  expect(await serving.withdrawals.review(key, 1)).toMatchObject({ copies: 0 });
});

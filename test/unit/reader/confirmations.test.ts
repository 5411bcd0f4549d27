import { expect, it, onTestFinished, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { watchConfirmations } from '../../../src/services/reader/bind-confirmations.ts';
import { bench, memberNamed } from '../../support/period.ts';

const ann = memberNamed('ann');
const key = memberKey(ann);

/** Ann has this many copies. Her lane removes entries in fours. */
async function awaiting(copies: number) {
  const world = bench();
  const serving = await world.period();
  for (let seq = 1; seq <= copies; seq++) serving.laneStates.of(key).awaiting.set(seq, seq);
  const hear = vi.spyOn(serving.ports.copies, 'hearSettled');
  const counts: number[] = [];
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  watchConfirmations({ ...world, period: () => serving, numbers: { ...numbers, removalBatch: 4 } }, (fact) => {
    if (fact.type === 'confirmations.came') counts.push(...fact.members.map(({ count }) => count));
  });
  const confirm = (upTo: number) => {
    for (let seq = 1; seq <= upTo; seq++) {
      hear.mock.lastCall?.[0].settled({ member: ann, seq, how: 'confirmed' });
      vi.advanceTimersByTime(1);
    }
  };
  return { serving, counts, confirm };
}

it.each([
  ['at once when no copy is left unconfirmed', 3, 3, [3]],
  ['at once when there are enough for a batch of entry removals', 9, 4, [4]],
  ['after 250 ms when only a few of many copies are confirmed', 9, 3, []],
])('the reader notifies a lane of its member’s confirmations %s', async (_, copies, upTo, early) => {
  const { counts, confirm } = await awaiting(copies);
  confirm(upTo);
  expect(counts).toEqual(early);
  vi.advanceTimersByTime(250);
  expect(counts).toEqual([upTo]);
});

it('a lane that resumes after being idle is not notified again of confirmations that it has already counted', async () => {
  const { serving, counts, confirm } = await awaiting(9);
  confirm(2);
  serving.laneStates.rest(key);
  expect(await serving.lanes.recover(key)).toMatchObject({ outstanding: 7, settled: 2 });
  vi.advanceTimersByTime(250);
  expect(counts).toEqual([0]);
});

it('after eight quick confirmations by a member, the reader notifies its lane of further ones in a batch, not one by one', async () => {
  const { serving, counts, confirm } = await awaiting(0);
  for (let entry = 1; entry <= 11; entry++) {
    serving.laneStates.of(key).awaiting.set(1, entry);
    confirm(1);
    serving.laneStates.of(key).settled = [];
  }
  vi.advanceTimersByTime(250);
  expect(counts).toEqual([1, 1, 1, 1, 1, 1, 1, 1, 3]);
});

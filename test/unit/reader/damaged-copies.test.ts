/** A read skips a damaged copy, which then looks like a confirmed one. Its post has to stay pending, and to arrive. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { checkCopy } from '../../../src/services/requests/backlog/check-copy.ts';
import { owedTo } from '../../../src/services/requests/backlog/owed-answers.ts';
import { pendingFor } from '../../../src/services/requests/backlog/pending-for.ts';
import { deep } from '../../support/deep-backlog.ts';
import { aside, type Reader, receiveAfterRestart, receiveAll, restart, scan } from '../../support/pending.ts';
import { ann, handedOff, turn } from '../../support/reader.ts';

/** Ann was handed three posts, and the copy of the second is damaged. */
async function damaged() {
  const reader = await handedOff(3, { scanFrom: 1 });
  reader.broker.dlv.damage(2);
  return reader;
}

/** Ann confirms her first copy after this read of `work`, and so before the copies are counted. */
async function confirmingAfter({ faults, confirm }: Reader, read: string, work: () => Promise<unknown>) {
  const release = faults.hold(read, 1);
  const working = work();
  await turn();
  confirm(1);
  release();
  await working;
}

it('a post whose copy is damaged stays pending when its member leaves another channel', async () => {
  const reader = await damaged();
  const left = reader.leave('dev');
  await reader.run();
  await left;
  expect(reader.entries()).toEqual([1, 2, 3]);
  expect(await receiveAfterRestart(reader)).toEqual([1, 2, 3]);
});

it('it also stays pending if a confirmation hides the damage from the review of that leave', async () => {
  const reader = await damaged();
  const left = reader.leave('dev');
  await confirmingAfter(reader, 'copies.held', reader.run);
  await left;
  expect(reader.entries()).toEqual([2, 3]);
  expect(await receiveAfterRestart(reader)).toEqual([2, 3]);
});

const RECOVERIES = [
  ['a lane', (reader: Reader) => reader.recover(), 'copies.held'],
  ['the scan', (reader: Reader) => scan(reader), 'copies.pageOfAll'],
] as const;

it.each(RECOVERIES)('a post whose copy is damaged arrives after a start with %s', async (_, recover) => {
  const reader = await restart(await damaged());
  await recover(reader);
  expect(await receiveAll(reader)).toEqual([1, 2, 3]);
});

it.each(RECOVERIES)('it also arrives if a confirmation hides the damage from %s', async (_, recover, read) => {
  const reader = await restart(await damaged());
  await confirmingAfter(reader, read, () => recover(reader));
  if (reader.state().phase === 'lane') await reader.lane();
  expect(await receiveAll(reader)).toEqual(expect.arrayContaining([2, 3]));
});

it.each<[string, (reader: Reader) => unknown]>([
  ['before its member is recovered', () => {}],
  [
    'when an unheard confirmation makes the numbers of known and stored copies agree',
    async ({ recover, broker }) => {
      await recover();
      broker.deliveries.confirm(ann, 1);
    },
  ],
])('a post whose copy is damaged is reported as pending %s', async (_, prepare) => {
  const reader = await restart(await damaged());
  await prepare(reader);
  const { members } = await pendingFor(reader.serving.requests, { seq: 2 }, aside);
  expect(members).toMatchObject([{ member: memberKey(ann), state: 'pending' }]);
});

it('a new daemon counts the oldest post of a deep backlog as pending, though its copy is damaged', async () => {
  const before = await deep({ posts: 60 });
  before.broker.dlv.damage(before.state().copies.seqs[0]);
  const { serving } = await restart(before);
  expect(await owedTo(serving.requests, ann)).toMatchObject({ pending: 60 });
});

it('a worker whose copy is damaged is told that the post is still its own', async () => {
  const { serving } = await restart(await damaged());
  expect(await checkCopy(serving.requests, ann, { copySeq: 2, seq: 2 })).toEqual({ pending: true });
});

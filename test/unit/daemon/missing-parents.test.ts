/** A child job is removed once its parent is nowhere to be found. A parent that is only hard to find has not ended. */
import { expect, it, vi } from 'vitest';
import { directChannel } from '../../../src/domain/client/direct.ts';
import { principalOf } from '../../../src/domain/names.ts';
import { encodeEntry } from '../../../src/domain/wire/entry.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { parkedHandlers } from '../../../src/services/requests/handlers/parked.ts';
import { checkJobs } from '../../../src/services/requests/jobs/orphans.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { aside, type Reader, restart } from '../../support/pending.ts';
import { SPACE } from '../../support/period.ts';
import { ann, bob, range, startReader, turn } from '../../support/reader.ts';

const PARENT = { channel: directChannel('ann'), seq: 1, id: 'p1' };
const CHILD = { channel: directChannel('bob'), seq: 2, id: 'p2' };

/** Bob has a child job of a job of ann. The child has the first entry and the first copy. */
async function withChild() {
  const reader = await startReader();
  const entry = reader.entry(bob, CHILD);
  const post = encodeRow({
    ...JSON.parse(Buffer.from(reader.post(principalOf(ann), CHILD.channel, CHILD.id)).toString()),
    direct: { uid: ann.uid },
    parent: { ...PARENT, above: [principalOf(ann)], request: PARENT.id },
  });
  await reader.serving.entryWriter.store([{ ...entry, post, data: encodeEntry(post, entry.entry) }]);
  await reader.run();
  return reader;
}

/** The same, and ann was handed the parent. It has the second entry and the second copy. */
async function withParent() {
  const reader = await withChild();
  await reader.store(PARENT.seq, { channel: PARENT.channel }).then(reader.run);
  return reader;
}

/** Asks whether the child is still wanted, as bob's worker does. Returns bob's pending posts after that. */
async function pendingAfterCheck({ serving, run, entries }: Reader, wait = aside) {
  let isAnswered = false;
  const checking = checkJobs(serving.requests, bob, { jobs: [CHILD] }, wait).finally(() => {
    isAnswered = true;
  });
  while (!isAnswered) await turn().then(run);
  await checking;
  return entries(bob);
}

it('a child is removed once its parent is confirmed', async () => {
  const reader = await withParent();
  reader.confirm(1);
  expect(await pendingAfterCheck(reader)).toEqual([]);
});

it.each([
  ['is whole', () => {}],
  ['is damaged', ({ broker }) => broker.dlv.damage(2)],
])('a child stays if its parent’s entry is lost, and its copy %s', async (_, prepare) => {
  const before = await withParent();
  before.broker.inbox.rewind(1);
  prepare(before);
  const reader = await restart(before);
  await reader.recover();
  expect(await pendingAfterCheck(reader)).toEqual([CHILD.seq]);
});

it('a child stays while the writer has not stored its parent’s entry', async () => {
  const reader = await withChild();
  const data = reader.post('local.sender', PARENT.channel, PARENT.id);
  reader.broker.chat.publish({ subject: chatSubject(SPACE, 'local.sender', PARENT.channel), data });
  expect(await pendingAfterCheck(reader)).toEqual([CHILD.seq]);
});

/** The request's short wait ends at once. */
const withoutWait = async () => undefined;

it('a child stays while the long backlog with its parent is being listed', async () => {
  const before = await withChild();
  await before.store([...range(3, 800), PARENT.seq], { channel: PARENT.channel });
  expect(await pendingAfterCheck(await restart(before), withoutWait)).toEqual([CHILD.seq]);
});

it('a child stays while the many parked posts with its parent are being listed', async () => {
  const reader = await withChild();
  for (const seq of [...range(3, 800), PARENT.seq]) {
    const { entry, post, id } = reader.entry(ann, { channel: PARENT.channel, seq, id: `p${seq}` });
    await reader.serving.ports.parked.store({ member: ann, entry, post, note: { reason: 'failed' }, id });
  }
  expect(await pendingAfterCheck(reader, withoutWait)).toEqual([CHILD.seq]);
});

it('a child stays though its parent is retried and parked again during the search', async () => {
  const reader = await withParent();
  const { serving, broker, hear, run, remove } = reader;
  const park = async () => {
    const [{ seq: copySeq }] = broker.deliveries.take(ann, 1);
    await parkedHandlers.parkPost.answer(serving.requests, ann, { copySeq, seq: PARENT.seq, reason: 'failed' });
    hear(copySeq);
    await remove();
  };
  await park();
  const key = broker.inbox.lastSeq;
  const { page } = serving.ports.parked;
  let moved: Promise<void> | undefined;
  vi.spyOn(serving.ports.parked, 'page').mockImplementationOnce(async (of) => {
    const retried = parkedHandlers.unparkPost.answer(serving.requests, ann, { key, retry: true });
    await turn();
    const read = await page(of);
    moved = retried.then(run).then(park);
    await turn();
    return read;
  });
  expect(await pendingAfterCheck(reader)).toEqual([CHILD.seq]);
  await moved;
});

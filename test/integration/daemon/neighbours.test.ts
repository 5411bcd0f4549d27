/** Ordinary work of one agent stalls nobody, and cancelled jobs do not hold up the next. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { FanoutWork } from '../../../src/services/writer/fanout-work.ts';
import { costOf } from '../../support/cost/meter.ts';
import { all, startStage, times } from '../../support/cost/stage.ts';
import { until } from '../../support/until.ts';

let stage: Awaited<ReturnType<typeof startStage>>;
let ann: Awaited<ReturnType<typeof stage.agent>>;
let bob: typeof ann;
beforeEach(async () => {
  stage = await startStage();
  [ann, bob] = await Promise.all(['ann', 'bob'].map(stage.agent));
});
afterEach(() => stage.dispose());

const sendJob = (id: string, text = id) => stage.post(ann.principal, 'to.bob', { id, text });
const statesOf = async (seqs: number[], op = 'postStates') =>
  (await ann.asked(op, { to: 'bob', seqs })).states.map(({ state, why }) => why ?? state);

it("a question does not make the daemon read its recipient's channel posts", async () => {
  await bob.join('team.noise');
  await all(1_000, () => stage.post('local.crowd', 'team.noise', { text: 'x'.repeat(1_000) }));
  const seq = await sendJob('job');
  await stage.fannedOut();
  const { bytes } = await costOf(async () => expect(await statesOf([seq])).toEqual(['pending']));
  expect(bytes).toBeLessThan(500_000);
});

it.each([
  ['the store is full', { max_msg_size: 1_000 }],
  ['it has room', {}],
])("a sender's requests for room on many channels share their reads while %s", async (_, limit) => {
  await all(1_000, (n) => stage.post(ann.principal, `team.own${n}`));
  await stage.fannedOut();
  await stage.guardHistory(10, limit);
  const { bytes } = await costOf(() => all(200, () => ann.asked('roomFor', { bytes: 2_000 })));
  // One list of its subjects has 40 KB.
  expect(bytes).toBeLessThan(1_000_000);
});

it('large jobs are not read again while their runs and states are checked, nor when another one is cancelled', async () => {
  const size = 300_000;
  await bob.asked('pendingCount', {});
  const seqs = await all(16, (n) => sendJob(`job${n}`, 'x'.repeat(size)));
  const copies = (await bob.take(16, 60_000)).slice(0, 4).map(({ seq, message }) => ({ seq, copySeq: message.seq }));
  await until(async () => (await statesOf(seqs)).every((state) => state === 'pending'), 'they are not listed');
  const check = async () => (await bob.asked('checkCopies', { copies })).pending;
  const idle = await costOf(async () => {
    expect(await check()).toEqual([true, true, true, true]);
    expect(await statesOf(seqs)).toEqual(times(16, () => 'pending'));
  });
  expect(idle.bytes).toBeLessThan(size);
  const cancel = await costOf(() => statesOf([seqs[0]], 'settlePosts'));
  expect(cancel.bytes).toBeLessThan(2 * size);
  expect(await check()).toEqual([false, true, true, true]);
});

it("a client finds and cancels a job that waits behind another agent's burst", async () => {
  const client = await stage.client(ann);
  const { storeRound } = FanoutWork.prototype;
  const burst = Promise.withResolvers<void>();
  const held = vi.spyOn(FanoutWork.prototype, 'storeRound').mockImplementation(async function () {
    await burst.promise;
    return storeRound.call(this);
  });
  onTestFinished(() => held.mockRestore());
  await (await stage.agent('cy')).join('team.burst');
  // The burst is longer than what the writer pulls ahead.
  await all(1_100, () => stage.post('local.crowd', 'team.burst'));
  await until(() => held.mock.calls.length > 0, 'the writer is not held');
  const seq = await sendJob('unwanted');
  await sendJob('wanted');
  expect(await client.job({ to: 'bob', id: 'unwanted' })).toMatchObject({ state: 'queued', seq });
  expect(await client.cancel({ to: 'bob', id: 'unwanted' })).toMatchObject({ cancelled: true, why: 'cancelled' });
  burst.resolve();
  expect((await bob.take(1, 120_000)).map(({ id }) => id)).toEqual(['wanted']);
});

it.each([2, 256])('after %i delivered jobs were cancelled together, the next one is queued', async (count) => {
  const client = await stage.client(ann);
  // The broker goes on counting purged copies as delivered if DLV has a copy that is older than a confirmed one.
  await stage.post(bob.principal, 'to.ann');
  await sendJob('confirmed');
  await bob.read(1, 60_000);
  const seqs = await all(count, (n) => sendJob(`job${n}`));
  await bob.take(count, 60_000);
  await stage.fannedOut();
  expect(await statesOf(seqs, 'settlePosts')).toEqual(times(count, () => 'pending'));
  await sendJob('next');
  await until(async () => (await bob.asked('pendingCount', {})).handedOff === 1, 'it has no copy');
  expect(await client.job({ to: 'bob', id: 'next' })).toMatchObject({ state: 'queued' });
  expect(await (await stage.client(bob)).deliveredCount()).toBe(0);
  expect((await bob.take(1, 60_000)).map(({ id }) => id)).toEqual(['next']);
});

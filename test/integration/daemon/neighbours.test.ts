/** Ordinary work of one agent stalls nobody, and a job can be cancelled wherever it waits. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { FanoutWork } from '../../../src/services/writer/fanout-work.ts';
import { RetentionLosses } from '../../../src/services/writer/retention-losses.ts';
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
afterEach(async () => {
  vi.restoreAllMocks();
  await stage.dispose();
});

const sendJob = (id: string, text = id) => stage.post(ann.principal, 'to.bob', { id, text });
const statesOf = async (seqs: number[], op = 'postStates') =>
  (await ann.asked(op, { to: 'bob', seqs })).states.map(({ state, why }) => why ?? state);

/** The writer stops in a burst that is longer than what it pulls ahead, until the result is called. */
async function holdWriterInBurst(): Promise<() => void> {
  const { storeRound } = FanoutWork.prototype;
  const { promise, resolve } = Promise.withResolvers<void>();
  const held = vi.spyOn(FanoutWork.prototype, 'storeRound').mockImplementation(async function () {
    await promise;
    return storeRound.call(this);
  });
  await (await stage.agent('cy')).join('team.burst');
  await all(1_100, () => stage.post('local.crowd', 'team.burst'));
  await until(() => held.mock.calls.length > 0, 'the writer is not held');
  return resolve;
}

it("a question does not make the daemon read its recipient's channel posts", async () => {
  await bob.join('team.noise');
  await all(1_000, () => stage.post('local.crowd', 'team.noise', { text: 'x'.repeat(1_000) }));
  const seq = await sendJob('job');
  await stage.fannedOut();
  const { bytes } = await costOf(async () => expect(await statesOf([seq])).toEqual(['pending']));
  expect(bytes).toBeLessThan(500_000);
});

it("questions behind another agent's burst are pending, and nothing waits for the writer in the asker's turn", async () => {
  const release = await holdWriterInBurst();
  const seqs = await all(10, (n) => sendJob(`job${n}`));
  const replies = [{ from: bob.principal, id: 'reply', replyTo: 'job0' }];
  const answered: string[] = [];
  const asking = (op: string, args: object) => ann.asked(op, args).then(() => answered.push(op));
  await Promise.all([
    ...times(3, () => asking('settlePosts', { replies })),
    asking('readHistory', { channel: 'to.ann' }),
  ]);
  expect(answered.at(-1)).toBe('settlePosts');
  expect(await statesOf(seqs)).toEqual(times(10, () => 'pending'));
  release();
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

it('a large job without a copy is no longer pending after its cancel', async () => {
  await all(256, (n) => sendJob(`job${n}`));
  const seq = await sendJob('large', 'x'.repeat(10_000));
  await stage.fannedOut();
  expect([await statesOf([seq]), await statesOf([seq], 'settlePosts')]).toEqual([['pending'], ['pending']]);
  expect(await statesOf([seq])).toEqual(['cancelled']);
});

it.each(['the same', 'the next'])(
  'a job that is cancelled behind a burst gets no copy from %s daemon',
  async (which) => {
    const client = await stage.client(ann);
    const release = await holdWriterInBurst();
    const seq = await sendJob('unwanted');
    await sendJob('wanted');
    expect(await client.job({ to: 'bob', id: 'unwanted' })).toMatchObject({ state: 'queued', seq });
    expect(await client.cancel({ to: 'bob', id: 'unwanted' })).toMatchObject({ cancelled: true, why: 'cancelled' });
    // As after a crash, nothing is stored after the answer.
    vi.spyOn(RetentionLosses.prototype, 'saveFloor').mockResolvedValue({ kind: 'silent', why: 'test' });
    if (which === 'the next') await stage.restart(() => vi.restoreAllMocks());
    release();
    expect((await bob.take(1, 120_000)).map(({ id }) => id)).toEqual(['wanted']);
    expect(await statesOf([seq])).toEqual(['cancelled']);
  },
);

it('a cancel that could not be stored is not reported, and only the sender can cancel', async () => {
  const release = await holdWriterInBurst();
  const args = { to: 'bob', seqs: [await sendJob('job')] };
  const eve = await stage.agent('eve');
  expect(await eve.asked('settlePosts', args)).toEqual({ states: [{ state: 'unknown' }] });
  const saving = vi.spyOn(RetentionLosses.prototype, 'saveFloor').mockResolvedValue({ kind: 'silent', why: 'test' });
  const answered = vi.fn();
  ann.ask('settlePosts', args).then(answered, () => {});
  expect(await statesOf(args.seqs)).toEqual(['pending']);
  expect(answered).not.toHaveBeenCalled();
  saving.mockRestore();
  expect([await statesOf(args.seqs, 'settlePosts'), await statesOf(args.seqs)]).toEqual([['pending'], ['cancelled']]);
  release();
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

it('the pending replies to one post come in pages, each once', async () => {
  const seqs = await all(600, () => stage.post(bob.principal, 'to.ann', { replyTo: 'poll' }));
  await stage.fannedOut();
  const read: number[] = [];
  for (let page = { after: 0, more: true }; page.more; ) {
    page = await ann.asked('readThreads', { channel: 'to.ann', ids: ['poll'], pending: true, after: page.after });
    read.push(...page.items.map(({ seq }) => seq));
  }
  expect(read).toEqual(seqs);
});

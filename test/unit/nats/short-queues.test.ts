/** Bulk writes and long requests, on a simulated clock, beside a broker that syncs one write after the other. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { skipPages } from '../../../src/client/reading/skip.ts';
import { AnswerOrder } from '../../../src/services/nats/connection/answer-order.ts';
import { RoundTrip } from '../../../src/services/nats/connection/round-trip.ts';
import { requestOnRail } from '../../../src/services/nats/rails/rail-client.ts';
import { watchReview } from '../../../src/services/nats/rails/review-watch.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
});
afterEach(() => void vi.useRealTimers());

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const numbers = (count: number) => Array.from({ length: count }, (_, n) => n + 1);

function storeOn(syncMs: number) {
  const disk = { queue: [], removed: [], most: 0, isShut: false };
  setInterval(() => disk.queue.shift()?.(), syncMs);
  const api = async (_, { seq }) => {
    if (disk.isShut) return { kind: 'silent', why: 'the fence' };
    await new Promise((synced) => {
      disk.most = Math.max(disk.most, disk.queue.push(synced));
    });
    disk.removed.push(seq);
    return { kind: 'reply' };
  };
  return { disk, store: new StreamStore({ api, roundTrip: new RoundTrip({ flush: async () => {} }) }, 'INBOX') };
}

it.each([
  [20, 2, 8],
  [1, 32, 128],
])('with a sync of %d ms, deletes reach %d to %d in flight', async (syncMs, least, most) => {
  const { disk, store } = storeOn(syncMs);
  const [outcome] = await Promise.all([store.remove(numbers(300)), pass(7_000)]);
  expect([outcome, disk.removed]).toEqual([{ kind: 'removed' }, numbers(300)]);
  expect(disk.most).toBeGreaterThanOrEqual(least);
  expect(disk.most).toBeLessThanOrEqual(most);
});

it('deletes take few turns when every answer begins to take 60 ms, as on a busy host or a longer line', async () => {
  const waiting = [];
  const nextTurn = () => new Promise((resolve) => waiting.push(resolve));
  const roundTrip = new RoundTrip({ flush: nextTurn });
  roundTrip.answered(1);
  const api = () => nextTurn().then(() => ({ kind: 'reply' }));
  const removal = new StreamStore({ api, roundTrip }, 'INBOX').remove(numbers(600));
  let turns = 0;
  for (; waiting.length > 0; turns++) {
    vi.advanceTimersByTime(60);
    for (const answer of waiting.splice(0)) answer();
    await pass(0);
  }
  expect(await removal).toEqual({ kind: 'removed' });
  expect(turns).toBeLessThan(25);
});

it.each([
  [1, 20, 20],
  [20, 2, 4],
])('with a sync of %d ms, a burst of 20 after a pause begins with %d to %d in flight', async (syncMs, least, most) => {
  const { disk, store } = storeOn(syncMs);
  await Promise.all([store.remove(numbers(100)), pass(5_000)]);
  void store.remove(numbers(20));
  expect(disk.queue.length).toBeGreaterThanOrEqual(least);
  expect(disk.queue.length).toBeLessThanOrEqual(most);
});

it('a single delete does not wait for a long removal, which ends when the fence closes', async () => {
  const { disk, store } = storeOn(20);
  const long = store.remove(numbers(300));
  void store.remove([999]);
  await pass(100);
  expect(disk.removed).toEqual([1, 2, 3, 4, 999]);
  disk.isShut = true;
  await pass(1_000);
  expect(await long).toEqual({ kind: 'silent', why: 'the fence' });
});

it('only the answers to earlier requests count as progress', async () => {
  const order = new AnswerOrder();
  const [first, second, third] = [order.next(), order.next(), order.next()];
  first.answered();
  expect(second.advancedAt()).toBe(performance.now());
  third.answered();
  expect(second.advancedAt()).toBe(Number.NEGATIVE_INFINITY);
});

it.each(['durableLeave', 'skipPosts', 'reauthorize', 'dropEntries'])(
  '%s waits while its review advances, and times out once that stands still',
  async (op) => {
    const callbacks = new Map();
    let [removed, step, ended] = [0, 1, ''];
    const connection = {
      closed: () => new Promise(() => {}),
      subscribe: (reply, { callback }) => callbacks.set(reply, callback) && { unsubscribe() {} },
      publish: (_, body, { reply }) => {
        if (JSON.parse(body).op === op) return;
        removed += step;
        callbacks.get(reply)(null, { data: Buffer.from(JSON.stringify({ ok: true, data: { removed } })) });
      },
    };
    requestOnRail({ connection, subject: 'rail', principal: 'local.a', op, args: {}, timeoutMs: 1_000 }).catch(
      (error) => {
        ended = error.name;
      },
    );
    await pass(10_000);
    expect(ended).toBe('');
    step = 0;
    await pass(1_000);
    expect([ended, vi.getTimerCount()]).toEqual(['TimeoutError', 0]);
  },
);

it('what a review had removed before a repeated request is no progress', async () => {
  const advanced = vi.fn();
  const data = Buffer.from(JSON.stringify({ ok: true, data: { removed: 7 } }));
  const end = watchReview(async () => ({ data }), 1_000, advanced);
  await pass(1_000);
  end();
  expect(advanced).not.toHaveBeenCalled();
});

it('skip waits for a writer that catches up, and fails once nothing advances', async () => {
  let pages = 0;
  const ask = async (op: string) => {
    if (op === 'writerFloor') return { floor: Math.min(pages, 20) };
    await pass(1_000);
    return { skipped: 0, kept: 0, upTo: 99, after: 0, more: ++pages < 100 };
  };
  const all = Array.fromAsync(skipPages({ ask }, 'team.a', 99, { timeoutMs: 5_000 }));
  await expect(all).rejects.toMatchObject({ code: 'skip.stalled' });
  expect(pages).toBe(26);
});

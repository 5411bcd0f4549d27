import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { readerShare } from '../../../src/services/storage/reader-share.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

async function shareOf(store: { copiesEach?: number; reads: number }) {
  const read = async () => {
    store.reads++;
    if (store.copiesEach === undefined) throw new Error('no answer');
    return { notice: { copiesEach: store.copiesEach } };
  };
  const share = readerShare(read, { now: () => ({ monotonicMs: Date.now() }) });
  await vi.advanceTimersByTimeAsync(0);
  return share;
}

it('an idle daemon learns a changed byte limit for each member’s copies without polling the broker for it', async () => {
  const store = { copiesEach: 900, reads: 0 };
  const share = await shareOf(store);
  expect(share()).toBe(900);
  store.copiesEach = 10;
  await vi.advanceTimersByTimeAsync(86_400_000);
  expect(store.reads).toBe(2);
  expect(share()).toBe(10);
});

it('the daemon keeps the last known byte limit for each member’s copies while the broker does not answer', async () => {
  const store = { copiesEach: 900, reads: 0 };
  const share = await shareOf(store);
  share();
  store.copiesEach = undefined;
  await vi.advanceTimersByTimeAsync(10_000);
  expect([store.reads, share()]).toEqual([2, 900]);
});

import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { isShortOfRoom, readerShare, recentSize } from '../../../src/services/storage/recent-size.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

async function shareOf(store: { copiesEach?: number; reads: number }) {
  const read = async () => {
    store.reads++;
    if (store.copiesEach === undefined) throw new Error('no answer');
    return { notice: { copiesEach: store.copiesEach } };
  };
  const size = recentSize(read, { now: () => ({ monotonicMs: Date.now() }) });
  await vi.advanceTimersByTimeAsync(0);
  return () => readerShare(size());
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

it.each([
  [false, 'has no limit', undefined],
  [false, 'is half full', { level: 'ok', capacity: 600 }],
  [true, 'is low by the manager’s notice', { level: 'low', capacity: 600 }],
  [true, 'has nearly reached a limit that no manager renews', { level: 'ok', capacity: 350 }],
])('it is %s that a store is short of room if it %s', (isShort, _, notice) => {
  expect(isShortOfRoom({ bytes: { history: 100, pending: 100, copies: 100 }, notice })).toBe(isShort);
});

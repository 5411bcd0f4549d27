/** Vitest's fake timers, also for source that imports `node:timers/promises` or uses `AbortSignal.timeout`. */
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';

/** Lasts until the test ends. */
export function useFakeTime(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const pause = (ms = 0) => new Promise((resolve) => setTimeout(resolve, ms));
  const spies = [
    vi.spyOn(timers, 'setTimeout').mockImplementation(pause),
    vi.spyOn(timers, 'setImmediate').mockImplementation(() => pause()),
    vi.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => {
      const controller = new AbortController();
      setTimeout(() => controller.abort(), ms);
      return controller.signal;
    }),
  ];
  syncBuiltinESMExports();
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
    vi.useRealTimers();
    syncBuiltinESMExports();
  });
}

/** Moves the fake clock from timer to timer until the promise has settled. */
export async function inFakeTime<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => {
    isSettled = true;
  });
  await vi.advanceTimersByTimeAsync(0);
  for (let timers = 0; !isSettled; timers++) {
    if (timers === 1_000) throw new Error('the promise does not settle');
    await vi.advanceTimersToNextTimerAsync();
  }
  return promise;
}

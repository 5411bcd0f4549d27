/** For how many slots a worker pulls at once, by a clock that the test moves. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Intake } from '../../../src/client/working/intake.ts';
import { Job } from '../../../src/client/working/job.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

function worker({ finishing, limit = Number.POSITIVE_INFINITY }) {
  const asked = [];
  const read = { next: async (wanted) => ({ seq: asked.push(wanted()) }), stopPulling: () => {} };
  const intake = new Intake(read, { isDue: false }, limit, () => finishing);
  return { asked, take: (signal = new AbortController().signal) => intake.take(signal) };
}

it('slots that finish one after the other share a pull, and get their posts in order', async () => {
  const { asked, take } = worker({ finishing: 2 });
  const taken = [];
  while (taken.length < 3) {
    await vi.advanceTimersByTimeAsync(5);
    taken.push(take());
  }
  expect(await Promise.all(taken)).toEqual([{ seq: 1 }, { seq: 2 }, { seq: 3 }]);
  expect([asked[0], vi.getTimerCount()]).toEqual([3, 0]);
});

it.each([
  ['no other is finishing', { finishing: 0 }],
  ['only one post is left to take', { finishing: 5, limit: 1 }],
])('a slot pulls at once if %s', (_, setting) => {
  const { asked, take } = worker(setting);
  void take();
  expect(asked).toEqual([1]);
});

it('a reply that stalls holds a free slot for 50 ms', async () => {
  const { asked, take } = worker({ finishing: 1 });
  void take();
  await vi.advanceTimersByTimeAsync(49);
  expect(asked).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  expect(asked).toEqual([1]);
});

it('a slot that is given up in that wait ends at once, and nothing is pulled for it', async () => {
  const { asked, take } = worker({ finishing: 1 });
  const drain = new AbortController();
  const taken = take(drain.signal);
  drain.abort();
  expect(await taken).toBeUndefined();
  await vi.advanceTimersByTimeAsync(0);
  expect([asked, vi.getTimerCount()]).toEqual([[], 0]);
});

it.each([
  ['run.succeeded', [false, true, false]],
  ['run.failed', [false, false, false]],
])('a job that is stuck after %s is not waited for again and again', async (type, expected) => {
  const client = { member: { actor: 'ann' } };
  const job = new Job({ client, runner: { start: () => ({ ended: { type } }) } }, { channel: 'jobs', message: {} }, {});
  const before = job.isFinishing;
  await job.run(1, new AbortController().signal);
  const after = job.isFinishing;
  vi.advanceTimersByTime(250);
  expect([before, after, job.isFinishing]).toEqual(expected);
});

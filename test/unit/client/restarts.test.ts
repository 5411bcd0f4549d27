/** For how long a job is put off when its workers keep stopping. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Restarts } from '../../../src/client/working/restarts.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** @param random What `Math.random` returns. */
function client(random = 0) {
  vi.spyOn(Math, 'random').mockReturnValue(random);
  const journal = new MemoryJournal();
  const restarts = new Restarts(journal);
  /** A worker runs the job for `durationMs`, and stops `laterMs` after that. */
  const stop = ({ seq = 1, durationMs = 0, laterMs = 0, backoffMs = 1_000 } = {}) => {
    const post = { channel: 'to.bob', seq, message: { from: { id: 'alice' }, channel: 'to.bob', id: `${seq}`, ts: 1 } };
    const endedAt = performance.now() - laterMs;
    return restarts.count(post, { beganAt: endedAt - durationMs, endedAt }, backoffMs);
  };
  const stops = (length: number, run = {}) => Array.from({ length }, () => stop(run));
  return { journal, stop, stops };
}

it('the wait begins at the fifth stop, and doubles', () => {
  expect(client().stops(8)).toEqual([0, 0, 0, 0, 1_000, 2_000, 4_000, 8_000]);
});

it('jobs that were stopped together come back at different times, also at the limit of five minutes', () => {
  const [least, most] = [0, 1].map((random) => client(random).stops(100));
  expect([least[4], most[4]]).toEqual([1_000, 1_250]);
  expect([least[99], most[99]]).toEqual([240_000, 300_000]);
});

it('a backoffMs of an hour puts a job off for five minutes', () => {
  expect(client(1).stops(5, { backoffMs: 3_600_000 })[4]).toBe(300_000);
});

it('the wait counts from the start of the run, so a slow job waits less', () => {
  expect(client().stops(8, { durationMs: 2_500, laterMs: 500 }).slice(4)).toEqual([0, 0, 1_000, 5_000]);
});

it('a stop more than a second after the run adds no wait, and resets the count', () => {
  const { stop, stops } = client();
  expect(stops(7, { laterMs: 1_000 })[6]).toBe(3_000);
  expect(stop({ laterMs: 1_001 })).toBe(0);
  expect(stops(5)).toEqual([0, 0, 0, 0, 1_000]);
});

it('each of the 256 jobs that a member can hold keeps its count, and only ten warnings a minute are logged', () => {
  const { journal, stop } = client();
  const round = () => Array.from({ length: 256 }, (_, seq) => stop({ seq }));
  expect(Array.from({ length: 5 }, round)[4]).toEqual(Array(256).fill(1_000));
  expect(journal.lines).toHaveLength(10);
  vi.advanceTimersByTime(60_000);
  expect(journal.told('client.lines-omitted')).toEqual([{ kind: 'client.work-restarted', count: 246 }]);
});

it('the count of the job that has not come back for longest is dropped for a further job', () => {
  const { stop, stops } = client();
  for (let seq = 1; seq <= 256; seq++) stops(4, { seq });
  stop({ seq: 1 });
  stop({ seq: 257 });
  expect([stop({ seq: 1 }), stop({ seq: 3 }), stop({ seq: 2 })]).toEqual([2_000, 1_000, 0]);
});

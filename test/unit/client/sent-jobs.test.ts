/** The watch over the jobs that a session has handed out. */
import { expect, it, vi } from 'vitest';
import { SentJobs } from '../../../src/connectors/listen/sent-jobs.ts';
import { Schedule } from '../../../src/domain/listen/schedule.ts';
import { useFakeTime } from '../../support/fake-time.ts';

it.each([
  [{ state: 'gone', why: 'cancelled' }, 1, 1],
  [{ state: 'answered' }, 0, 1],
  [{ state: 'done' }, 0, 1],
  [{ state: 'unknown', why: 'no-notice' }, 0, 2],
  [{ state: 'unknown', why: 'daemon' }, 0, 3],
  [{ state: 'queued' }, 0, 3],
  ['a failure', 0, 3],
])('%j makes %i notices, and is asked about in %i of three minutes', async (job, notices, looks) => {
  useFakeTime();
  const jobs = new SentJobs(() => {});
  const agent = { isJobOpen: vi.fn(async () => false), job: async () => (job.state ? job : Promise.reject(job)) };
  jobs.watch({ to: 'bob', id: 'job' });
  for (const _ of [1, 2, 3]) {
    await jobs.check(agent);
    await jobs.check(agent);
    await vi.advanceTimersByTimeAsync(60_000);
  }
  const schedule = new Schedule({});
  schedule.update(jobs.listed, 0);
  expect([schedule.announce(0).length, schedule.dueInMs(0)]).toEqual([notices, Infinity]);
  expect(agent.isJobOpen).toHaveBeenCalledTimes(looks);
});

it('a job that is looked at in the middle of its removal is not taken for confirmed', async () => {
  useFakeTime();
  const jobs = new SentJobs(() => {});
  jobs.watch({ to: 'bob', id: 'job' });
  for (const job of [
    { state: 'unknown', why: 'no-notice' },
    { state: 'gone', why: 'cancelled' },
  ]) {
    await jobs.check({ isJobOpen: async () => false, job: async () => job });
    await vi.advanceTimersByTimeAsync(60_000);
  }
  expect(jobs.ended).toMatchObject([{ id: 'job' }]);
});

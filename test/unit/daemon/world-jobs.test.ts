/**
 * Random worlds whose agents also park, retry, ask, reply, cancel, ask for children and skip a backlog, while any write may stay
 * unanswered. No post vanishes without a cause, no cancelled job comes again, a wanted child and its outcome stay, and
 * every answer about a job agrees with the model. The cases after the seeds are faults that other seeds have found.
 */
import { expect, it } from 'vitest';
import { liveJobs, startJobs, wait } from '../../support/world/job-schedule.ts';
import { faultsOf, seedsOf } from '../../support/world/seeds.ts';

const { first, last } = seedsOf(30);

it(`jobs with each seed from ${first} to ${last} end only for a cause, and every answer about them is true`, {
  timeout: 600_000,
}, async () => {
  for (let seed = first; seed <= last; seed++) {
    const faults = faultsOf(seed, await liveJobs(seed));
    if (faults !== '') expect.fail(faults);
  }
});

/** The recipient has taken the copy of a job. */
async function takenJob(before = (_faults) => {}) {
  const world = await startJobs(1);
  const [asker, worker] = world.people;
  before(world.faults);
  const job = world.postDirect(asker, worker);
  await wait(world, () => job.isIn('copy'));
  await world.network.quiesce();
  world.take(worker, 1);
  return { world, worker, job };
}

it('a finished job is not pending, although the mark of its hand-off was never stored', async () => {
  const { world, worker, job } = await takenJob((faults) => faults.silent('rows.writeMark', 1));
  // The daemon lists the job for the first answer, and need not read it for the second.
  world.states([job]);
  await world.network.quiesce();
  world.confirm(worker, 1);
  await wait(world, () => !job.isIn('entry'));
  world.states([job]);
  await world.network.quiesce();
  expect(world.story.at(-1)).toContain('{"states":[{"state":"absent"}]}');
});

it('a job that is retried while the operator searches for it is still found', async () => {
  const { world, worker, job } = await takenJob();
  world.park(worker, worker.inFlight[0]);
  await wait(world, () => !job.isIn('entry'));
  // The search has found the job by then, and has yet to read it.
  const goOn = world.faults.hold('copies.counts', 1);
  world.findJobs(job);
  await world.network.quiesce();
  world.listParked(worker, ([item]) => world.unpark(item, true));
  await wait(world, () => !job.isIn('parked'));
  expect(world.answered.get('findJobs')).toBeUndefined();
  goOn();
  await world.network.quiesce();
  expect([world.answered.get('findJobs'), world.wrong]).toEqual([1, []]);
});

/** Implements the effects and actions of the machine `job-watch` with the services of the current serving period. */
import { jobWatchMachine } from '../../machines/daemon/job-watch.machine.ts';
import { askLogged, listen } from '../bind-effects.ts';
import type { DeliveryServices } from '../daemon/period.ts';

export function bindJobWatch({ period, journal }: DeliveryServices) {
  const ask = askLogged(journal);
  return jobWatchMachine.provide({
    actors: {
      hearJobs: listen((tell) => period().jobs.listen(tell)),
      checkWaiting: ask(async () => {
        const { wakes, jobs } = period();
        await wakes.checkAll(jobs.surveyed?.waiting ?? []);
        return { type: 'jobs.checked' };
      }),
      sweepChildren: ask(async ({ all }) => {
        const { sweep, jobs } = period();
        jobs.admitted = 0;
        await sweep.run(all ? undefined : jobs.surveyed?.stampOf);
        return { type: 'children.swept' };
      }),
    },
    actions: {
      readWaiting: (_, { member }) => period().wakes.readWaiting(member),
      wakeJob: (_, { member, id }) => period().wakes.wake(member, id),
      answerSwept: () => period().jobs.noteSwept(),
    },
  });
}

import { jobWatchMachine } from '../../../src/machines/daemon/job-watch.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const member = 'local.release.a';
const paramsOf = ({ effects }, name) => effects.find((each) => each.kind === 'act' && each.action === name)?.params;
const acts = ({ effects }, name) => effects.some((each) => each.kind === 'act' && each.action === name);
const isRunning = ({ before }) => before.is('Running');
const isDeaf = (step) => step.from === 'hearJobs';

export const samples = samplesOf(jobWatchMachine, {
  inputs: { none: undefined },
  events: [
    { type: 'job.suspended', member },
    { type: 'child.ended', member, id: 'child-1' },
    { type: 'survey.made' },
    { type: 'sweep.requested' },
  ],
  answers: { checkWaiting: [{ type: 'jobs.checked' }], sweepChildren: [{ type: 'children.swept' }] },
  abstractContext: () => ({}),
  goals: ['Failed'],
  bounded: { Failed: 'the daemon, which ends the serving period' },
  happyPath: ['Running.Waking.Idle', 'survey.made → Running.Waking.Checking', 'jobs.checked → Running.Waking.Idle'],
  equivalent: {
    'Running on effect.failed: guard hasFailed removed':
      'the failure of a check or a sweep is taken by its region first',
  },
  invariants: [
    {
      clause: 'W1',
      says: 'the end of a child wakes its job at once, also during a check or a sweep',
      when: (step) => isRunning(step) && step.received('child.ended'),
      holds: (step) => paramsOf(step, 'wakeJob')?.id === step.fact.id || 'the job waits for a round',
    },
    {
      clause: 'W1',
      says: 'a job that is set aside is read at once, so that an outcome which came first wakes it',
      when: (step) => isRunning(step) && step.received('job.suspended'),
      holds: (step) => paramsOf(step, 'readWaiting')?.member === member || 'it waits for a survey',
    },
    {
      clause: 'W1',
      says: 'the machine hears the news of jobs from its start, and tells the daemon if it no longer can',
      when: (step) => !step.before.begun || isRunning(step),
      holds: (step) =>
        (step.after.running('hearJobs') !== isDeaf(step) &&
          step.after.tagged('serving') !== isDeaf(step) &&
          (step.reported('stores.lost') !== undefined) === isDeaf(step)) ||
        'no job is woken, and nobody knows',
    },
    {
      clause: 'W2',
      says: 'each survey starts a check of the waiting jobs, unless one is running',
      when: (step) => isRunning(step) && step.received('survey.made'),
      holds: (step) =>
        (step.started('checkWaiting') === undefined) === step.before.running('checkWaiting') || 'none or two run',
    },
    {
      clause: 'W3',
      says: 'only the end of a child wakes a job, and only a survey starts a check, so a suspension alone runs no job again',
      when: () => true,
      holds: (step) =>
        ((!acts(step, 'wakeJob') || step.received('child.ended')) &&
          (step.started('checkWaiting') === undefined || step.received('survey.made'))) ||
        'a job can run in a tight loop',
    },
    {
      clause: 'W4',
      says: 'a survey or a request starts a sweep, unless one is running, and a requested sweep skips no job',
      when: () => true,
      holds: (step) => {
        const isDue =
          isRunning(step) && step.received('survey.made', 'sweep.requested') && !step.before.running('sweepChildren');
        const all = isDue ? step.received('sweep.requested') : undefined;
        return step.started('sweepChildren')?.all === all || 'it sweeps too much, or too little';
      },
    },
    {
      clause: 'W4',
      says: 'whoever waits for a sweep is told when it has ended, in whatever way, and no sooner',
      when: isRunning,
      holds: (step) =>
        acts(step, 'answerSwept') === (step.before.running('sweepChildren') && !step.after.running('sweepChildren')) ||
        'a request waits in vain',
    },
    {
      clause: 'W5',
      says: 'a check or a sweep goes on until its own end or failure, and its region is then idle',
      when: (step) => isRunning(step) && !isDeaf(step),
      holds: ({ before, after, from }) =>
        [
          ['checkWaiting', 'Running.Waking.Idle'],
          ['sweepChildren', 'Running.Sweeping.Idle'],
        ].every(([id, idle]) => !before.running(id) || after.is(idle) === (from === id)) ||
        'it is cut short, or blocks the next one',
    },
  ],
});

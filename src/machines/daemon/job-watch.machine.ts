/**
 * job-watch: wakes the jobs that wait for a child, and sweeps away what is kept for the children of jobs that have ended.
 *
 *   W1  an outcome that the writer sees wakes the job at once, also if it came before the job was set aside. It waits for
 *       no check and no sweep
 *   W2  each survey starts a check, which finds what no post announces: a child that is gone, or a job above that has ended
 *   W3  if a run was suspended although its child had ended, only the next survey wakes the job, so it cannot run in a tight loop
 *   W4  a sweep starts with each survey, and on request. Whoever waits for it is told of its end, also if it fails
 *   W5  one check and one sweep run at a time, beside each other. What one leaves undone is left to the next
 *
 * The jobs are not in the context, but in `src/services/job-watch/`.
 */
import { sendParent, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';

type Suspended = { type: 'job.suspended'; member: string };
/** The child `id` of a waiting job has ended since a run last asked for it. */
type ChildEnded = { type: 'child.ended'; member: string; id: string };
/** `survey.made`: the reader has counted what each member has in the store. */
export type JobNews = Suspended | ChildEnded | { type: 'survey.made' } | { type: 'sweep.requested' };
export type JobWatchEvent = JobNews | { type: 'jobs.checked' } | { type: 'children.swept' } | EffectFailed;

const jobWatch = setup({
  types: { events: {} as JobWatchEvent, tags: {} as 'serving' },
  actors: {
    hearJobs: callbackEffect<JobNews, undefined>('hearJobs'),
    checkWaiting: promiseEffect<{ type: 'jobs.checked' }, undefined>('checkWaiting'),
    sweepChildren: promiseEffect<{ type: 'children.swept' }, { all: boolean }>('sweepChildren'),
  },
  actions: {
    /** Reads the jobs that the member has set aside. `child.ended` follows for each whose outcome came first. */
    readWaiting: (_, _facts: Suspended) => {},
    wakeJob: (_, _facts: ChildEnded) => {},
    answerSwept: () => {},
    reportFailed: sendParent((_, { effect, message }: EffectFailed) => ({
      type: 'stores.lost',
      why: `${effect} failed: ${message}`,
    })),
  },
  guards: { hasFailed: ({ event }, name: string) => event.type === 'effect.failed' && event.effect === name },
});

const idleAfterFailureOf = (name: string) => ({ guard: { type: 'hasFailed', params: name }, target: 'Idle' }) as const;

export const jobWatchMachine = jobWatch.createMachine({
  id: 'job-watch',
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      type: 'parallel',
      tags: 'serving',
      invoke: ongoing('hearJobs'),
      states: {
        Waking: {
          initial: 'Idle',
          states: {
            Idle: { on: { 'survey.made': 'Checking' } },
            Checking: {
              description: 'Wakes the waiting jobs whose child is gone, and removes those that are orphans.',
              invoke: effect('checkWaiting'),
              on: { 'jobs.checked': 'Idle', 'effect.failed': idleAfterFailureOf('checkWaiting') },
            },
          },
          on: {
            'job.suspended': { actions: { type: 'readWaiting', params: fact } },
            'child.ended': { actions: { type: 'wakeJob', params: fact } },
          },
        },
        Sweeping: {
          initial: 'Idle',
          states: {
            Idle: { on: { 'survey.made': 'Removing', 'sweep.requested': 'Removing' } },
            Removing: {
              description: 'Removes the rows and outcomes of children whose parent has ended.',
              invoke: effect('sweepChildren', ({ event }) => ({ all: event.type === 'sweep.requested' })),
              exit: 'answerSwept',
              on: { 'children.swept': 'Idle', 'effect.failed': idleAfterFailureOf('sweepChildren') },
            },
          },
        },
      },
      on: {
        'effect.failed': {
          guard: { type: 'hasFailed', params: 'hearJobs' },
          target: 'Failed',
          actions: { type: 'reportFailed', params: fact },
        },
      },
    },
    Failed: { description: 'No news of jobs comes in. The daemon ends the serving period.' },
  },
});

/**
 * job: the states of a direct post as its sender sees them, and the facts that lead from one to another.
 *
 *   S1  a reply counts in every state, also after a cancel, and nothing that follows changes that
 *   S2  a job that has left its recipient's queue for good is never open again
 *   S3  a confirmation alone is no outcome, because a reader may confirm first and reply later
 *   S4  a waiting job goes on only when it is woken, and a parked one only when it is retried
 *
 * No actor runs this chart, because nobody tracks a job. `judgeJob` works out the state from what is stored, and
 * `test/unit/client/job-chart.test.ts` fails if that is ever another one than the chart's.
 */
import { setup } from 'xstate';

type Fact = 'taken' | 'returned' | 'suspended' | 'woken' | 'parked' | 'retried' | 'confirmed' | 'dropped' | 'removed';
export type JobEvent = { type: `job.${Fact}` | 'reports.stopped' | 'reply.posted' | 'no-reply.posted' };

const held = {
  'job.returned': 'Queued',
  'job.suspended': 'Waiting',
  'job.parked': 'Parked',
  'job.confirmed': '#job.Unanswered.Unknown',
} as const;

export const jobMachine = setup({ types: { events: {} as JobEvent } }).createMachine({
  id: 'job',
  initial: 'Unanswered',
  states: {
    Unanswered: {
      initial: 'Open',
      states: {
        Open: {
          description: 'Its recipient has it. It is removed by a cancel or a purge, or with that recipient.',
          initial: 'Queued',
          states: {
            Queued: { on: { 'job.taken': 'Running', 'job.confirmed': held['job.confirmed'] } },
            Running: { on: { ...held, 'reports.stopped': 'Unknown' } },
            Unknown: {
              description: 'A reader has had it, but none reports that it works on it.',
              on: { ...held, 'job.taken': 'Running' },
            },
            Waiting: { description: 'Its run was suspended until a child has ended.', on: { 'job.woken': 'Queued' } },
            Parked: { on: { 'job.retried': 'Queued', 'job.dropped': '#job.Unanswered.Unknown' } },
          },
          on: { 'job.removed': 'Gone' },
        },
        Unknown: {
          description: 'It is no longer pending, and no post says how it has ended.',
          on: { 'job.removed': 'Gone' },
        },
        Gone: {},
      },
      on: { 'reply.posted': 'Answered', 'no-reply.posted': 'Done' },
    },
    Done: { description: 'Its run had no output.', on: { 'reply.posted': 'Answered' } },
    Answered: { type: 'final' },
  },
});

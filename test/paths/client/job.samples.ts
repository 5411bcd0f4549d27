import { jobMachine } from '../../../src/machines/client/job.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

export const FACTS = [
  ...['taken', 'returned', 'suspended', 'woken', 'parked', 'retried', 'confirmed', 'dropped', 'removed'].map(
    (fact) => `job.${fact}`,
  ),
  'reports.stopped',
  'reply.posted',
  'no-reply.posted',
];

const isIn = (seen, ...states) => states.some((state) => seen.is(`Unanswered.Open.${state}`));
const isHeld = (seen) => isIn(seen, 'Running', 'Unknown');
const isUnanswered = ({ before, after }) => before.is('Unanswered') && after.is('Unanswered');

/** For each state of an open job, whether this step has to lead there. */
const entries = {
  Queued: ({ before, received }) =>
    (isHeld(before) && received('job.returned')) ||
    (isIn(before, 'Waiting') && received('job.woken')) ||
    (isIn(before, 'Parked') && received('job.retried')),
  Running: ({ before, received }) => isIn(before, 'Queued', 'Unknown') && received('job.taken'),
  Unknown: ({ before, received }) => isIn(before, 'Running') && received('reports.stopped'),
  Waiting: ({ before, received }) => isHeld(before) && received('job.suspended'),
  Parked: ({ before, received }) => isHeld(before) && received('job.parked'),
};

export const samples = samplesOf(jobMachine, {
  inputs: { none: undefined },
  events: FACTS.map((type) => ({ type })),
  answers: {},
  abstractContext: () => ({}),
  bounded: {
    'Unanswered.Open.Queued': 'its recipient, or a cancel',
    'Unanswered.Open.Running': 'the timeout of its run',
    'Unanswered.Open.Unknown': 'the broker, which delivers it again',
    'Unanswered.Open.Waiting': 'its child, or a cancel',
    'Unanswered.Open.Parked': 'whoever retries or drops it',
    'Unanswered.Unknown': 'the history, which loses it',
    'Unanswered.Gone': 'nobody: only a late reply can follow',
    Done: 'nobody: only a late reply can follow',
  },
  happyPath: ['Unanswered.Open.Queued', 'Unanswered.Open.Running', 'Answered'],
  invariants: [
    {
      clause: 'S1',
      says: 'a job is answered by a reply in any state, and by nothing else',
      when: ({ before }) => !before.is('Answered'),
      holds: ({ after, received }) => after.is('Answered') === received('reply.posted') || 'it is misjudged',
    },
    {
      clause: 'S1',
      says: 'an unanswered job is done from the notice that its run had no output, until a reply comes',
      when: ({ after }) => !after.is('Answered'),
      holds: ({ before, after, received }) =>
        after.is('Done') === (before.is('Done') || received('no-reply.posted')) || 'it is misjudged',
    },
    {
      clause: 'S2',
      says: 'a job begins in the queue, and is not open again once it has been closed',
      when: ({ before }) => !before.is('Unanswered.Open'),
      holds: ({ before, after }) =>
        (before.begun ? !after.is('Unanswered.Open') : isIn(after, 'Queued')) || 'it would run again',
    },
    {
      clause: 'S2',
      says: 'an unanswered job is gone from its removal on',
      when: isUnanswered,
      holds: ({ before, after, received }) =>
        after.is('Unanswered.Gone') === (before.is('Unanswered.Gone') || received('job.removed')) || 'it is misjudged',
    },
    {
      clause: 'S3',
      says: 'a pending job that is confirmed, or a parked one that is dropped, has no known outcome',
      when: (step) => isUnanswered(step) && step.before.is('Unanswered.Open'),
      holds: ({ before, after, received }) =>
        after.is('Unanswered.Unknown') ===
          (isIn(before, 'Parked') ? received('job.dropped') : !isIn(before, 'Waiting') && received('job.confirmed')) ||
        'its sender gives up too early',
    },
    {
      clause: 'S4',
      says: 'an open job changes its state only by its reader, a wake or a retry',
      when: ({ before, after }) => before.is('Unanswered.Open') && after.is('Unanswered.Open'),
      holds: (step) =>
        Object.entries(entries).every(
          ([state, leadsThere]) => isIn(step.before, state) || isIn(step.after, state) === leadsThere(step),
        ) || 'it is misjudged',
    },
  ],
});

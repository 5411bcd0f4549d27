import type { ContextFrom } from 'xstate';
import { railWaitMachine } from '../../../src/machines/manager/rail-wait.machine.ts';
import { type Invariant, samplesOf } from '../../support/paths/samples.ts';

type Context = ContextFrom<typeof railWaitMachine>;

const ENDS = {
  'rail.answered': ['Answered', 'wait.answered'],
  'rail.refused': ['Refused', 'wait.refused'],
  'rail.unreadable': ['Unreadable', 'wait.unreadable'],
  'rail.denied': ['Denied', 'wait.denied'],
  'effect.failed': ['Failed', 'wait.failed'],
} as const;

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'W1',
    says: 'the first request to the daemon is sent at once, together with starting the timer for the overall deadline',
    when: ({ before }) => !before.begun,
    holds: (step) =>
      (step.started('askRail')?.since === null && step.armed('deadline')) || 'nothing is asked, or nothing bounds it',
  },
  {
    clause: 'W1',
    says: 'a request is repeated only if it got no answer, and only after the pause',
    when: (step) => step.started('askRail') !== undefined && step.before.begun,
    holds: (step) =>
      (step.before.is('Waiting.Resting') && step.elapsed === 'nextGap') || `it follows ${step.fact.type}`,
  },
  {
    clause: 'W1',
    says: 'each request that the daemon does not answer adds one to the count of attempts',
    when: (step) => step.received('rail.silent'),
    holds: ({ before, after, fact }) =>
      (after.context.attempts === before.context.attempts + 1 &&
        after.context.since === fact.since &&
        after.context.leftMs === fact.leftMs) ||
      'it is lost',
  },
  {
    clause: 'W1',
    says: 'a retried request to the daemon measures its deadline from the first attempt, not from the retry',
    when: (step) => step.elapsed === 'nextGap',
    holds: (step) => step.started('askRail')?.since === step.before.context.since || 'it counts anew',
  },
  {
    clause: 'W2',
    says: 'an unanswered request to the daemon is retried after a pause, but not if too little time is left for an answer',
    when: (step) => step.received('rail.silent'),
    holds: (step) => {
      const hasRoom = (step.fact.leftMs as number) >= 100;
      return (
        (step.after.is(hasRoom ? 'Waiting.Resting' : 'Waiting.Spent') && step.armed('nextGap') === hasRoom) ||
        'it does otherwise'
      );
    },
  },
  {
    clause: 'W3',
    says: "waiting for the daemon's answer ends at the deadline, whatever is in progress",
    when: (step) => step.elapsed === 'deadline',
    holds: ({ after }) => (after.is('Silent') && after.status === 'done') || 'it goes on',
  },
  {
    clause: 'W3',
    says: 'no request is sent to the daemon after the wait has ended',
    when: ({ after }) => after.status === 'done',
    holds: (step) => (step.started('askRail') === undefined && !step.armed('nextGap')) || 'something follows',
  },
  {
    clause: 'W4',
    says: 'an answer, a refusal or an error ends the wait for the daemon at once, each with its own result',
    when: (step) => step.received(...Object.keys(ENDS)) && !step.ignored,
    holds: (step) => {
      const [state, type] = ENDS[step.fact.type as keyof typeof ENDS];
      return (step.after.is(state) && step.after.context.outcome.type === type) || 'it ends otherwise';
    },
  },
  {
    clause: 'W4',
    says: "the daemon's answer is passed on unchanged",
    when: (step) => step.received('rail.answered', 'rail.refused', 'rail.denied', 'effect.failed') && !step.ignored,
    holds: ({ after, fact }) => {
      const outcome = after.context.outcome as unknown as Record<string, unknown>;
      if (fact.type === 'rail.answered') return outcome.data === fact.data || 'the answer is lost';
      const reason = (fact.type === 'rail.denied' ? fact.subject : fact.message) as string;
      return String(outcome.message).includes(reason) || 'the reason is lost';
    },
  },
  {
    clause: 'W5',
    says: "if the daemon's reply is missing or unreadable, the error message names the service and the operation that were called",
    when: ({ after }) => after.status === 'done' && (after.is('Silent') || after.is('Unreadable')),
    holds: ({ after }) => {
      const { message } = after.context.outcome as { message: string };
      return (message.includes('ctl.delivery-admin') && message.includes('principalLiveness')) || message;
    },
  },
  {
    clause: 'W5',
    says: 'an attempt that fails without a reason does not erase the earlier reason why the daemon did not answer',
    when: (step) => step.received('rail.silent'),
    holds: ({ before, after, fact }) =>
      after.context.why === (fact.why === '' ? before.context.why : fact.why) || after.context.why,
  },
  {
    clause: 'W5',
    says: 'if the daemon has not answered by the deadline, the result gives the number of attempts and the last reason',
    when: (step) => step.elapsed === 'deadline',
    holds: ({ before, after }) => {
      const outcome = after.context.outcome;
      if (outcome.type !== 'wait.silent') return 'it does not tell';
      const reason = before.context.why === '' ? 'under way' : before.context.why;
      return (outcome.attempts === before.context.attempts && outcome.message.includes(reason)) || outcome.message;
    },
  },
];

export const samples = samplesOf(railWaitMachine, {
  inputs: {
    liveness: {
      rail: 'ctl.delivery-admin',
      op: 'principalLiveness',
      args: { principal: 'manager.i1' },
      waitMs: 60_000,
      firstGapMs: 1_000,
      gapLimitMs: 5_000,
      gapFloorMs: 50,
      attemptMs: 15_000,
    },
  },
  events: [],
  answers: {
    askRail: [
      { type: 'rail.answered', data: { liveness: 'gone' } },
      { type: 'rail.refused', code: 'rail.not-wired', message: 'not wired' },
      { type: 'rail.denied', subject: 'cotal.main.ctl', operation: 'publish' },
      { type: 'rail.unreadable' },
      { type: 'rail.silent', why: 'no-responders', since: 7, leftMs: 59_990 },
      { type: 'rail.silent', why: 'timeout', since: 7, leftMs: 100 },
      { type: 'rail.silent', why: 'timeout', since: 7, leftMs: 99 },
      { type: 'rail.silent', why: 'disconnected', since: 7, leftMs: -3 },
      { type: 'rail.silent', why: '', since: 7, leftMs: -1 },
    ],
  },
  abstractContext: ({ attempts }) => ({ attempts: Math.min(attempts, 2) }),
  happyPath: ['Waiting.Asking', 'Waiting.Resting', 'Waiting.Asking', 'rail.answered → Answered'],
  invariants,
});

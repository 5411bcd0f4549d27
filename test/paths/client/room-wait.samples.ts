import { isDeepStrictEqual } from 'node:util';
import { roomWaitMachine } from '../../../src/machines/client/room-wait.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const [SENDING, GIVEN_UP, PATIENT] = ['Limited.Sending', 'Limited.GivenUp', 'Limited.Waiting.Patient'];
const acts = ({ effects }) => effects.filter((effect) => effect.kind === 'act');
const ranAction = (step, ...actions: string[]) =>
  isDeepStrictEqual(
    acts(step).map(({ action }) => action),
    actions,
  );
const isSetback = (step) =>
  (step.received('room.lacking') && !step.fact.hasAdvanced) ||
  (step.received('line.blocked') && step.before.is(`${PATIENT}.Trying`));

export const samples = samplesOf(roomWaitMachine, {
  inputs: { only: { limit: 'store' } },
  events: [{ type: 'line.blocked' }, { type: 'line.moved' }, { type: 'line.idle' }],
  answers: {
    askRoom: [
      { type: 'room.found', awaited: 'writer', posts: 7, bytes: 9_000 },
      { type: 'room.lacking', awaited: 'writer', hasAdvanced: true },
      { type: 'room.lacking', awaited: 'manager', hasAdvanced: false },
      { type: 'room.denied', bytes: 500, reason: 'the store is full' },
      { type: 'room.unknown' },
    ],
  },
  abstractContext: ({ isOverdue, awaited }) => ({ isOverdue, awaited }),
  happyPath: [SENDING, `line.blocked → ${PATIENT}.Asking`, `${PATIENT}.Trying`, SENDING, 'line.idle → Passed'],
  invariants: [
    {
      clause: 'RW1',
      says: 'the daemon is asked for room when the line is blocked, and after each pause',
      when: (step) => (step.before.is(SENDING) && step.received('line.blocked')) || step.elapsed === 'askAgain',
      holds: (step) => (step.started('askRoom')?.limit === 'store' && ranAction(step)) || 'it sends without asking',
    },
    {
      clause: 'RW1',
      says: 'exactly the room that the daemon has found is admitted',
      when: (step) => step.received('room.found'),
      holds: (step) =>
        (ranAction(step, 'admit') && acts(step)[0].params.posts === 7 && step.after.is(`${PATIENT}.Trying`)) ||
        'it is not',
    },
    {
      clause: 'RW2',
      says: 'without an answer, nothing is sent before a pause',
      when: (step) => step.from === 'askRoom' && step.received('room.unknown', 'effect.failed'),
      holds: (step) => (ranAction(step) && step.armed('tryAgain')) || 'subscribers are flooded',
    },
    {
      clause: 'RW2',
      says: 'after that pause a post is tried',
      when: (step) => step.elapsed === 'tryAgain',
      holds: (step) => (ranAction(step, 'admit') && step.after.is(`${PATIENT}.Trying`)) || 'room is never found',
    },
    {
      clause: 'RW3',
      says: 'every wait has a longest time',
      when: (step) => step.before.is(SENDING) && step.received('line.blocked'),
      holds: (step) => step.armed('longestWait') || 'a slow writer holds the posts for ever',
    },
    {
      clause: 'RW3',
      says: 'no wait is timed at the start, or once a post is stored',
      when: (step) => !step.before.begun || (step.before.is('Limited') && step.received('line.moved')),
      holds: ({ after }) => after.is(SENDING) || 'a line that moves may be refused',
    },
    {
      clause: 'RW3',
      says: 'an advance of the writer renews the patience, but not the longest wait',
      when: (step) => step.received('room.lacking') && step.fact.hasAdvanced,
      holds: (step) =>
        (step.armed('patience') && step.armed('askAgain') && !step.armed('longestWait')) || 'the timers are others',
    },
    {
      clause: 'RW3',
      says: 'the wait is overdue from the end of its patience until that is renewed',
      when: (step) => step.elapsed === 'patience' || step.armed('patience'),
      holds: (step) => step.after.context.isOverdue === (step.elapsed === 'patience') || 'it is not',
    },
    {
      clause: 'RW3',
      says: 'a setback ends a wait that is overdue, and any other goes on after a pause',
      when: isSetback,
      holds: (step) =>
        (step.before.context.isOverdue ? step.after.is(GIVEN_UP) : step.armed('askAgain') && !step.armed('patience')) ||
        'the wait ends too early, or never',
    },
    {
      clause: 'RW3',
      says: 'the cause of a refusal is taken from the last answer',
      when: (step) => step.from === 'askRoom' && !step.received('room.denied'),
      holds: (step) => step.after.context.awaited === (step.fact.awaited ?? 'nobody') || 'the cause is an old one',
    },
    {
      clause: 'RW4',
      says: 'posts for which the store is full are refused with the daemon’s reason, and the others are tried',
      when: (step) => step.received('room.denied'),
      holds: (step) =>
        (ranAction(step, 'refuse', 'admit') &&
          acts(step)[0].params.reason === step.fact.reason &&
          step.after.is(SENDING)) ||
        'they wait in vain',
    },
    {
      clause: 'RW4',
      says: 'the line is refused after the longest wait, and from then on whenever it is blocked',
      when: (step) => step.elapsed === 'longestWait' || (step.before.is(GIVEN_UP) && step.received('line.blocked')),
      holds: (step) => (ranAction(step, 'giveUp', 'admit') && step.after.is(GIVEN_UP)) || 'each post waits anew',
    },
    {
      clause: 'RW5',
      says: 'it ends and reports that when the line is idle or cannot be watched, and not before',
      when: ({ before }) => before.is('Limited'),
      holds: (step) => {
        const isOver = step.received('line.idle') || step.from === 'watchLine';
        const signs = [step.after.status === 'done', step.reported('limit.passed')?.limit === 'store'];
        return signs.every((sign) => sign === isOver) || 'the limit stays, or is lifted too early';
      },
    },
  ],
});

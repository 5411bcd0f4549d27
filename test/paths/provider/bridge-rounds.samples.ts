import { bridgeRoundsMachine } from '../../../src/machines/provider/bridge-rounds.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const goesOn = (step, ...facts) =>
  step.from === 'runRound' && !step.before.context.isStopping && step.received(...facts);
const hasFailed = (step) => goesOn(step, 'round.failed', 'effect.failed');
const pauses = (step, delay) => step.armed(delay) && !step.after.running('awaitWork');

export const samples = samplesOf(bridgeRoundsMachine, {
  inputs: { only: undefined },
  events: [{ type: 'stop.requested' }],
  answers: {
    awaitWork: [{ type: 'work.due' }],
    runRound: [
      { type: 'round.outrun' },
      { type: 'round.ended', lookInMs: 100 },
      { type: 'round.ended', lookInMs: null },
      { type: 'round.failed', code: 'ENOSPC', message: 'no room for one file' },
      { type: 'round.failed', code: 'ENOSPC', message: 'no room for another file' },
      { type: 'round.failed', message: 'no daemon' },
    ],
  },
  abstractContext: ({ why, isStopping }) => ({ why, isStopping }),
  happyPath: ['Resting.Idle', 'Working', 'Resting.Watching', 'Working', 'Resting.Idle'],
  invariants: [
    {
      clause: 'BR1',
      says: 'a round starts when work is due, and after every pause',
      when: (step) => step.received('work.due') || step.elapsed !== undefined,
      holds: ({ after }) => after.running('runRound') || 'the work stays undone',
    },
    {
      clause: 'BR1',
      says: 'the messages of a flow gather before the next round',
      when: (step) => goesOn(step, 'round.outrun'),
      holds: (step) => pauses(step, 'gatherFor') || 'each message costs a round',
    },
    {
      clause: 'BR2',
      says: 'while entries wait, the next round comes with new work or at the time that the last one named',
      when: (step) => goesOn(step, 'round.ended') && step.fact.lookInMs !== null,
      holds: (step) =>
        (step.armed('lookAgain') && step.after.context.waitMs === 100 && step.after.running('awaitWork')) ||
        'a confirmation or a delivery is noticed late',
    },
    {
      clause: 'BR2',
      says: 'without entries, only new work starts a round',
      when: (step) => !step.before.begun || (goesOn(step, 'round.ended') && step.fact.lookInMs === null),
      holds: (step) => (step.after.running('awaitWork') && !step.armed('lookAgain')) || 'it polls, or is deaf',
    },
    {
      clause: 'BR3',
      says: 'every failure is followed by a pause in which no work is awaited',
      when: (step) => hasFailed(step) || (step.from === 'awaitWork' && step.received('effect.failed')),
      holds: (step) => pauses(step, 'tryAgain') || 'a sender sets the rate of the attempts',
    },
    {
      clause: 'BR4',
      says: 'a problem is logged unless it is that of the round before',
      when: hasFailed,
      holds: ({ before, after, fact, effects }) => {
        const kind = fact.code ?? fact.message;
        const isTold = effects.some(({ action }) => action === 'tellHeldUp');
        return (isTold === (before.context.why !== kind) && after.context.why === kind) || 'it is hidden, or repeated';
      },
    },
    {
      clause: 'BR4',
      says: 'a round that succeeds ends the problem',
      when: (step) => goesOn(step, 'round.ended', 'round.outrun'),
      holds: ({ after }) => after.context.why === null || 'its return would not be logged',
    },
    {
      clause: 'BR5',
      says: 'a stop lets a running round go on, and otherwise ends the machine at once',
      when: (step) => step.received('stop.requested'),
      holds: ({ before, after }) =>
        (before.is('Working') ? after.running('runRound') && after.context.isStopping : after.status === 'done') ||
        'a round is cut off, or the stop is lost',
    },
    {
      clause: 'BR5',
      says: 'after a stop, the machine ends with its round',
      when: (step) => step.from === 'runRound' && step.before.context.isStopping,
      holds: ({ after }) => after.status === 'done' || 'it goes on',
    },
  ],
});

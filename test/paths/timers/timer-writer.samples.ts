import type { ContextFrom } from 'xstate';
import { timerWriterMachine } from '../../../src/machines/timers/timer-writer.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type WriterStep = Step<ContextFrom<typeof timerWriterMachine>>;

const actionOf = ({ effects }: WriterStep, action: string) =>
  effects.find((effect) => effect.kind === 'act' && effect.action === action);
const isLost = (step: WriterStep) =>
  step.before.is('Working') && (step.received('writer.lost', 'effect.failed') || step.elapsed === 'dialLimit');

export const samples = samplesOf(timerWriterMachine, {
  inputs: { only: undefined },
  events: [{ type: 'writer.running' }, { type: 'writer.lost', why: 'the connection was closed' }],
  answers: {},
  abstractContext: ({ failures }) => ({ failed: failures > 0 }),
  happyPath: ['Working.Dialing', 'Working.Running.Fresh', 'Working.Running.Steady'],
  bounded: { 'Working.Running.Steady': 'nobody: it is where it is good to be' },
  invariants: [
    {
      clause: 'T1',
      says: 'the timer service begins by connecting to the broker, with a timeout',
      when: ({ before }) => !before.begun,
      holds: (step) =>
        (step.after.is('Working.Dialing') && step.started('writeTimers') !== undefined && step.armed('dialLimit')) ||
        'it begins elsewhere',
    },
    {
      clause: 'T4',
      says: 'the timer service goes from connecting to running once it pulls timer requests from the broker',
      when: (step) => step.before.is('Working.Dialing') && step.received('writer.running'),
      holds: (step) =>
        (step.after.is('Working.Running.Fresh') && step.armed('steady') && !step.stopped('writeTimers')) ||
        'it is not running',
    },
    {
      clause: 'T4',
      says: 'if the timer service fails or loses its connection, it logs the reason and pauses before it reconnects',
      when: isLost,
      holds: (step) => {
        const down = actionOf(step, 'tellDown');
        if (down === undefined) return 'it is not told';
        if (!JSON.stringify(down).includes('"why":"')) return 'it is told without a reason';
        return (
          (step.after.is('BackingOff') && step.armed('dialAgain') && !step.after.running('writeTimers')) || 'it goes on'
        );
      },
    },
    {
      clause: 'T4',
      says: 'after the retry pause, the timer service tries to connect to the broker again',
      when: (step) => step.elapsed === 'dialAgain',
      holds: (step) =>
        (step.after.is('Working.Dialing') && step.started('writeTimers') !== undefined) || 'nobody dials',
    },
    {
      clause: 'T4',
      says: 'every failure of the timer service raises its failure count by one, so that its retry pauses get longer',
      when: ({ before, after }) => before.begun && !after.is('Working.Running.Steady'),
      holds: (step) =>
        step.after.context.failures === step.before.context.failures + (isLost(step) ? 1 : 0) || 'the count is wrong',
    },
    {
      clause: 'T4',
      says: 'after the timer service has run for some time without a failure, its backoff is reset',
      when: (step) => step.elapsed === 'steady',
      holds: ({ after }) => (after.is('Working.Running.Steady') && after.context.failures === 0) || 'it does not',
    },
    {
      clause: 'T4',
      says: 'the timer service logs its recovery when it reconnects after a failure, but not at a clean start',
      when: (step) => step.received('writer.running'),
      holds: (step) =>
        (actionOf(step, 'tellAgain') !== undefined) ===
          (step.before.is('Working.Dialing') && step.before.context.failures > 0) || 'it is told wrongly',
    },
  ],
});

import { resumptionMachine } from '../../../src/machines/manager/resumption.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const failed = { type: 'resumption.failed', message: 'no answer in time' };
const found = (...agents) => ({ type: 'abandoned.found', agents });
const isLogged = ({ effects }) => effects.some(({ action }) => action === 'tellFailure');

export const samples = samplesOf(resumptionMachine, {
  inputs: { only: undefined },
  events: [],
  answers: {
    findAbandoned: [named('one', found({ principal: 'local.bob', uid: 'first' })), named('none', found()), failed],
    retireAbandoned: [{ type: 'abandoned.retired' }, failed],
  },
  abstractContext: ({ failures }) => ({ failures: Math.min(failures, 4) }),
  happyPath: ['Looking', 'Retiring', 'Resting'],
  invariants: [
    {
      clause: 'RU1',
      says: 'a manager looks for abandoned retirements at once, and after every pause',
      when: (step) => !step.before.begun || step.elapsed !== undefined,
      holds: (step) => step.started('findAbandoned') !== undefined || 'it does not look',
    },
    {
      clause: 'RU1',
      says: 'a manager resumes the retirement of exactly the lifecycles that it has found',
      when: (step) => step.received('abandoned.found'),
      holds: ({ fact, started }) =>
        started('retireAbandoned')?.agents[0]?.uid === fact.agents[0]?.uid || 'it retires others',
    },
    {
      clause: 'RU2',
      says: 'a failure to resume a retirement is logged and counted, and a pause follows',
      when: (step) => step.received('resumption.failed', 'effect.failed'),
      holds: (step) =>
        (isLogged(step) &&
          step.armed('lookAgain') &&
          step.after.context.failures === step.before.context.failures + 1) ||
        'it does otherwise',
    },
    {
      clause: 'RU2',
      says: 'once no abandoned retirement is left, the pause is the shortest again',
      when: (step) =>
        step.received('abandoned.retired') || (step.received('abandoned.found') && step.fact.agents.length === 0),
      holds: (step) => (step.armed('lookAgain') && step.after.context.failures === 0) || 'it is not',
    },
  ],
});

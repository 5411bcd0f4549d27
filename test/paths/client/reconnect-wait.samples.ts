import { reconnectWaitMachine } from '../../../src/machines/client/reconnect-wait.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const actions = ({ effects }): string =>
  effects.flatMap((effect) => (effect.kind === 'act' ? effect.action : [])).join();

export const samples = samplesOf(reconnectWaitMachine, {
  inputs: { only: undefined },
  events: [{ type: 'connection.lost' }, { type: 'connection.restored' }],
  answers: {},
  abstractContext: () => ({}),
  bounded: {
    Connected: 'the next loss, or the client, which stops it',
    GivenUp: 'the reconnect, or the client, which stops it',
  },
  happyPath: ['Connected', 'connection.lost → Holding', 'connection.restored → Recovering', 'Connected'],
  invariants: [
    {
      clause: 'RC1',
      says: 'it starts as connected, and holds no post',
      when: ({ before }) => !before.begun,
      holds: (step) => (step.after.is('Connected') && actions(step) === '') || 'posts wait for nothing',
    },
    {
      clause: 'RC1',
      says: 'each loss of a working connection holds the posts, for a limited time',
      when: (step) => step.before.tagged('serving') && step.received('connection.lost'),
      holds: (step) => (actions(step) === 'hold' && step.armed('patience')) || 'they are sent into nothing',
    },
    {
      clause: 'RC1',
      says: 'the posts go on as soon as the connection is back, also after the wait was given up',
      when: (step) => step.before.begun && !step.before.tagged('serving') && step.received('connection.restored'),
      holds: (step) => (actions(step) === 'resume' && step.armed('recovery')) || 'they wait in vain',
    },
    {
      clause: 'RC2',
      says: 'the posts that wait fail when the patience is over',
      when: (step) => step.elapsed === 'patience',
      holds: (step) => (actions(step) === 'giveUp' && step.after.is('GivenUp')) || 'they wait for ever',
    },
    {
      clause: 'RC3',
      says: 'the repeats end some time after the reconnect',
      when: (step) => step.elapsed === 'recovery',
      holds: (step) =>
        (actions(step) === 'endRecovery' && step.after.is('Connected')) || 'a broker that hangs is missed',
    },
  ],
});

import { replacementMachine } from '../../../src/machines/launcher/replacement.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { done, ending } from './steps.ts';

const unready = { type: 'step.unready', message: 'it has no leader' };
const LIMITS = ['joinLimit', 'catchUpLimit'];

export const samples = samplesOf(replacementMachine, {
  inputs: { replacement: undefined },
  events: [],
  answers: {
    checkNewNode: done,
    lookAtPeers: [{ type: 'peer.removable' }, { type: 'peer.absent' }, unready],
    removePeer: [...done, unready],
    saveServers: done,
    countReplicas: [{ type: 'replicas.current' }, { type: 'replicas.behind' }],
  },
  clamp: ({ isDue }) => ({ isDue }),
  happy: ['Checking', 'Joining.Looking', 'Joining.Removing', 'Saving', 'Replicating.Counting', 'Replaced'],
  promises: [
    {
      clause: 'RP1',
      says: 'the lost node is removed from the cluster exactly when a check has found that safe and needed',
      when: (step) => step.started('removePeer') !== undefined || step.heard('peer.removable'),
      holds: (step) => (step.started('removePeer') !== undefined && step.heard('peer.removable')) || step.fact.type,
    },
    {
      clause: 'RP2',
      says: 'the new server list is saved exactly when the lost node has left the cluster',
      when: (step) => !step.ignored,
      holds: (step) => {
        const isGone = step.heard('peer.absent') || (step.from === 'removePeer' && step.heard('step.done'));
        return (step.started('saveServers') !== undefined) === isGone || step.fact.type;
      },
    },
    {
      clause: 'RP3',
      says: 'a cluster that is not ready is asked again after a pause, and fails the run once the time is up',
      when: (step) => step.heard('step.unready'),
      holds: ({ before, after }) =>
        (before.context.isDue
          ? after.is('Failed') && after.context.reason === unready.message
          : after.is('Joining.Resting')) || 'it does otherwise',
    },
    {
      clause: 'RP3',
      says: 'an expired time limit is remembered, and does not cut off a request in progress',
      when: (step) => LIMITS.includes(step.elapsed),
      holds: ({ after, effects }) => (after.context.isDue && effects.length === 0) || 'it does otherwise',
    },
    {
      clause: 'RP3',
      says: 'the wait for the cluster and the wait for the replicas each start with their full time limit',
      when: (step) => ['checkNewNode', 'saveServers'].includes(step.from) && step.heard('step.done'),
      holds: (step) =>
        (!step.after.context.isDue && step.armed(LIMITS[step.from === 'checkNewNode' ? 0 : 1])) || 'it does not',
    },
    {
      clause: 'RP4',
      says: 'replicas that are behind are counted again after a pause, until the time is up',
      when: (step) => step.heard('replicas.behind'),
      holds: ({ before, after }) => after.is(before.context.isDue ? 'Behind' : 'Replicating.Resting') || 'they are not',
    },
    {
      clause: 'RP4',
      says: 'the run ends as replaced exactly when no replica is behind',
      when: (step) => step.after.is('Replaced') || step.heard('replicas.current'),
      holds: (step) => (step.after.is('Replaced') && step.heard('replicas.current')) || step.fact.type,
    },
    ...ending('RP5', {}),
  ],
});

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
  abstractContext: ({ isDue }) => ({ isDue }),
  happyPath: ['Checking', 'Joining.Looking', 'Joining.Removing', 'Saving', 'Replicating.Counting', 'Replaced'],
  invariants: [
    {
      clause: 'RP1',
      says: 'a lost node is removed from the cluster only after a check found that it can safely be removed',
      when: (step) => step.started('removePeer') !== undefined || step.received('peer.removable'),
      holds: (step) => (step.started('removePeer') !== undefined && step.received('peer.removable')) || step.fact.type,
    },
    {
      clause: 'RP2',
      says: "the settings get the new node's address as soon as the lost node has left the cluster, and not before",
      when: (step) => !step.ignored,
      holds: (step) => {
        const isGone = step.received('peer.absent') || (step.from === 'removePeer' && step.received('step.done'));
        return (step.started('saveServers') !== undefined) === isGone || step.fact.type;
      },
    },
    {
      clause: 'RP3',
      says: 'a node replacement asks a cluster that is not ready again after a pause, and fails once its time limit has expired',
      when: (step) => step.received('step.unready'),
      holds: ({ before, after }) =>
        (before.context.isDue
          ? after.is('Failed') && after.context.reason === unready.message
          : after.is('Joining.Resting')) || 'it does otherwise',
    },
    {
      clause: 'RP3',
      says: 'when the time limit for replacing a cluster node expires, the request in progress is not cancelled',
      when: (step) => LIMITS.includes(step.elapsed),
      holds: ({ after, effects }) => (after.context.isDue && effects.length === 0) || 'it does otherwise',
    },
    {
      clause: 'RP3',
      says: "a node replacement's wait for the cluster and its wait for the replicas each get their own full time limit",
      when: (step) => ['checkNewNode', 'saveServers'].includes(step.from) && step.received('step.done'),
      holds: (step) =>
        (!step.after.context.isDue && step.armed(LIMITS[step.from === 'checkNewNode' ? 0 : 1])) || 'it does not',
    },
    {
      clause: 'RP4',
      says: 'after a node is replaced, replicas that are behind are checked again after a pause, until the time limit expires',
      when: (step) => step.received('replicas.behind'),
      holds: ({ before, after }) => after.is(before.context.isDue ? 'Behind' : 'Replicating.Resting') || 'they are not',
    },
    {
      clause: 'RP4',
      says: 'a node replacement succeeds as soon as all replicas have caught up, and not before',
      when: (step) => step.after.is('Replaced') || step.received('replicas.current'),
      holds: (step) => (step.after.is('Replaced') && step.received('replicas.current')) || step.fact.type,
    },
    ...ending('RP5', 'replacing a cluster node', {}),
  ],
});

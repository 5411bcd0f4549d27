/**
 * replacement: gives the streams of a lost node to a new one. The cluster keeps them for the lost node until it is told
 * to remove that peer.
 *
 *   RP1  the lost peer is removed only directly after a look at the cluster has shown that this is safe and needed
 *   RP2  the settings name the new node only once the lost one is no peer
 *   RP3  a cluster that is not ready is asked again until the time is up; a request under way is not cut off
 *   RP4  it ends as replaced only when no replica is behind, and as behind only when the time is up
 *   RP5  any other failure ends the run
 *
 * Every run begins with what the cluster says, so an interrupted one can be repeated.
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect, providedDelay } from '../effects.ts';

type Done = { type: 'step.done' };
/** It may succeed later, for example after an election. */
export type Unready = { type: 'step.unready'; message: string };
export type PeerFact = { type: 'peer.removable' } | { type: 'peer.absent' };
type ReplicasFact = { type: 'replicas.current' } | { type: 'replicas.behind' };
type ReplacementEvent = Done | Unready | PeerFact | ReplicasFact | EffectFailed;

interface ReplacementContext {
  /** Whether the time of the present wait is up. */
  readonly isDue: boolean;
  /** Why the run failed. */
  readonly reason: string | null;
}

const replacement = setup({
  types: {
    context: {} as ReplacementContext,
    events: {} as ReplacementEvent,
    output: {} as Pick<ReplacementContext, 'reason'>,
  },
  actors: {
    checkNewNode: promiseEffect<Done, undefined>('checkNewNode'),
    lookAtPeers: promiseEffect<PeerFact | Unready, undefined>('lookAtPeers'),
    removePeer: promiseEffect<Done | Unready, undefined>('removePeer'),
    saveServers: promiseEffect<Done, undefined>('saveServers'),
    countReplicas: promiseEffect<ReplicasFact, undefined>('countReplicas'),
  },
  actions: {
    keepDue: assign({ isDue: true }),
    forgetDue: assign({ isDue: false }),
    keepReason: assign((_, { message }: { message: string }) => ({ reason: message })),
  },
  guards: { isDue: ({ context }) => context.isDue },
  delays: { askAgain: 250, joinLimit: providedDelay, catchUpLimit: providedDelay },
});

export const replacementMachine = replacement.createMachine({
  id: 'replacement',
  context: { isDue: false, reason: null },
  initial: 'Checking',
  on: { ...ignoreLateErrors, 'effect.failed': { target: '.Failed', actions: { type: 'keepReason', params: fact } } },
  states: {
    Checking: {
      description: 'Fails unless the mesh has a cluster, and the new node runs and accepts its keys.',
      invoke: effect('checkNewNode'),
      on: { 'step.done': 'Joining' },
    },
    Joining: {
      after: { joinLimit: { actions: 'keepDue' } },
      exit: 'forgetDue',
      initial: 'Looking',
      on: {
        'step.unready': [
          { guard: 'isDue', target: 'Failed', actions: { type: 'keepReason', params: fact } },
          { target: '.Resting' },
        ],
      },
      states: {
        Looking: {
          description: 'Fails if the lost node answers, or if too few nodes would be left.',
          invoke: effect('lookAtPeers'),
          on: { 'peer.removable': 'Removing', 'peer.absent': '#replacement.Saving' },
        },
        Removing: { invoke: effect('removePeer'), on: { 'step.done': '#replacement.Saving' } },
        Resting: { after: { askAgain: 'Looking' } },
      },
    },
    Saving: { invoke: effect('saveServers'), on: { 'step.done': 'Replicating' } },
    Replicating: {
      after: { catchUpLimit: { actions: 'keepDue' } },
      initial: 'Counting',
      states: {
        Counting: {
          invoke: effect('countReplicas'),
          on: {
            'replicas.current': '#replacement.Replaced',
            'replicas.behind': [{ guard: 'isDue', target: '#replacement.Behind' }, { target: 'Resting' }],
          },
        },
        Resting: { after: { askAgain: 'Counting' } },
      },
    },
    Replaced: { type: 'final' },
    Behind: { description: 'The node is replaced, but has not caught up yet.', type: 'final' },
    Failed: { type: 'final' },
  },
  output: ({ context: { reason } }) => ({ reason }),
});

/**
 * reading: whether an agent's loop may pull copies and surface posts now. A loop that keeps up stays in `Pulling`, so a
 * post costs no transition. The posts themselves are in `src/client/reading/receiver.ts`.
 *
 *   I1  however a read ends, its unconfirmed copies go back to the broker before the next one begins
 *   I2  copies that waited in the client, or through a reconnect, go back without surfacing: they may have been withdrawn
 *   I3  without a connection nothing surfaces: the broker may have cut it because the grant was narrowed
 *   I4  nothing surfaces while copies are out of order
 *   I5  after a lost pull the consumer is checked. A following loop tries for ever, any other three times
 *   I6  only its loop or a close ends a read. A failure waits for the loop to ask, so a post that is being handled is kept
 *   I7  copies whose delivery the broker has forgotten are pulled again, also while the loop asks for no post
 */
import { assign, type EventObject, not, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  promiseEffect,
  reasonOf,
} from '../effects.ts';
import { demandMachine } from './demand.machine.ts';

/** The copies are where they belong: at the broker, or in order in the client. */
export type CopiesFact = { type: 'copies.settled' };
export type ConsumerFact = { type: 'consumer.checked' } | { type: 'consumer.gone'; reason: string };

export type ReadingEvent =
  | CopiesFact
  | ConsumerFact
  | EffectFailed
  | { type: 'read.requested'; follow: boolean }
  | { type: 'read.ended' }
  | { type: 'close.requested' }
  | { type: 'connection.lost' }
  | { type: 'connection.restored' }
  | { type: 'pull.lost' }
  | { type: 'copies.stale' }
  /** The broker has moved a returned copy behind the others, as it does when it ends a waiting pull. */
  | { type: 'copies.shuffled' }
  /** The broker has crashed just after a delivery, and takes no confirmation until it has made that delivery again. */
  | { type: 'copies.forgotten' };

export interface ReadingContext {
  readonly connected: boolean;
  readonly follow: boolean;
  /** Pulls of this read that were lost. */
  readonly failures: number;
  /** Why the consumer cannot be used; empty unless the broker has said so. */
  readonly why: string;
}

const MOST_LOSSES = 3;

const reading = setup({
  types: {
    context: {} as ReadingContext,
    events: {} as ReadingEvent,
    tags: {} as 'serving' | 'surfacing' | 'pulling' | 'failed',
  },
  actors: {
    demand: demandMachine,
    extendCopies: callbackEffect<EventObject, undefined>('extendCopies'),
    returnAhead: promiseEffect<CopiesFact, undefined>('returnAhead'),
    returnAll: promiseEffect<CopiesFact, undefined>('returnAll'),
    sortCopies: promiseEffect<CopiesFact, undefined>('sortCopies'),
    reclaimCopies: promiseEffect<CopiesFact, undefined>('reclaimCopies'),
    checkConsumer: promiseEffect<ConsumerFact, { follow: boolean }>('checkConsumer'),
    settleCopies: promiseEffect<CopiesFact, undefined>('settleCopies'),
  },
  actions: {
    begin: assign((_, { follow }: { follow: boolean }) => ({ follow, failures: 0, why: '' })),
    keepConnected: assign({ connected: true }),
    keepDisconnected: assign({ connected: false }),
    keepWhy: assign((_, { reason }: { reason: string }) => ({ why: reason })),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
  },
  guards: {
    isConnected: ({ context }) => context.connected,
    isFollowing: ({ context }) => context.follow,
    mayPullAgain: ({ context }) => context.follow || context.failures < MOST_LOSSES,
  },
  /** `reconnectWait` is as long as a waiting pull may miss its heartbeats. */
  delays: { pullAgain: 250, reconnectWait: 9_000 },
});

const failed = {
  target: '.Failed',
  actions: { type: 'keepWhy', params: (failure: { event: EventObject }) => ({ reason: reasonOf(failure) }) },
} as const;
const lostPull = { target: 'Checking', actions: 'countFailure' } as const;
const checked = [{ guard: 'mayPullAgain', target: 'Pausing' }, { target: '#reading.Reading.Failed' }] as const;

export const readingMachine = reading.createMachine({
  id: 'reading',
  context: { connected: true, follow: false, failures: 0, why: '' },
  initial: 'Idle',
  on: {
    ...ignoreLateErrors,
    'connection.lost': { actions: 'keepDisconnected' },
    'connection.restored': { actions: 'keepConnected' },
  },
  states: {
    Idle: {
      tags: 'serving',
      on: {
        'read.requested': [
          { guard: 'isConnected', target: 'Reading', actions: { type: 'begin', params: fact } },
          { target: 'Reading.Offline', actions: { type: 'begin', params: fact } },
        ],
        'close.requested': 'Closing',
      },
    },

    Reading: {
      invoke: [
        { id: 'demand', src: 'demand', onError: failed },
        { id: 'extendCopies', src: 'extendCopies', onError: failed },
      ],
      initial: 'Online',
      states: {
        Online: {
          initial: 'Pulling',
          states: {
            Pulling: {
              description: 'The loop pulls copies when it is asked for a post.',
              tags: ['surfacing', 'pulling'],
              on: {
                'copies.stale': 'Returning',
                'copies.shuffled': 'Sorting',
                'copies.forgotten': 'Reclaiming',
                'pull.lost': lostPull,
              },
            },
            Returning: {
              invoke: effect('returnAhead'),
              on: { 'copies.settled': 'Pulling', 'effect.failed': lostPull },
            },
            Sorting: {
              invoke: effect('sortCopies'),
              on: { 'copies.settled': 'Pulling', 'effect.failed': lostPull },
            },
            Reclaiming: {
              invoke: effect('reclaimCopies'),
              on: { 'copies.settled': 'Pulling', 'effect.failed': lostPull },
            },
            Checking: {
              invoke: effect('checkConsumer', ({ context }) => ({ follow: context.follow })),
              on: {
                'consumer.checked': checked,
                'effect.failed': checked,
                'consumer.gone': { target: '#reading.Reading.Failed', actions: { type: 'keepWhy', params: fact } },
              },
            },
            Pausing: { description: 'Only live posts surface.', tags: 'surfacing', after: { pullAgain: 'Pulling' } },
          },
          on: { 'connection.lost': { target: 'Offline', actions: 'keepDisconnected' } },
        },
        Offline: {
          description: 'A pull does not survive a reconnect, and the broker does not report that.',
          initial: 'Waiting',
          states: {
            Waiting: { after: { reconnectWait: { guard: not('isFollowing'), target: 'Overdue' } } },
            Overdue: { tags: 'failed' },
          },
          on: { 'connection.restored': { target: 'Online.Returning', actions: 'keepConnected' } },
        },
        Failed: { tags: 'failed' },
      },
      on: { 'read.ended': 'Ending', 'close.requested': 'Closing' },
    },

    Ending: {
      invoke: effect('returnAll'),
      on: { 'copies.settled': 'Idle', 'effect.failed': 'Idle', 'close.requested': 'Closing' },
    },

    Closing: {
      description: 'Unconfirmed copies go back, and late copies of confirmed posts are confirmed.',
      invoke: effect('settleCopies'),
      on: { 'copies.settled': 'Closed', 'effect.failed': 'Closed' },
    },
    Closed: { type: 'final' },
  },
});

/**
 * connection: an agent's connection to the broker. The driver reconnects by itself; this says when that can be relied on.
 *
 *   N1  the connection is reported as lost at once, and as restored only when the broker has answered a ping that was
 *       sent after the subscriptions
 *   N2  before it is given up for a newer credential it is reported as lost, so that nothing new is sent on it
 *   N3  a connection that is closed for good is reported once, with the reason
 */
import { raise, sendParent, setup } from 'xstate';
import { callbackEffect, type EffectFailed, effect, ignoreLateErrors, promiseEffect, reasonOf } from '../effects.ts';

export type SocketFact =
  | { type: 'socket.lost' }
  | { type: 'socket.reconnected' }
  | { type: 'socket.closed'; reason: string }
  /** Only a newer credential allows what the agent wants to do. */
  | { type: 'renewal.requested' };
export type PingFact = { type: 'ping.answered' };
export type DropFact = { type: 'socket.dropped' };
export type ConnectionEvent = SocketFact | PingFact | DropFact | EffectFailed;

export type ConnectionReport =
  | { type: 'connection.lost' }
  /** The connection is back, possibly to another server, which has processed all subscriptions. */
  | { type: 'connection.restored' }
  | { type: 'connection.closed'; reason: string };

const connection = setup({
  types: { context: {} as Record<string, never>, events: {} as ConnectionEvent },
  actors: {
    watchSocket: callbackEffect<SocketFact, undefined>('watchSocket'),
    ping: promiseEffect<PingFact, undefined>('ping'),
    dropSocket: promiseEffect<DropFact, undefined>('dropSocket'),
  },
  actions: {
    broken: raise(({ event }): ConnectionEvent => ({ type: 'socket.closed', reason: reasonOf({ event }) })),
    report: sendParent((_, report: ConnectionReport) => report),
    /** Bound by the client: lets the calls go on that wait for a newer credential. */
    endRenewal: () => {},
  },
  delays: { pingAgain: 1_000 },
});

const reportLost = { type: 'report', params: { type: 'connection.lost' } } as const;

export const connectionMachine = connection.createMachine({
  id: 'connection',
  context: {},
  initial: 'Open',
  on: { ...ignoreLateErrors },
  states: {
    Open: {
      invoke: { id: 'watchSocket', src: 'watchSocket', onError: { actions: 'broken' } },
      initial: 'Up',
      states: {
        Up: {
          tags: 'serving',
          on: {
            'socket.lost': { target: 'Down', actions: reportLost },
            'renewal.requested': { target: 'Renewing', actions: reportLost },
          },
        },
        Down: {
          description: 'The driver dials again, with the newest credential.',
          on: { 'socket.reconnected': 'Proving' },
        },
        Proving: {
          description: 'The broker refuses a subscription before it answers a later ping.',
          invoke: effect('ping'),
          on: {
            'ping.answered': {
              target: 'Up',
              actions: [{ type: 'report', params: { type: 'connection.restored' } }, 'endRenewal'],
            },
            'effect.failed': 'Unproved',
            'socket.lost': 'Down',
            'renewal.requested': 'Renewing',
          },
        },
        Unproved: { after: { pingAgain: 'Proving' }, on: { 'socket.lost': 'Down' } },
        Renewing: {
          description: 'Copies and confirmations that are on their way arrive first.',
          invoke: effect('dropSocket'),
          on: { 'socket.dropped': 'Down', 'socket.lost': 'Down', 'effect.failed': 'Unproved' },
        },
      },
      on: {
        'socket.closed': {
          target: 'Closed',
          actions: { type: 'report', params: ({ event }) => ({ type: 'connection.closed', reason: event.reason }) },
        },
      },
    },
    Closed: { type: 'final' },
  },
});

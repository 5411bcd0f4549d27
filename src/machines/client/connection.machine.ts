/**
 * connection: an agent's connection to the broker. The driver reconnects by itself; this says when that can be relied on.
 *
 *   N1  the connection is reported as lost at once, and as restored only when the broker has answered a ping that was
 *       sent after the subscriptions
 *   N2  before it is given up for a newer credential it is reported as lost, so that nothing new is sent on it
 *   N3  a connection that is closed for good is reported once, with the reason
 *   N4  a line that is quiet or leaves a request unanswered is pinged, and its socket is dropped if it stands still
 *   N5  calls wait for a renewal while it has the tag `renewing`, and each of its steps has the timeout of a request
 *   N6  a refused credential is read again until a new one comes, as after a narrowed grant, but only for a limited time. That
 *       is a time and no number of attempts, because the pace of reconnects depends on TLS, the servers and the network
 *   N7  that time outlasts a grant's wait for a daemon. But the agent may as well be retired, so it soon counts as `shutOut`
 */
import { assign, raise, sendParent, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  ignoreLateErrors,
  promiseEffect,
  providedDelay,
  reasonOf,
} from '../effects.ts';

export type SocketFact =
  | { type: 'socket.lost' }
  | { type: 'socket.reconnected' }
  | { type: 'socket.closed'; reason: string }
  /** No byte has come for a while, or a request has stalled. */
  | { type: 'line.doubted' }
  /** The broker has refused a credential that may be replaced. */
  | { type: 'credential.refused' }
  /** Only a newer credential allows what the agent wants to do. */
  | { type: 'renewal.requested' };
export type PingFact = { type: 'ping.answered' } | { type: 'ping.stalled' } | { type: 'ping.disconnected' };
export type SettleFact = { type: 'line.settled' };
export type DropFact = { type: 'socket.dropped' };
/** Whether there is a newer credential than the one that was refused last. */
export type RereadFact = { type: 'credential.renewed' } | { type: 'credential.unchanged' };
export type ConnectionEvent = SocketFact | RereadFact | PingFact | SettleFact | DropFact | EffectFailed;

export type ConnectionReport =
  | { type: 'connection.lost' }
  /** The connection is back, possibly to another server, which has processed all subscriptions. */
  | { type: 'connection.restored' }
  | { type: 'connection.closed'; reason: string };

export interface ConnectionContext {
  /** The broker has refused more than once since the connection was lost. The first refusal may be of an outdated credential. */
  readonly isRefusedAgain: boolean;
}

/** A line is dead if it stands still for this long during a ping. It is no delay, because bytes that move put it off. */
const DEAD_MS = 10_000;

const connection = setup({
  types: { context: {} as ConnectionContext, events: {} as ConnectionEvent },
  actors: {
    watchSocket: callbackEffect<SocketFact, undefined>('watchSocket'),
    ping: promiseEffect<PingFact, { stillMs: number }>('ping'),
    settleLine: promiseEffect<SettleFact, undefined>('settleLine'),
    dropSocket: promiseEffect<DropFact, undefined>('dropSocket'),
    rereadCredential: promiseEffect<RereadFact, undefined>('rereadCredential'),
  },
  actions: {
    broken: raise(({ event }): ConnectionEvent => ({ type: 'socket.closed', reason: reasonOf({ event }) })),
    report: sendParent((_, report: ConnectionReport) => report),
    keepRefusedAgain: assign({ isRefusedAgain: true }),
    forgetRefusals: assign({ isRefusedAgain: false }),
    /** Bound by the client: it closes the connection, with the last refusal as the reason. */
    giveUp: (_) => {},
  },
  guards: { isRefusedAgain: ({ context }) => context.isRefusedAgain },
  delays: { pingAgain: 1_000, newCredential: 15_000, lateCredential: 55_000, timeout: providedDelay },
});

const reportLost = { type: 'report', params: { type: 'connection.lost' } } as const;
const ping = effect('ping', () => ({ stillMs: DEAD_MS }));
const DOWN = '#connection.Open.Down';
const DEAD = '#connection.Open.Dead';
const UNPROVED = '#connection.Open.Unproved';
const proof = {
  'ping.answered': {
    target: '#connection.Open.Up',
    actions: { type: 'report', params: { type: 'connection.restored' } },
  },
  'ping.stalled': DEAD,
  'ping.disconnected': UNPROVED,
  'effect.failed': UNPROVED,
  'socket.lost': DOWN,
  'renewal.requested': '#connection.Open.Renewing.Settling',
} as const;

export const connectionMachine = connection.createMachine({
  id: 'connection',
  context: { isRefusedAgain: false },
  initial: 'Open',
  on: { ...ignoreLateErrors },
  states: {
    Open: {
      invoke: { id: 'watchSocket', src: 'watchSocket', onError: { actions: 'broken' } },
      initial: 'Up',
      states: {
        Up: {
          tags: 'serving',
          initial: 'Trusted',
          states: {
            Trusted: { on: { 'line.doubted': 'Doubted' } },
            Doubted: {
              invoke: ping,
              on: {
                'ping.answered': 'Trusted',
                'ping.stalled': { target: DEAD, actions: reportLost },
                'ping.disconnected': 'Trusted',
                'effect.failed': 'Trusted',
              },
            },
          },
          on: {
            'socket.lost': { target: 'Down', actions: reportLost },
            'renewal.requested': { target: 'Renewing', actions: reportLost },
          },
        },
        Dead: {
          invoke: effect('dropSocket'),
          on: { 'socket.dropped': 'Down', 'socket.lost': 'Down', 'effect.failed': 'Unproved' },
        },
        Down: {
          description: 'The driver dials again, with the newest credential.',
          exit: 'forgetRefusals',
          initial: 'Dialing',
          states: {
            Dialing: { on: { 'credential.refused': 'Refused' } },
            Refused: { after: { newCredential: 'ShutOut' } },
            ShutOut: {
              description: 'A worker ends its runs. A narrower grant may still be waiting for a daemon.',
              tags: 'shutOut',
              after: { lateCredential: 'Rereading' },
            },
            Rereading: {
              tags: 'shutOut',
              invoke: effect('rereadCredential'),
              on: {
                'credential.unchanged': [
                  { guard: 'isRefusedAgain', target: 'Overdue', actions: 'giveUp' },
                  { target: 'Overdue' },
                ],
                'credential.renewed': 'Overdue',
                'effect.failed': 'Overdue',
              },
            },
            Overdue: {
              description: 'Further refusals close the connection, as they do if the credential cannot change.',
              tags: ['shutOut', 'overdue'],
            },
          },
          on: {
            'credential.refused': { actions: 'keepRefusedAgain' },
            'socket.reconnected': 'Proving',
            'renewal.requested': 'Renewing.Dialing',
          },
        },
        Proving: {
          description: 'The broker refuses a subscription before it answers a later ping.',
          invoke: ping,
          on: proof,
        },
        Unproved: { after: { pingAgain: 'Proving' }, on: { 'socket.lost': 'Down', 'renewal.requested': 'Renewing' } },
        Renewing: {
          tags: 'renewing',
          initial: 'Settling',
          states: {
            Settling: {
              description: 'Copies, confirmations and posts that are on their way arrive first.',
              invoke: effect('settleLine'),
              after: { timeout: 'Dropping' },
              on: { 'line.settled': 'Dropping', 'effect.failed': 'Dropping', 'socket.lost': 'Dialing' },
            },
            Dropping: {
              invoke: effect('dropSocket'),
              on: { 'socket.dropped': 'Dialing', 'socket.lost': 'Dialing', 'effect.failed': UNPROVED },
            },
            Dialing: { after: { timeout: DOWN }, on: { 'socket.reconnected': 'Proving' } },
            Proving: { invoke: ping, after: { timeout: '#connection.Open.Proving' }, on: proof },
          },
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

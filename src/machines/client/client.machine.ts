/**
 * client: the root of an agent's actors: its connection, its posting, its reading, and one membership for each channel.
 *
 *   C1  all joins and leaves of a channel go to one actor
 *   C2  the reading, the posts' wait and every membership hear when the connection is lost, and when it is back
 *   C3  it closes in order: the reading returns its copies, then the memberships stop, then the connection ends
 *   C4  if the connection is closed for good or a child fails, it closes in the same way, and keeps the reason
 *   C5  a close first waits for a running worker to stop, which needs the open client to post the results that it has
 */
import { assign, type EventObject, enqueueActions, sendTo, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  fact,
  failuresOf,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';
import { type ConnectionReport, connectionMachine } from './connection.machine.ts';
import { durableMembershipMachine } from './durable-membership.machine.ts';
import { postingMachine } from './posting.machine.ts';
import { readingMachine } from './reading.machine.ts';
import { reconnectWaitMachine } from './reconnect-wait.machine.ts';

export type MembershipRequest = { type: 'join.requested' | 'leave.requested'; channel: string };
/** A `work-pool` has begun or ended on this client. It is a root of its own. */
export type WorkReport = { type: 'work.began' } | { type: 'work.ended' };
export type ClientEvent =
  | ConnectionReport
  | MembershipRequest
  | WorkReport
  | EffectFailed
  | { type: 'close.requested' };

export interface ClientContext {
  /** The channels that have an actor. */
  readonly channels: readonly string[];
  /** Why it closes, and whether that was asked for; null while it is open. */
  readonly closed: { readonly reason: string; readonly asked: boolean } | null;
}

export const membershipId = (channel: string): string => `membership.${channel}`;

const client = setup({
  types: { context: {} as ClientContext, events: {} as ClientEvent },
  actors: {
    connection: connectionMachine,
    posting: postingMachine,
    reconnectWait: reconnectWaitMachine,
    reading: readingMachine,
    membership: durableMembershipMachine,
    announcePresence: callbackEffect<EventObject, undefined>('announcePresence'),
    watchRoutes: callbackEffect<EventObject, undefined>('watchRoutes'),
    disconnect: promiseEffect<{ type: 'socket.closed' }, undefined>('disconnect'),
  },
  actions: {
    ask: enqueueActions(({ context: { channels }, enqueue }, { type, channel }: MembershipRequest) => {
      if (!channels.includes(channel)) {
        enqueue.spawnChild('membership', { id: membershipId(channel), input: { channel } });
        enqueue.assign({ channels: [...channels, channel] });
      }
      enqueue.sendTo(membershipId(channel), { type });
    }),
    broadcast: enqueueActions(({ context, enqueue }, { type }: { type: 'connection.lost' | 'connection.restored' }) => {
      for (const id of [...context.channels.map(membershipId), 'reading', 'reconnectWait'])
        enqueue.sendTo(id, { type });
    }),
    endReading: sendTo('reading', { type: 'close.requested' }),
    stopMemberships: enqueueActions(({ context, enqueue }) => {
      for (const channel of context.channels) enqueue.stopChild(membershipId(channel));
    }),
    keepAsked: assign({ closed: { reason: 'it was closed', asked: true } }),
    keepBroken: assign((_, { reason }: { reason: string }) => ({ closed: { reason, asked: false } })),
    tellClosed: (_, _facts: { reason: string }) => {},
    /** Bound by the client: this may be another broker, so it warns unless a daemon is ready there. */
    checkPlane: (_) => {},
  },
  guards: { isReading: (_, { effect }: { effect: string }) => effect === 'reading' },
});

const failure = ({ event }: { event: EffectFailed }): { reason: string } => ({
  reason: `${event.effect} failed: ${event.message}`,
});
const brokenByFailure = [
  { type: 'keepBroken', params: failure },
  { type: 'tellClosed', params: failure },
] as const;

const closeAsAsked = { target: '#client.Running.EndingRead', actions: 'keepAsked' } as const;

export const clientMachine = client.createMachine({
  id: 'client',
  context: { channels: [], closed: null },
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      invoke: [
        ongoing('connection'),
        ongoing('posting'),
        ongoing('reconnectWait'),
        { ...ongoing('reading'), onDone: 'Disconnecting' },
      ],
      initial: 'Open',
      states: {
        Open: {
          tags: 'serving',
          invoke: [ongoing('announcePresence'), ongoing('watchRoutes')],
          initial: 'NoWorker',
          states: {
            NoWorker: {
              on: { 'work.began': 'Working', 'close.requested': closeAsAsked },
            },
            Working: {
              on: { 'work.ended': 'NoWorker', 'close.requested': 'StoppingWorker' },
            },
            StoppingWorker: {
              description: 'The worker ends its runs, and posts the results of those that have finished.',
              tags: 'stoppingWorker',
              on: { 'work.ended': closeAsAsked },
            },
          },
          on: {
            'join.requested': { actions: { type: 'ask', params: fact } },
            'leave.requested': { actions: { type: 'ask', params: fact } },
            'connection.lost': { actions: { type: 'broadcast', params: fact } },
            'connection.restored': { actions: [{ type: 'broadcast', params: fact }, 'checkPlane'] },
            'connection.closed': {
              target: 'EndingRead',
              actions: [
                { type: 'keepBroken', params: fact },
                { type: 'tellClosed', params: fact },
              ],
            },
            'effect.failed': [
              { guard: { type: 'isReading', params: fact }, target: '#client.Disconnecting', actions: brokenByFailure },
              { target: 'EndingRead', actions: brokenByFailure },
            ],
          },
        },
        EndingRead: {
          entry: 'endReading',
          on: { 'effect.failed': { guard: { type: 'isReading', params: fact }, target: '#client.Disconnecting' } },
        },
      },
      on: { ...failuresOf('membership') },
    },
    Disconnecting: {
      entry: 'stopMemberships',
      invoke: { id: 'disconnect', src: 'disconnect', onDone: 'Closed', onError: 'Closed' },
    },
    Closed: { type: 'final' },
  },
});

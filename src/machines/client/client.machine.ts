/**
 * client: the root of an agent's actors: its connection, its posting, its reading, one membership for each channel, its
 * worker's pool and its questions. Pool and questions are started by their calls, with this actor as their parent.
 *
 *   C1  all joins and leaves of a channel go to one actor
 *   C2  the reading, the posts' wait and every membership hear when the connection is lost and back, a worker when it is back
 *   C3  it closes in order: it ends the read, flushes the posts, ends the questions and confirms their replies, and disconnects
 *   C4  if the connection is closed for good or a child fails, it closes in the same way, and keeps the reason
 *   C5  a close first waits for a running worker to stop, which needs the open client to post the results that it has
 *   C6  posts outlast a lost connection during a close too, but only for a limited time, and not after a fault
 */
import { assign, type EventObject, enqueueActions, not, sendTo, setup, stopChild } from 'xstate';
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
/** The id and the system id of the worker's pool. */
export const WORK_POOL = 'work-pool';
type WorkReport = { type: 'work.began' } | { type: `xstate.${'done' | 'error'}.actor.${typeof WORK_POOL}` };
export type ClientEvent =
  ConnectionReport | MembershipRequest | WorkReport | EffectFailed | { type: 'close.requested' };

export interface ClientContext {
  /** The channels that have an actor. */
  readonly channels: readonly string[];
  /** Why it closes, and whether that was asked for; null while it is open. */
  readonly closed: { readonly reason: string; readonly asked: boolean } | null;
  /** False after a fault, and once a close has waited long enough. Nothing waits for the mesh from then on. */
  readonly isPatient: boolean;
  readonly hasReading: boolean;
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
    hearHandlers: promiseEffect<{ type: 'handlers.heard' }, undefined>('hearHandlers'),
    flushPosts: promiseEffect<{ type: 'posts.ended' }, undefined>('flushPosts'),
    confirmReplies: promiseEffect<{ type: 'replies.settled' }, undefined>('confirmReplies'),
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
    passToPosts: sendTo('reconnectWait', ({ event }) => ({ type: event.type })),
    passToWorker: enqueueActions(({ system, enqueue }, order: { type: 'stop.requested' | 'connection.restored' }) => {
      const pool = system.get(WORK_POOL);
      if (pool !== undefined) enqueue.sendTo(pool, order);
    }),
    stopPosting: stopChild('posting'),
    endReading: enqueueActions(({ context, enqueue }) => {
      if (context.hasReading) enqueue.sendTo('reading', { type: 'close.requested' });
    }),
    stopMemberships: enqueueActions(({ context, enqueue }) => {
      for (const channel of context.channels) enqueue.stopChild(membershipId(channel));
    }),
    keepAsked: assign(({ context }) => ({ closed: context.closed ?? { reason: 'it was closed', asked: true } })),
    keepBroken: assign((_, { reason }: { reason: string }) => ({ closed: { reason, asked: false } })),
    forgetPatience: assign({ isPatient: false }),
    forgetIfReading: assign(({ context }, { effect }: EffectFailed) => ({
      hasReading: context.hasReading && effect !== 'reading',
    })),
    tellClosed: (_, _facts: { reason: string }) => {},
    /** Bound by the client: the outbox fails the posts that wait for the connection. */
    giveUpPosts: (_) => {},
    /** Bound by the client: the open questions fail with the reason of the close. */
    endQuestions: (_) => {},
    /** Bound by the client: the next question checks that the broker has the subscription to replies. */
    doubtSubscriptions: (_) => {},
    /** Bound by the client: the broker may stop answering the pull that waits. */
    doubtPull: (_) => {},
    /** Bound by the client: this may be another broker, so it warns unless a daemon is ready there. */
    checkPlane: (_) => {},
  },
  guards: {
    isPatient: ({ context }) => context.isPatient,
    hasReading: ({ context }) => context.hasReading,
  },
  delays: { flushPatience: 30_000 },
});

const failure = ({ event }: { event: EffectFailed }): { reason: string } => ({
  reason: `${event.effect} failed: ${event.message}`,
});
const giveUp = ['forgetPatience', 'giveUpPosts'] as const;
const noteFailure = [{ type: 'forgetIfReading', params: fact }, ...giveUp] as const;
const stopWorker = { actions: { type: 'passToWorker', params: { type: 'stop.requested' } } } as const;
const endRead = { target: '#client.Running.EndingRead', actions: 'keepAsked' } as const;
const onWorkEnded = <const Transition>(transition: Transition) => ({
  'xstate.done.actor.work-pool': transition,
  'xstate.error.actor.work-pool': transition,
});
/** A step of the close is followed by the next one, however it ends. */
const step = <const Name extends string>(name: Name, next: string) => ({
  id: name,
  src: name,
  onDone: next,
  onError: next,
});

export const clientMachine = client.createMachine({
  id: 'client',
  context: { channels: [], closed: null, isPatient: true, hasReading: true },
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      invoke: [
        ongoing('connection'),
        ongoing('posting'),
        ongoing('reconnectWait'),
        { ...ongoing('reading'), onDone: '.Flushing' },
      ],
      initial: 'Open',
      states: {
        Open: {
          tags: 'serving',
          invoke: [ongoing('announcePresence'), ongoing('watchRoutes')],
          initial: 'NoWorker',
          states: {
            NoWorker: {
              always: { guard: not('isPatient'), target: endRead.target },
              on: { 'work.began': 'Working', 'close.requested': endRead },
            },
            Working: {
              always: { guard: not('isPatient'), target: 'StoppingWorker' },
              on: { ...onWorkEnded('NoWorker'), 'close.requested': 'StoppingWorker' },
            },
            StoppingWorker: {
              description: 'A handler that has just returned is heard first. The worker posts the results that it has.',
              tags: 'stoppingWorker',
              invoke: { id: 'hearHandlers', src: 'hearHandlers', onDone: stopWorker, onError: stopWorker },
              on: onWorkEnded(endRead),
            },
          },
          on: {
            'join.requested': { guard: 'isPatient', actions: { type: 'ask', params: fact } },
            'leave.requested': { guard: 'isPatient', actions: { type: 'ask', params: fact } },
            'connection.lost': {
              guard: 'isPatient',
              actions: [{ type: 'broadcast', params: fact }, 'doubtSubscriptions'],
            },
            'connection.restored': {
              guard: 'isPatient',
              actions: [
                { type: 'passToWorker', params: fact },
                { type: 'broadcast', params: fact },
                'doubtPull',
                'checkPlane',
              ],
            },
            'connection.closed': {
              guard: 'isPatient',
              actions: [{ type: 'keepBroken', params: fact }, { type: 'tellClosed', params: fact }, ...giveUp],
            },
            'effect.failed': {
              guard: 'isPatient',
              actions: [
                { type: 'keepBroken', params: failure },
                { type: 'tellClosed', params: failure },
                ...noteFailure,
              ],
            },
          },
        },
        EndingRead: {
          entry: 'endReading',
          always: { guard: not('hasReading'), target: 'Flushing' },
        },
        Flushing: {
          description: 'Each call gets its first attempt. None waits for a daemon or for room.',
          entry: ['stopMemberships', 'stopPosting'],
          invoke: step('flushPosts', '#client.ConfirmingReplies'),
          after: { flushPatience: { actions: giveUp } },
        },
      },
      on: {
        ...failuresOf('membership'),
        'connection.lost': { guard: 'isPatient', actions: 'passToPosts' },
        'connection.restored': { guard: 'isPatient', actions: 'passToPosts' },
        'connection.closed': { actions: giveUp },
        'effect.failed': { actions: noteFailure },
      },
    },
    ConfirmingReplies: { entry: 'endQuestions', invoke: step('confirmReplies', 'Disconnecting') },
    Disconnecting: { invoke: step('disconnect', 'Closed') },
    Closed: { type: 'final' },
  },
});

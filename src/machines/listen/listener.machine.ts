/**
 * listener: tells an interactive session when posts are for its agent. It neither confirms nor holds a post.
 * `src/domain/listen/schedule.ts` decides whether a notice is due.
 *
 *   LI1  a notice follows only on a fresh list that makes one due, so a confirmed post makes none
 *   LI2  after a change, posts are gathered for a moment, so that a burst makes one notice
 *   LI3  while the mesh is away it waits, and connects anew, because the mesh may come back at another address
 *   LI4  it ends only at a stop, at a fault, or at a refusal before it has ever listened; the daemon is told of a stop
 *   LI5  while a session has not taken the notice that it was offered, no other is due
 *   LI6  a change of the session ends the wait, so that the daemon learns of it at once
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type Trouble = { type: 'mesh.away' } | { type: 'listener.refused' };
export type ConnectFact = { type: 'mesh.reached' } | Trouble;
export type ListFact = { type: 'notice.due' } | { type: 'notice.none' } | Trouble;
/** `list.stale`: the posts have changed, or the time for a notice has come. */
export type WaitFact = { type: 'list.stale' } | { type: 'list.current' } | Trouble;
export type AnnounceFact = { type: 'notice.given' } | { type: 'notice.offered' };
export type ListenerEvent =
  | ConnectFact
  | ListFact
  | WaitFact
  | AnnounceFact
  | { type: 'notice.taken' }
  | { type: 'session.changed' }
  | { type: 'listener.left' }
  | { type: 'stop.requested' }
  | EffectFailed;

export interface ListenerContext {
  /** A daemon has answered at least once. */
  readonly hasListened: boolean;
  /** The session knows that a notice is due, and has not taken it yet. */
  readonly isOffered: boolean;
}

const listener = setup({
  types: { context: {} as ListenerContext, events: {} as ListenerEvent },
  actors: {
    connect: promiseEffect<ConnectFact, unknown>('connect'),
    listPosts: promiseEffect<ListFact, unknown>('listPosts'),
    awaitChange: promiseEffect<WaitFact, Pick<ListenerContext, 'isOffered'>>('awaitChange'),
    announce: promiseEffect<AnnounceFact, unknown>('announce'),
    leave: promiseEffect<{ type: 'listener.left' }, unknown>('leave'),
  },
  actions: {
    keepListened: assign({ hasListened: true }),
    keepOffered: assign({ isOffered: true }),
    forgetOffered: assign({ isOffered: false }),
    tellAway: () => {},
    reportDue: () => {},
  },
  guards: {
    hasListened: ({ context }) => context.hasListened,
    isOffered: ({ context }) => context.isOffered,
  },
  delays: { gather: 200, retry: 1_000 },
});

export const listenerMachine = listener.createMachine({
  id: 'listener',
  context: { hasListened: false, isOffered: false },
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      initial: 'Connecting',
      on: {
        'mesh.away': '.Away',
        // An application does not start its listener again. During a restore, even the credential may be missing.
        'listener.refused': [{ guard: 'hasListened', target: '.Away' }, { target: 'Failed' }],
        'notice.taken': { actions: 'forgetOffered' },
        'effect.failed': 'Failed',
        'stop.requested': 'Leaving',
      },
      states: {
        Connecting: { invoke: effect('connect'), on: { 'mesh.reached': 'Listing' } },
        Listing: {
          invoke: effect('listPosts'),
          on: {
            'notice.due': [
              { guard: 'isOffered', target: 'Waiting' },
              { target: 'Announcing', actions: 'keepListened' },
            ],
            'notice.none': { target: 'Waiting', actions: 'keepListened' },
          },
        },
        Announcing: {
          invoke: effect('announce'),
          on: {
            'notice.given': 'Waiting',
            'notice.offered': { target: 'Waiting', actions: ['keepOffered', 'reportDue'] },
          },
        },
        Waiting: {
          description: 'The daemon answers when the posts change, or after a few seconds.',
          tags: 'serving',
          invoke: effect('awaitChange', ({ context: { isOffered } }) => ({ isOffered })),
          on: {
            'list.stale': 'Gathering',
            'list.current': { target: 'Waiting', reenter: true },
            'session.changed': { target: 'Waiting', reenter: true },
          },
        },
        Gathering: { after: { gather: 'Listing' } },
        Away: { entry: 'tellAway', after: { retry: 'Connecting' } },
      },
    },
    Leaving: { invoke: effect('leave'), on: { 'listener.left': 'Stopped', 'effect.failed': 'Stopped' } },
    Stopped: { type: 'final' },
    Failed: { type: 'final' },
  },
});

/**
 * listener: tells an interactive session when posts are for its agent. It neither confirms nor holds a post.
 * `src/domain/listen/schedule.ts` decides whether a notice is due.
 *
 *   LI1  a notice follows only on a fresh list that makes one due, so a confirmed post makes none
 *   LI2  after a change, posts are gathered for a moment, so that a burst makes one notice
 *   LI3  while the mesh is away it waits, and connects anew, because the mesh may come back at another address
 *   LI4  it ends only at a stop, or at a refusal that waiting cannot mend; the daemon is told of a stop
 */
import { setup } from 'xstate';
import { type EffectFailed, effect, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type Trouble = { type: 'mesh.away' } | { type: 'listener.refused' };
export type ConnectFact = { type: 'mesh.reached' } | Trouble;
export type ListFact = { type: 'notice.due' } | { type: 'notice.none' } | Trouble;
/** `list.stale`: the posts have changed, or the time for a notice has come. */
export type WaitFact = { type: 'list.stale' } | { type: 'list.current' } | Trouble;
export type ListenerEvent =
  | ConnectFact
  | ListFact
  | WaitFact
  | { type: 'notice.given' }
  | { type: 'listener.left' }
  | { type: 'stop.requested' }
  | EffectFailed;

const listener = setup({
  types: { context: {} as Record<string, never>, events: {} as ListenerEvent },
  actors: {
    connect: promiseEffect<ConnectFact, unknown>('connect'),
    listPosts: promiseEffect<ListFact, unknown>('listPosts'),
    awaitChange: promiseEffect<WaitFact, unknown>('awaitChange'),
    announce: promiseEffect<{ type: 'notice.given' }, unknown>('announce'),
    leave: promiseEffect<{ type: 'listener.left' }, unknown>('leave'),
  },
  delays: { gather: 200, retry: 1_000 },
});

export const listenerMachine = listener.createMachine({
  id: 'listener',
  context: {},
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      initial: 'Connecting',
      on: {
        'mesh.away': '.Away',
        'listener.refused': 'Failed',
        'effect.failed': 'Failed',
        'stop.requested': 'Leaving',
      },
      states: {
        Connecting: { invoke: effect('connect'), on: { 'mesh.reached': 'Listing' } },
        Listing: { invoke: effect('listPosts'), on: { 'notice.due': 'Announcing', 'notice.none': 'Waiting' } },
        Announcing: { invoke: effect('announce'), on: { 'notice.given': 'Waiting' } },
        Waiting: {
          description: 'The daemon answers when the posts change, or after a few seconds.',
          tags: 'serving',
          invoke: effect('awaitChange'),
          on: { 'list.stale': 'Gathering', 'list.current': { target: 'Waiting', reenter: true } },
        },
        Gathering: { after: { gather: 'Listing' } },
        Away: { after: { retry: 'Connecting' } },
      },
    },
    Leaving: { invoke: effect('leave'), on: { 'listener.left': 'Stopped', 'effect.failed': 'Stopped' } },
    Stopped: { type: 'final' },
    Failed: { type: 'final' },
  },
});

/**
 * inbox-call: one call of the MCP tool `inbox`, from the request to what becomes of its posts.
 *
 *   X1  calls take turns, which keeps the posts in order
 *   X2  posts count as seen only after the whole answer was written; those of any other call stay unseen
 *   X3  where seeing confirms, it first waits for a cancellation that has crossed the answer
 *   X4  a cancellation that comes later has the posts repeated, once
 */
import { setup } from 'xstate';
import { type EffectFailed, effect, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type TurnFact = { type: 'turn.came' };
export type TakeFact = { type: 'posts.taken' } | { type: 'posts.none' };
export type SettleFact = { type: 'posts.settled' };
/** `crossed`: the answer was written and cancelled at once, so the application may or may not have used it. */
export type Outcome = 'seen' | 'unseen' | 'crossed';

export type InboxCallEvent =
  | TurnFact
  | TakeFact
  | SettleFact
  | EffectFailed
  /** The call is cancelled or the server ends. This says nothing about an answer that was written. */
  | { type: 'call.aborted' }
  /** The application has cancelled a call whose answer is on its way, or has arrived. */
  | { type: 'call.cancelled' }
  | { type: 'answer.written' }
  | { type: 'answer.lost' };

export interface InboxCallContext {
  /** The model confirms posts itself, so those that it has seen stay pending. */
  readonly explicit: boolean;
}

const call = setup({
  types: {
    context: {} as InboxCallContext,
    input: {} as InboxCallContext,
    events: {} as InboxCallEvent,
    tags: {} as 'serving' | 'settled',
  },
  actors: {
    awaitTurn: promiseEffect<TurnFact, undefined>('awaitTurn'),
    takePosts: promiseEffect<TakeFact, undefined>('takePosts'),
    settlePosts: promiseEffect<SettleFact, { outcome: Outcome }>('settlePosts'),
  },
  actions: {
    /** Bound by the server: sends the posts, or the error. */
    answer: () => {},
    /** Bound by the server: has a later call show the posts again. */
    repeat: () => {},
  },
  guards: { isExplicit: ({ context }) => context.explicit },
  delays: { crossing: 100 },
});

const settle = (id: string, outcome: Outcome) => ({ ...effect('settlePosts'), id, input: { outcome } });
const RETURNING = '#inbox-call.Returning';
const answered = { target: '#inbox-call.Answered' } as const;
const repeated = { target: '#inbox-call.Ended', actions: 'repeat' } as const;

export const inboxCallMachine = call.createMachine({
  id: 'inbox-call',
  context: ({ input }) => input,
  initial: 'Queued',
  on: { ...ignoreLateErrors },
  states: {
    Queued: {
      invoke: effect('awaitTurn'),
      on: { 'turn.came': 'Taking', 'effect.failed': 'Taking', 'call.aborted': 'Ended' },
    },
    Taking: {
      invoke: effect('takePosts'),
      initial: 'Wanted',
      states: {
        Wanted: {
          on: { 'posts.taken': { target: '#inbox-call.Writing', actions: 'answer' }, 'call.aborted': 'Unwanted' },
        },
        Unwanted: { on: { 'posts.taken': RETURNING } },
      },
      on: {
        'posts.none': { target: 'Returning', actions: 'answer' },
        'effect.failed': { target: 'Returning', actions: 'answer' },
      },
    },
    Writing: {
      on: {
        'answer.written': [{ guard: 'isExplicit', target: 'Keeping' }, { target: 'Crossing' }],
        'answer.lost': 'Returning',
        'call.aborted': 'Returning',
        'call.cancelled': 'Returning',
      },
    },
    Crossing: { after: { crossing: 'Keeping' }, on: { 'call.cancelled': 'Doubting' } },
    Keeping: {
      description: 'The posts are confirmed, or held for the model to confirm.',
      invoke: settle('keepPosts', 'seen'),
      initial: 'Accepted',
      states: {
        Accepted: { on: { 'posts.settled': answered, 'effect.failed': answered, 'call.cancelled': 'Cancelled' } },
        Cancelled: { on: { 'posts.settled': repeated, 'effect.failed': repeated } },
      },
    },
    Doubting: {
      description: 'The posts go back, except those that have gone back for this reason before.',
      invoke: settle('doubtPosts', 'crossed'),
      on: { 'posts.settled': 'Ended', 'effect.failed': 'Ended' },
    },
    Returning: { invoke: settle('returnPosts', 'unseen'), on: { 'posts.settled': 'Ended', 'effect.failed': 'Ended' } },
    Answered: { tags: ['serving', 'settled'], on: { 'call.cancelled': repeated } },
    Ended: { type: 'final', tags: 'settled' },
  },
});

/**
 * fanout: the writer. It turns each post into one entry for each member that is entitled to it. A *round* does that for
 * a batch of posts: it routes them, stores their entries, and acknowledges the posts.
 *
 *   F1  posts are acknowledged only after every entry of the round is stored; a repeated round finds those entries
 *   F5  one bad post, or one member at its quota, never delays others: if the broker refuses a round's batch, its
 *       entries are stored one by one
 *   F6  a post whose entry would exceed the payload limit is dropped, and logged once with its sender
 *
 * The broker may deliver posts to the socket of a paused daemon or of a dead connection. An idle writer therefore
 * checks whether the broker counts posts as delivered that never arrived here (F1).
 *
 * The posts are not in the context. `fanout-work.ts` keeps them until they are acknowledged, so an interrupted round is
 * simply routed again.
 */
import { assign, raise, sendParent, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  promiseEffect,
  reasonOf,
} from '../effects.ts';

export type OpenFact =
  | { type: 'posts.opened'; position: number }
  /** The writer could not open its consumer of CHAT: the broker did not answer, or refused. */
  | { type: 'posts.unopened'; message: string };
export type PostFact =
  | { type: 'posts.waiting'; count: number }
  /** The writer no longer receives posts: its pull has ended, or its consumer was deleted. */
  | { type: 'posts.lost'; why: string };
export type RouteFact =
  | { type: 'round.routed'; posts: number; entries: number }
  /** The round is put off for a moment to collect more posts: they keep arriving, but are still too few for a batch. */
  | { type: 'round.deferred' }
  /**
   * No post is left to fan out. `handled` is the machine's count of waiting posts as it was when this round began. It
   * is subtracted from that count, so that posts which have arrived since still count.
   */
  | { type: 'round.empty'; handled: number }
  | { type: 'broker.silent' };
export type StoreFact =
  | { type: 'entries.stored' }
  /** The broker stored nothing of the batch, because an entry with one of its ids already exists. */
  | { type: 'entries.duplicated' }
  | { type: 'store.refused'; code: string }
  | { type: 'broker.silent' };
export type AuditFact = { type: 'posts.audited' } | { type: 'broker.silent' };
export type SettleFact = { type: 'posts.settled'; posts: number };

export type FanoutEvent = OpenFact | AuditFact | PostFact | RouteFact | StoreFact | SettleFact | EffectFailed;
export type FanoutReport = { type: 'fanout.opened'; position: number } | { type: 'stores.unopened'; why: string };

export interface FanoutContext {
  /** How many posts have arrived since the writer last found none to route. */
  readonly waiting: number;
  readonly failures: number;
  readonly posts: number;
}

const fanout = setup({
  types: { context: {} as FanoutContext, events: {} as FanoutEvent, tags: {} as 'serving' },
  actors: {
    openPosts: promiseEffect<OpenFact, undefined>('openPosts'),
    hearPosts: callbackEffect<PostFact, undefined>('hearPosts'),
    auditPosts: promiseEffect<AuditFact, undefined>('auditPosts'),
    routeRound: promiseEffect<RouteFact, { waiting: number }>('routeRound'),
    storeRound: promiseEffect<StoreFact, undefined>('storeRound'),
    storeEach: promiseEffect<StoreFact, undefined>('storeEach'),
    settleRound: promiseEffect<SettleFact, undefined>('settleRound'),
  },
  actions: {
    raisePostsLost: raise(({ event }): FanoutEvent => ({ type: 'posts.lost', why: reasonOf({ event }) })),
    countWaiting: assign(({ context }, { count }: { count: number }) => ({ waiting: context.waiting + count })),
    countHandled: assign(({ context }, { handled }: { handled: number }) => ({
      waiting: Math.max(0, context.waiting - handled),
    })),
    countSettled: assign(({ context }, { posts }: { posts: number }) => ({
      posts: context.posts + posts,
      failures: 0,
    })),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    report: sendParent((_, report: FanoutReport) => report),
    tellHolding: (_, _facts: { why: string; failures: number }) => {},
    tellReopening: (_, _facts: { why: string }) => {},
  },
  guards: {
    hasWaiting: ({ context }) => context.waiting > 0,
    hasEntries: (_, { entries }: { entries: number }) => entries > 0,
  },
  delays: { auditEvery: 5_000, gatherFor: 40, backOff: ({ context }) => backOff(context.failures, 250, 30_000) },
});

const unopened = {
  target: 'Reopening',
  actions: [
    'countFailure',
    {
      type: 'report',
      params: ({ event }: { event: { message: string } }) => ({ type: 'stores.unopened' as const, why: event.message }),
    },
  ],
} as const;
const held = <E>(why: (event: E) => string) =>
  ({
    target: '#fanout.Pulling.Holding',
    actions: [
      'countFailure',
      {
        type: 'tellHolding',
        params: ({ context, event }: { context: FanoutContext; event: E }) => ({
          why: why(event),
          failures: context.failures,
        }),
      },
    ],
  }) as const;
const silent = held(() => 'the broker did not answer');
const failed = held<EffectFailed>(({ effect, message }) => `${effect} failed: ${message}`);

export const fanoutMachine = fanout.createMachine({
  id: 'fanout',
  context: { waiting: 0, failures: 0, posts: 0 },
  initial: 'Opening',
  on: { ...ignoreLateErrors },
  states: {
    Opening: {
      invoke: effect('openPosts'),
      on: {
        'posts.opened': {
          target: 'Pulling',
          actions: {
            type: 'report',
            params: ({ event }) => ({ type: 'fanout.opened', position: event.position }),
          },
        },
        'posts.unopened': unopened,
        'effect.failed': unopened,
      },
    },

    Pulling: {
      invoke: { id: 'hearPosts', src: 'hearPosts', onError: { actions: 'raisePostsLost' } },
      initial: 'Idle',
      states: {
        Idle: {
          tags: 'serving',
          always: { guard: 'hasWaiting', target: 'Routing' },
          after: { auditEvery: 'Auditing' },
        },
        Auditing: {
          description: 'Looks for posts that never arrived here, or that retention removed.',
          tags: 'serving',
          invoke: effect('auditPosts'),
          on: { 'posts.audited': 'Idle', 'broker.silent': 'Idle', 'effect.failed': 'Idle' },
        },
        Routing: {
          tags: 'serving',
          invoke: effect('routeRound', ({ context }) => ({ waiting: context.waiting })),
          on: {
            'round.routed': [
              { guard: { type: 'hasEntries', params: fact }, target: 'Storing' },
              { target: 'Settling' },
            ],
            'round.deferred': 'Gathering',
            'round.empty': { target: 'Idle', actions: { type: 'countHandled', params: fact } },
            'broker.silent': silent,
            'effect.failed': failed,
          },
        },
        Gathering: {
          description: 'Waits for more posts in a busy space, so that each write of the round serves many.',
          tags: 'serving',
          after: { gatherFor: 'Routing' },
        },
        Storing: {
          tags: 'serving',
          invoke: effect('storeRound'),
          on: {
            'entries.stored': 'Settling',
            'entries.duplicated': 'StoringEach',
            'store.refused': 'StoringEach',
            'broker.silent': silent,
            'effect.failed': failed,
          },
        },
        StoringEach: {
          description: 'The batch was refused or had duplicates: stores its entries one by one.',
          tags: 'serving',
          invoke: effect('storeEach'),
          on: {
            'entries.stored': 'Settling',
            'store.refused': held<{ code: string }>(({ code }) => code),
            'broker.silent': silent,
            'effect.failed': failed,
          },
        },
        Settling: {
          description: 'Acknowledges the posts of the round.',
          tags: 'serving',
          invoke: effect('settleRound'),
          on: {
            'posts.settled': { target: 'Routing', actions: { type: 'countSettled', params: fact } },
            'effect.failed': failed,
          },
        },
        Holding: {
          description: 'Backs off after a failed round. Its posts stay unacknowledged, and are routed again.',
          after: { backOff: 'Routing' },
        },
      },
      on: {
        'posts.waiting': { actions: { type: 'countWaiting', params: fact } },
        'posts.lost': {
          target: 'Reopening',
          actions: ['countFailure', { type: 'tellReopening', params: fact }],
        },
      },
    },

    Reopening: { after: { backOff: 'Opening' } },
  },
});

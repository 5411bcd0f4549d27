/**
 * intake: how a worker gets on in its posts. It pulls them one by one, and confirms those that need no run by the page, at
 * two round trips each. Pulling many would also take posts that must be run, so it only peeks at a page, and tells the
 * daemon which posts to remove. A post that is run costs an event only if the worker has a limit.
 *
 *   N1  a page ends before the first post that needs a run or was delivered, and pulls follow a page that has ended so
 *   N2  each post that is taken or removed counts towards the limit, and no page exceeds it
 *   N3  if the daemon does not answer, the posts are pulled one by one, and pages are tried ever more rarely
 *   N4  a stop waits for the confirmation that was sent, so that its posts get their outcomes
 *   N5  nothing is prefetched before or during a page: a prefetched post counts as delivered, and would end it
 */
import { assign, not, or, setup } from 'xstate';
import { HISTORY_MAX } from '../../domain/wire/ops/limits.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

/** No post of this page can be removed, or the daemon does not do it. */
type NoPage = { type: 'page.none' };
export type PeekFact = { type: 'page.found' } | NoPage;
/** `isWhole`: all of its posts were removed, and more are pending behind them. */
type Confirmed = { type: 'page.confirmed'; count: number; isWhole: boolean };
export type ConfirmFact = Confirmed | NoPage | { type: 'daemon.away' };

export type IntakeEvent =
  | PeekFact
  | ConfirmFact
  | EffectFailed
  | { type: 'post.taken' }
  /** What a slot has decided about a post that was pulled. */
  | { type: 'post.due' }
  | { type: 'post.unwanted' }
  /** A slot is free, the broker has more posts, and none is prefetched. */
  | { type: 'backlog.found' }
  | { type: 'stop.requested' };

export interface IntakeInput {
  /** How many posts to take; null for no limit. */
  readonly limit: number | null;
}

export interface IntakeContext {
  readonly remaining: number | null;
  /** How many posts in a row were confirmed without a run. */
  readonly streak: number;
  /** How many pulled posts in a row must be unwanted before a page is tried. It doubles after each page in vain. */
  readonly gap: number;
  /** How many of those are still missing. */
  readonly untilPage: number;
  /** The daemon has been away for as long as a confirmation is repeated. */
  readonly isOverdue: boolean;
  readonly isStopping: boolean;
}

/** A page takes a peek and a confirmation. That beats pulling only after as many unwanted posts in a row. */
const ROUND_TRIPS = 2;

const less = (remaining: number | null, count: number): number | null => remaining && remaining - count;

/** The longer the streak, the more posts are peeked at. So little is read in vain if posts with and without a run are mixed. */
const pageSize = ({ streak, remaining }: IntakeContext): number => Math.min(streak ** 2, remaining ?? HISTORY_MAX);

const intake = setup({
  types: {
    input: {} as IntakeInput,
    context: {} as IntakeContext,
    events: {} as IntakeEvent,
    tags: {} as 'serving' | 'prefetching' | 'pageDue' | 'paging',
  },
  actors: {
    peekPage: promiseEffect<PeekFact, { size: number }>('peekPage'),
    confirmPage: promiseEffect<ConfirmFact, undefined>('confirmPage'),
  },
  actions: {
    countTaken: assign(({ context }) => ({ remaining: less(context.remaining, 1) })),
    countUnwanted: assign(({ context }) => ({
      streak: context.streak + 1,
      untilPage: Math.max(0, context.untilPage - 1),
    })),
    forgetStreak: assign(({ context }) => ({ streak: 0, untilPage: context.gap })),
    countPage: assign(({ context }, { count, isWhole }: Confirmed) => ({
      remaining: less(context.remaining, count),
      streak: context.streak + count,
      gap: ROUND_TRIPS,
      untilPage: isWhole ? Math.min(context.untilPage, ROUND_TRIPS) : ROUND_TRIPS,
    })),
    countMiss: assign(({ context }) => {
      const gap = Math.min(2 * context.gap, HISTORY_MAX);
      return { gap, untilPage: gap };
    }),
    keepOverdue: assign({ isOverdue: true }),
    forgetOverdue: assign({ isOverdue: false }),
    keepStopping: assign({ isStopping: true }),
    reportLimit: (_) => {},
  },
  guards: {
    isSpent: ({ context }) => context.remaining !== null && context.remaining <= 0,
    isPageDue: ({ context }) => context.untilPage === 0,
    isOverdue: ({ context }) => context.isOverdue,
    isStopping: ({ context }) => context.isStopping,
  },
  /** `patience` covers a failover, as for a reply. */
  delays: { askAgain: 250, patience: 120_000 },
});

const missed = { target: '#intake.Pulling', actions: 'countMiss' } as const;

export const intakeMachine = intake.createMachine({
  id: 'intake',
  context: ({ input }) => ({
    remaining: input.limit,
    streak: 0,
    gap: ROUND_TRIPS,
    untilPage: ROUND_TRIPS,
    isOverdue: false,
    isStopping: false,
  }),
  initial: 'Pulling',
  on: {
    ...ignoreLateErrors,
    'post.due': { actions: 'forgetStreak' },
    'post.unwanted': { actions: 'countUnwanted' },
    'stop.requested': '.Ended',
    'effect.failed': '.Ended',
  },
  states: {
    Pulling: {
      tags: 'serving',
      always: [
        { guard: 'isSpent', target: 'Ended', actions: 'reportLimit' },
        { guard: 'isStopping', target: 'Ended' },
      ],
      initial: 'Plain',
      states: {
        Plain: { tags: 'prefetching', always: { guard: 'isPageDue', target: 'PageDue' } },
        PageDue: {
          tags: 'pageDue',
          always: { guard: not('isPageDue'), target: 'Plain' },
          on: { 'backlog.found': '#intake.Peeking' },
        },
      },
      on: { 'post.taken': { actions: 'countTaken' } },
    },
    Peeking: {
      tags: 'paging',
      invoke: effect('peekPage', ({ context }) => ({ size: pageSize(context) })),
      on: { 'page.found': 'Confirming', 'page.none': missed },
    },
    Confirming: {
      tags: 'paging',
      exit: 'forgetOverdue',
      after: { patience: { actions: 'keepOverdue' } },
      initial: 'Asking',
      states: {
        Asking: {
          invoke: effect('confirmPage'),
          on: {
            'page.confirmed': { target: '#intake.Pulling', actions: { type: 'countPage', params: fact } },
            'page.none': missed,
            'daemon.away': [{ guard: or(['isStopping', 'isOverdue']), ...missed }, { target: 'Stalled' }],
            'stop.requested': { actions: 'keepStopping' },
          },
        },
        Stalled: { after: { askAgain: 'Asking' } },
      },
    },
    Ended: { type: 'final' },
  },
});

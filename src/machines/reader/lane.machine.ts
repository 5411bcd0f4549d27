/**
 * lane: delivers everything that one member is owed, from the pending entry to the confirmed copy. Lanes share nothing.
 * Once its member is up to date, a lane ends and leaves it to the shared lane.
 *
 *   R1  what is pending is read from the store: a new lane recovers its state first
 *   R2  an entry is removed only if its copy was confirmed, refused or withdrawn, or if its lifecycle is retired
 *   R3  a batch is authorized immediately before its hand-off, and existing copies are reviewed before new ones
 *   R4  no batch is chosen while the window is full
 *   R6  a retired lifecycle loses everything it has; a removal that fails is retried ten times, then given up
 *   R7  without an ACL row the lane retries ten times, then gives up and keeps the entries; reviews are still made
 *
 * Nudges that arrive while the lane is busy are counted and handled in `Deciding`. Each effect is told the count and
 * answers with how many it handled. Only those are subtracted, so nudges that arrived meanwhile remain. Message bodies
 * stay in the services.
 */

import { assign, raise, sendParent, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import {
  answerOf,
  type EffectFailed,
  fact,
  ignoreLateErrors,
  promiseEffect,
  raiseOutcome,
  toEffectFailed,
} from '../effects.ts';

/**
 * `waiting`: entries to hand off (beyond the first page perhaps more). `refused`: copies no longer allowed. `prepared`:
 * the waiting entries are in memory.
 */
export type RecoverFact = ({ type: 'place.recovered'; prepared?: true } & LaneCounts) | VerdictFact;
/** An earlier run gave up because there was no ACL row, and there is still none. */
export type VerdictFact = { type: 'verdict.stands' };
/** `met`: how many of the waiting nudges this batch handled; 0 while the store has more than was read. */
export type AuthorizeFact =
  | { type: 'batch.authorized'; release: number; refuse: number; met: number }
  | { type: 'batch.empty'; met: number };
export type RetiredFact = { type: 'lifecycle.retired' };
export type RowFact = RetiredFact | { type: 'lifecycle.unknown' };
/** `confirmed`: copies of this hand-off whose confirmation arrived before the broker's answer. */
export type StoreFact =
  | { type: 'copies.stored'; count: number; confirmed: number }
  | { type: 'store.refused'; code: string };
export type RemoveFact = { type: 'entries.removed'; met: number } | { type: 'removal.failed' };
/** `copies`: no longer outstanding, because withdrawn or found settled. `settled`: entries still to be removed. */
export type ReviewFact = { type: 'copies.withdrawn'; copies: number; settled: number; met: number };
/** `isUpToDate`: the shared lane can serve the member from here on. */
export type MarkFact = { type: 'mark.stored'; isUpToDate?: true };
export type Silence = { type: 'broker.silent' };

/** What the reader tells a lane. Each counts as one nudge. */
export type LaneNudge =
  | { type: 'entries.arrived' }
  | { type: 'copies.confirmed'; count: number }
  /** After a leave or a changed grant, the existing copies must be reviewed. */
  | { type: 'review.asked' }
  /** The member's ACL row changed. */
  | { type: 'row.changed' };

export type LaneEvent =
  | RecoverFact
  | AuthorizeFact
  | RowFact
  | StoreFact
  | RemoveFact
  | ReviewFact
  | MarkFact
  | Silence
  | LaneNudge
  | EffectFailed;

export type LaneEnd = 'rested' | 'retired' | 'given-up';
export type LaneReport =
  /** The lane has recovered its state, and need not search the store for its first hand-off. */
  | { type: 'lane.prepared'; member: string }
  /**
   * The lane has recovered its state, and has handed off a window of copies or waits for the member, the broker or a
   * row. `rests` is set if it is idle, so that its state can be kept without it: how many nudges it has handled.
   */
  | { type: 'lane.placed'; member: string; rests?: number }
  /** The lane has nothing to do and may end. `nudges`: how many it handled; if the reader sent more, it continues. */
  | { type: 'lane.quiet'; member: string; end: LaneEnd; nudges: number };

export interface LaneInput {
  /** `owner.actor.uid`. */
  readonly member: string;
  readonly window: number;
  /** Remove settled entries once there are this many, even if other copies are still unconfirmed. */
  readonly removalBatch: number;
  readonly retries: number;
  readonly backOffMs: number;
  readonly backOffLimitMs: number;
}

export interface LaneContext extends LaneInput {
  readonly nudges: number;
  /** Above 0 while there may be entries that were not handed off. */
  readonly waiting: number;
  readonly outstanding: number;
  readonly settled: number;
  readonly refused: number;
  /** Reviews that were requested and not yet made. */
  readonly reviews: number;
  /** Consecutive attempts that found no ACL row. */
  readonly unknowns: number;
  /** Consecutive failures of the broker or of a removal. */
  readonly failures: number;
}

type LaneCounts = { waiting: number; outstanding: number; settled: number; refused: number };
export type Who = { member: string };

const hasFilled = ({ outstanding, settled, window }: LaneContext, more = 0): boolean =>
  outstanding + settled + more >= window;

const lane = setup({
  types: { context: {} as LaneContext, events: {} as LaneEvent, input: {} as LaneInput },
  actors: {
    recoverPlace: promiseEffect<RecoverFact | RowFact | Silence, Who>('recoverPlace'),
    authorizeBatch: promiseEffect<AuthorizeFact | VerdictFact | RowFact | Silence, Who & { waiting: number }>(
      'authorizeBatch',
    ),
    handOff: promiseEffect<StoreFact | Silence, Who>('handOff'),
    markHandedOff: promiseEffect<MarkFact | Silence, Who>('markHandedOff'),
    removeSettled: promiseEffect<RemoveFact | Silence, Who & { settled: number }>('removeSettled'),
    removeEverything: promiseEffect<RemoveFact | Silence, Who>('removeEverything'),
    reviewCopies: promiseEffect<ReviewFact | RetiredFact | Silence, Who & { reviews: number }>('reviewCopies'),
    markGivenUp: promiseEffect<MarkFact | Silence, Who & { attempts: number }>('markGivenUp'),
  },
  actions: {
    told: raise(answerOf<LaneEvent>()),
    faulted: raise(toEffectFailed),
    forgetPlace: assign({ waiting: 0, outstanding: 0, settled: 0, refused: 0 }),
    forgetReviews: assign({ reviews: 0 }),
    keepPlace: assign(({ context }, counts: LaneCounts) => ({
      waiting: context.waiting + counts.waiting,
      outstanding: counts.outstanding,
      settled: context.settled + counts.settled,
      refused: counts.refused,
      unknowns: 0,
      failures: 0,
    })),
    countArrived: assign(({ context }) => ({ waiting: context.waiting + 1, nudges: context.nudges + 1 })),
    countConfirmed: assign(({ context }, { count }: { count: number }) => ({
      settled: context.settled + count,
      outstanding: Math.max(0, context.outstanding - count),
      nudges: context.nudges + 1,
    })),
    countReview: assign(({ context }) => ({ reviews: context.reviews + 1, nudges: context.nudges + 1 })),
    countBatch: assign(({ context }, { refuse = 0, met }: { refuse?: number; met: number }) => ({
      settled: context.settled + refuse,
      waiting: Math.max(0, context.waiting - met),
      unknowns: 0,
    })),
    countHandedOff: assign(({ context }, { count, confirmed }: { count: number; confirmed: number }) => ({
      outstanding: context.outstanding + count - confirmed,
      settled: context.settled + confirmed,
      failures: 0,
    })),
    countRemoved: assign(({ context }, { met }: { met: number }) => ({
      settled: Math.max(0, context.settled - met),
      failures: 0,
    })),
    countReviewed: assign(({ context }, review: { copies: number; settled: number; met: number }) => ({
      outstanding: Math.max(0, context.outstanding - review.copies),
      settled: context.settled + review.settled,
      refused: 0,
      reviews: Math.max(0, context.reviews - review.met),
      failures: 0,
    })),
    countUnknown: assign(({ context }) => ({ unknowns: context.unknowns + 1 })),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
    leaveSettled: assign({ settled: 0, failures: 0 }),
    tellRemovalGivenUp: (_, _facts: Who) => {},
    refuseReviews: (_, _facts: Who) => {},
    tellGivenUp: (_, _facts: Who & { attempts: number }) => {},
    tellRefusedStore: (_, _facts: Who & { code: string; failures: number }) => {},
    reportPrepared: sendParent(({ context }): LaneReport => ({ type: 'lane.prepared', member: context.member })),
    reportPlaced: sendParent(({ context }): LaneReport => ({ type: 'lane.placed', member: context.member })),
    reportResting: sendParent(
      ({ context: { member, nudges } }): LaneReport => ({ type: 'lane.placed', member, rests: nudges }),
    ),
    reportQuiet: sendParent(
      ({ context }, { end }: { end: LaneEnd }): LaneReport => ({
        type: 'lane.quiet',
        member: context.member,
        end,
        nudges: context.nudges,
      }),
    ),
  },
  guards: {
    mustReview: ({ context }) => context.refused > 0 || context.reviews > 0,
    /** A row that keeps changing would otherwise keep other members' lanes from starting. */
    mustReviewAgain: ({ context }, { met }: { met: number }) => context.reviews > met,
    isPrepared: (_, { prepared }: LaneCounts & { prepared?: true }) => prepared === true,
    hasNews: ({ context }) => context.waiting > 0 || context.reviews > 0,
    hasOutstanding: ({ context }) => context.outstanding > 0,
    hasSettled: ({ context }) => context.settled > 0,
    mustRemove: ({ context: { settled, outstanding, removalBatch } }) =>
      settled >= removalBatch || (settled > 0 && outstanding === 0),
    isDone: ({ context: { waiting, settled, reviews } }, { isUpToDate }: MarkFact) =>
      isUpToDate === true && waiting + settled + reviews === 0,
    isUnderDoubt: ({ context }) => context.unknowns > 0,
    isFull: ({ context }) => hasFilled(context),
    /**
     * Confirmed copies occupy the window until their entries are removed. So with a backlog, the lane moves on by
     * removal batches and not with each confirmation.
     */
    mayHandOff: ({ context }) => context.waiting > 0 && !hasFilled(context),
    /** The member confirms as fast as the lane hands off, so the window may never be found full. */
    hasFilledWindow: ({ context }, { count }: { count: number }) => hasFilled(context, count),
    hasReleased: (_, { release }: { release: number }) => release > 0,
    isOutOfRetries: ({ context }) => context.unknowns > context.retries,
    isOutOfRemovals: ({ context }) => context.failures >= context.retries,
  },
  delays: {
    laneRest: 5_000,
    unknownRetry: 2_000,
    removalRetry: 2_000,
    removalDelay: 1_000,
    backOff: ({ context }) => backOff(context.failures, context.backOffMs, context.backOffLimitMs),
  },
});

const who = ({ context }: { context: LaneContext }): Who => ({ member: context.member });
const retired = { 'lifecycle.retired': { target: '#lane.Retired', actions: 'forgetFailures' } } as const;
/** A review that was requested meanwhile must still be made. It may also mean that the row exists now. */
const verdict = {
  'verdict.stands': [{ guard: 'mustReview', target: '#lane.Reconsidering' }, { target: '#lane.GivenUp' }],
} as const;
const unknown = { 'lifecycle.unknown': { target: '#lane.Unknown', actions: 'countUnknown' } } as const;
const silent = {
  'broker.silent': { target: '#lane.BackingOff', actions: 'countFailure' },
  'effect.failed': { target: '#lane.BackingOff', actions: 'countFailure' },
} as const;

/** Where nudges lead from a state without work. */
const nudgedTo = <T extends string>(target: T) =>
  ({
    'entries.arrived': { target, actions: 'countArrived' },
    'copies.confirmed': { target, actions: { type: 'countConfirmed', params: fact } },
    'review.asked': { target, actions: 'countReview' },
    'row.changed': { target, actions: 'countReview' },
  }) as const;
const toldGivenUp = {
  type: 'tellGivenUp',
  params: ({ context }: { context: LaneContext }) => ({ member: context.member, attempts: context.unknowns }),
} as const;
const reviewing = {
  id: 'reviewCopies',
  src: 'reviewCopies',
  input: ({ context }: { context: LaneContext }) => ({ member: context.member, reviews: context.reviews }),
  ...raiseOutcome,
} as const;
const resting = { laneRest: { actions: { type: 'reportQuiet', params: { end: 'rested' } } } } as const;

export const laneMachine = lane.createMachine({
  id: 'lane',
  context: ({ input }) => ({
    ...input,
    nudges: 0,
    waiting: 0,
    outstanding: 0,
    settled: 0,
    refused: 0,
    reviews: 0,
    unknowns: 0,
    failures: 0,
  }),
  initial: 'Recovering',
  on: {
    ...ignoreLateErrors,
    'entries.arrived': { actions: 'countArrived' },
    'copies.confirmed': { actions: { type: 'countConfirmed', params: fact } },
    'review.asked': { actions: 'countReview' },
    'row.changed': { actions: 'countReview' },
  },
  states: {
    Recovering: {
      description: 'Finds out what is pending and what was handed off.',
      entry: 'forgetPlace',
      invoke: { id: 'recoverPlace', src: 'recoverPlace', input: who, ...raiseOutcome },
      on: {
        'place.recovered': [
          {
            guard: { type: 'isPrepared', params: fact },
            target: 'Deciding',
            actions: [{ type: 'keepPlace', params: fact }, 'reportPrepared'],
          },
          { target: 'Deciding', actions: { type: 'keepPlace', params: fact } },
        ],
        ...verdict,
        ...retired,
        ...unknown,
        ...silent,
      },
    },

    Deciding: {
      description: 'Chooses the next piece of work.',
      always: [
        { guard: 'mustReview', target: 'Withdrawing' },
        { guard: 'mustRemove', target: 'Removing' },
        { guard: 'isUnderDoubt', target: 'Unknown' },
        { guard: 'mayHandOff', target: 'Authorizing' },
        { guard: 'hasSettled', target: 'Collecting' },
        { guard: 'hasOutstanding', target: 'AwaitingConfirm' },
        { target: 'Idle' },
      ],
    },

    Authorizing: {
      invoke: {
        id: 'authorizeBatch',
        src: 'authorizeBatch',
        input: ({ context }) => ({ member: context.member, waiting: context.waiting }),
        ...raiseOutcome,
      },
      on: {
        'batch.authorized': [
          {
            guard: { type: 'hasReleased', params: fact },
            target: 'HandingOff',
            actions: { type: 'countBatch', params: fact },
          },
          { target: 'MarkingHandedOff', actions: { type: 'countBatch', params: fact } },
        ],
        'batch.empty': { target: 'Deciding', actions: { type: 'countBatch', params: fact } },
        ...verdict,
        ...retired,
        ...unknown,
        ...silent,
      },
    },

    HandingOff: {
      invoke: { id: 'handOff', src: 'handOff', input: who, ...raiseOutcome },
      on: {
        'copies.stored': [
          {
            guard: { type: 'hasFilledWindow', params: fact },
            target: 'MarkingHandedOff',
            actions: [{ type: 'countHandedOff', params: fact }, 'reportPlaced'],
          },
          { target: 'MarkingHandedOff', actions: { type: 'countHandedOff', params: fact } },
        ],
        'store.refused': {
          target: 'BackingOff',
          actions: [
            'countFailure',
            {
              type: 'tellRefusedStore',
              params: ({ context, event }) => ({
                member: context.member,
                code: event.code,
                failures: context.failures,
              }),
            },
          ],
        },
        ...silent,
      },
    },

    MarkingHandedOff: {
      invoke: { id: 'markHandedOff', src: 'markHandedOff', input: who, ...raiseOutcome },
      on: {
        'mark.stored': [
          {
            guard: { type: 'isDone', params: fact },
            target: 'Deciding',
            actions: { type: 'reportQuiet', params: { end: 'rested' } },
          },
          { target: 'Deciding' },
        ],
        ...silent,
      },
    },

    Collecting: {
      description:
        'Some copies are confirmed, others not. More may follow soon, so wait and remove their entries in one' +
        ' write.',
      entry: 'reportPlaced',
      on: {
        ...nudgedTo('#lane.Deciding'),
        /** Entries that arrive while the window is full change nothing, and must not delay the removal. */
        'entries.arrived': [
          { guard: 'isFull', actions: 'countArrived' },
          { target: 'Deciding', actions: 'countArrived' },
        ],
      },
      after: { removalDelay: 'Removing' },
    },

    AwaitingConfirm: {
      description: 'The member has copies that it has not confirmed.',
      entry: 'reportResting',
      on: nudgedTo('#lane.Deciding'),
      after: resting,
    },
    Idle: { entry: 'reportResting', on: nudgedTo('#lane.Deciding'), after: resting },

    Removing: {
      initial: 'Asking',
      states: {
        Asking: {
          invoke: {
            id: 'removeSettled',
            src: 'removeSettled',
            input: ({ context }) => ({ member: context.member, settled: context.settled }),
            ...raiseOutcome,
          },
          on: {
            'removal.failed': [
              {
                guard: 'isOutOfRemovals',
                target: '#lane.Deciding',
                actions: ['leaveSettled', { type: 'tellRemovalGivenUp', params: who }],
              },
              { target: 'Resting', actions: 'countFailure' },
            ],
          },
        },
        Resting: { entry: 'reportPlaced', after: { removalRetry: 'Asking' } },
      },
      on: {
        'entries.removed': { target: 'Deciding', actions: { type: 'countRemoved', params: fact } },
        ...silent,
      },
    },

    Withdrawing: {
      description: 'Takes back copies that the member may no longer read.',
      invoke: reviewing,
      on: {
        'copies.withdrawn': [
          {
            guard: { type: 'mustReviewAgain', params: fact },
            target: 'Deciding',
            actions: [{ type: 'countReviewed', params: fact }, 'reportPlaced'],
          },
          { target: 'Deciding', actions: { type: 'countReviewed', params: fact } },
        ],
        ...retired,
        ...silent,
      },
    },

    Unknown: {
      description: 'No ACL row, which proves nothing. Decide nothing until there is one or the retries are used up.',
      entry: 'reportPlaced',
      always: [
        { guard: 'mustReview', target: 'Withdrawing' },
        { guard: 'isOutOfRetries', target: 'GivingUp' },
      ],
      after: { unknownRetry: 'Recovering' },
    },

    GivingUp: {
      invoke: {
        id: 'markGivenUp',
        src: 'markGivenUp',
        input: ({ context }) => ({ member: context.member, attempts: context.unknowns }),
        ...raiseOutcome,
      },
      on: {
        'mark.stored': [
          { guard: 'mustReview', target: 'Reconsidering', actions: toldGivenUp },
          { target: 'GivenUp', actions: toldGivenUp },
        ],
        ...silent,
      },
    },

    Reconsidering: {
      description: 'Given up, but a review was requested: make it, then recover the state again.',
      invoke: reviewing,
      on: {
        'copies.withdrawn': { target: 'Recovering', actions: { type: 'countReviewed', params: fact } },
        ...retired,
        ...silent,
      },
    },

    BackingOff: {
      description: 'The broker refused or did not answer, so it is unknown what was stored: recover the state again.',
      entry: 'reportPlaced',
      after: { backOff: 'Recovering' },
    },

    Retired: {
      initial: 'Removing',
      states: {
        Removing: {
          entry: ['forgetPlace', 'forgetReviews'],
          invoke: { id: 'removeEverything', src: 'removeEverything', input: who, ...raiseOutcome },
          on: {
            /** The removal may have missed entries that arrived while it ran. */
            'entries.removed': [{ guard: 'hasNews', target: 'Removing', reenter: true }, { target: '#lane.Gone' }],
            'removal.failed': [
              {
                guard: 'isOutOfRemovals',
                target: '#lane.Gone',
                actions: [
                  { type: 'tellRemovalGivenUp', params: who },
                  { type: 'refuseReviews', params: who },
                ],
              },
              { target: 'Resting', actions: 'countFailure' },
            ],
            /** No answer does not count as a failed removal. */
            'broker.silent': 'Resting',
            'effect.failed': 'Resting',
          },
        },
        Resting: { entry: 'reportPlaced', after: { removalRetry: 'Removing' } },
      },
    },

    GivenUp: {
      description: 'The entries are kept until the permissions are found.',
      entry: { type: 'reportQuiet', params: { end: 'given-up' } },
      on: nudgedTo('#lane.Recovering'),
    },

    Gone: {
      description: 'Nothing more is done for the retired member.',
      entry: { type: 'reportQuiet', params: { end: 'retired' } },
      on: nudgedTo('#lane.Recovering'),
    },
  },
});

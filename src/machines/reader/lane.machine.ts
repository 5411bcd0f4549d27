/**
 * lane: does for one member what a step cannot wait for, and then hands the member back. It starts once the member has
 * left the step. It hands off only to replace copies that the member's consumer has passed over (`passed-over.ts`).
 *
 *   R1  the member's state is recovered first, and again after every failure
 *   R3  existing copies are reviewed before a page of new entries is loaded
 *   R6  a retired lifecycle loses everything it has; a removal that fails is retried ten times, then given up
 *   R7  without an ACL row the lane retries ten times, then gives up and keeps the entries; reviews are still made
 *
 * A lane hears no news. What happens meanwhile is noted in the member's state, which then asks for another lane.
 */
import { assign, sendParent, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type RecoverFact =
  | { type: 'state.recovered'; isReviewDue: boolean }
  /** Entries wait, and there is no ACL row. `isGivenUp`: an earlier lane has waited for it in vain. */
  | { type: 'row.missing'; isReviewDue: boolean; isGivenUp: boolean }
  /** The member's last steps or removals have failed, so a pause comes first. */
  | { type: 'steps.failed'; failures: number };
export type RemoveFact = { type: 'everything.removed' } | { type: 'removal.refused' };
type Retired = { type: 'lifecycle.retired' };
type Silence = { type: 'broker.silent' };

export type LaneEvent =
  | RecoverFact
  | { type: 'copies.reviewed' }
  | { type: 'page.loaded' }
  | { type: 'mark.stored' }
  | RemoveFact
  | Retired
  | Silence
  | EffectFailed;

/** `lane.paused`: it waits for a row or for the broker, so another lane may work. */
export type LaneReport = { type: 'lane.paused'; member: string } | { type: 'lane.ended'; member: string };

export interface LaneInput {
  /** `owner.actor.uid`. */
  readonly member: string;
  readonly retries: number;
  readonly backOffMs: number;
  readonly backOffLimitMs: number;
}

export interface LaneContext extends LaneInput {
  /** Attempts in a row that found no ACL row. */
  readonly attempts: number;
  /** Failures of the broker, or refused removals. */
  readonly failures: number;
}

type Who = { member: string };

const lane = setup({
  types: { context: {} as LaneContext, events: {} as LaneEvent, input: {} as LaneInput },
  actors: {
    recover: promiseEffect<RecoverFact | Retired | Silence, Who>('recover'),
    review: promiseEffect<{ type: 'copies.reviewed' } | Retired | Silence, Who>('review'),
    loadPage: promiseEffect<{ type: 'page.loaded' } | Silence, Who>('loadPage'),
    giveUp: promiseEffect<{ type: 'mark.stored' } | Silence, Who & { attempts: number }>('giveUp'),
    removeEverything: promiseEffect<RemoveFact | Silence, Who>('removeEverything'),
  },
  actions: {
    keepRowMissing: assign(({ context }, { isGivenUp }: { isGivenUp: boolean }) => ({
      attempts: Math.max(context.attempts, isGivenUp ? context.retries + 1 : 1),
    })),
    countAttempt: assign(({ context }) => ({ attempts: context.attempts + 1 })),
    forgetAttempts: assign({ attempts: 0 }),
    keepFailures: assign((_, { failures }: { failures: number }) => ({ failures })),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
    reportPaused: sendParent(({ context: { member } }): LaneReport => ({ type: 'lane.paused', member })),
    reportEnded: sendParent(({ context: { member } }): LaneReport => ({ type: 'lane.ended', member })),
    /** Bound by the services: logs it, and refuses the requests that wait for the removal. */
    giveUpRemoval: (_, _facts: Who) => {},
  },
  guards: {
    isReviewDue: (_, { isReviewDue }: { isReviewDue: boolean }) => isReviewDue,
    isRowMissing: ({ context }) => context.attempts > 0,
    isOutOfAttempts: ({ context }) => context.attempts > context.retries,
    isOutOfRemovals: ({ context }) => context.failures >= context.retries,
  },
  delays: {
    retrySpacing: 2_000,
    backOff: ({ context }) => backOff(context.failures, context.backOffMs, context.backOffLimitMs),
  },
});

const who = ({ context }: { context: LaneContext }): Who => ({ member: context.member });
const isReviewDue = { type: 'isReviewDue', params: fact } as const;
const keepRowMissing = { type: 'keepRowMissing', params: fact } as const;

export const laneMachine = lane.createMachine({
  id: 'lane',
  context: ({ input }) => ({ ...input, attempts: 0, failures: 0 }),
  initial: 'Preparing',
  on: { ...ignoreLateErrors },
  states: {
    Preparing: {
      initial: 'Recovering',
      states: {
        Recovering: {
          description: 'Reads what is pending and what was handed off, unless that is known.',
          invoke: effect('recover', who),
          on: {
            'state.recovered': [
              { guard: isReviewDue, target: 'Reviewing', actions: 'forgetAttempts' },
              { target: 'Loading', actions: 'forgetAttempts' },
            ],
            'row.missing': [
              { guard: isReviewDue, target: 'Reviewing', actions: keepRowMissing },
              { target: 'WaitingForRow', actions: keepRowMissing },
            ],
            'steps.failed': { target: '#lane.BackingOff', actions: { type: 'keepFailures', params: fact } },
          },
        },
        Reviewing: {
          description: 'Takes back what the member may no longer read.',
          invoke: effect('review', who),
          on: { 'copies.reviewed': [{ guard: 'isRowMissing', target: 'WaitingForRow' }, { target: 'Loading' }] },
        },
        Loading: {
          description: 'Reads the next entries and their bodies, if the member has room and they are not in memory.',
          invoke: effect('loadPage', who),
          on: { 'page.loaded': '#lane.Done' },
        },
        WaitingForRow: {
          description: 'No ACL row, which proves nothing.',
          entry: 'reportPaused',
          always: { guard: 'isOutOfAttempts', target: 'GivingUp' },
          after: { retrySpacing: { target: 'Recovering', actions: 'countAttempt' } },
        },
        GivingUp: {
          description: 'Notes in the mark that the entries are kept until the permissions are found.',
          invoke: effect('giveUp', ({ context }) => ({ member: context.member, attempts: context.attempts })),
          on: { 'mark.stored': '#lane.Done' },
        },
      },
      on: {
        'lifecycle.retired': { target: 'Retired', actions: 'forgetFailures' },
        'broker.silent': { target: 'BackingOff', actions: 'countFailure' },
        'effect.failed': { target: 'BackingOff', actions: 'countFailure' },
      },
    },

    BackingOff: {
      description: 'The broker refused or did not answer, so it is unknown what was stored.',
      entry: 'reportPaused',
      after: { backOff: 'Preparing' },
    },

    Retired: {
      initial: 'Removing',
      states: {
        Removing: {
          invoke: effect('removeEverything', who),
          on: {
            'everything.removed': '#lane.Done',
            'removal.refused': [
              { guard: 'isOutOfRemovals', target: '#lane.Done', actions: { type: 'giveUpRemoval', params: who } },
              { target: 'Pausing', actions: 'countFailure' },
            ],
            /** No answer is no refusal. */
            'broker.silent': 'Pausing',
            'effect.failed': 'Pausing',
          },
        },
        Pausing: { entry: 'reportPaused', after: { retrySpacing: 'Removing' } },
      },
    },

    Done: { type: 'final', entry: 'reportEnded' },
  },
});

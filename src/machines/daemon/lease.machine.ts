/**
 * lease: makes sure that only one daemon serves a space.
 *
 *   L1  ready is reported only after the row that says ready was stored
 *   L2  a stop during a claim waits for its outcome and releases what was claimed
 *   L3  any doubt (failed renewal, foreign change) is reported first and checked afterwards
 *   L5  only our own row is released: holder and incarnation match, at the broker's revision; in doubt it is read first
 *   L6  a refused write is reported as a denial with subject and operation, never as another holder
 *   L7  once another daemon has taken the lease, the row is not touched again
 *
 * L4 is the fence that stops a paused process when it wakes up. It is checked before every effect (`domain/daemon/lease.ts`).
 * By the rules there, a standby's claim also replaces a row that nobody has renewed for its lifetime, if the broker keeps it.
 */

import { assign, sendParent, setup } from 'xstate';
import type { Claimant } from '../../domain/daemon/lease.ts';
import { backOff } from '../../domain/pacing.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
  providedDelay,
} from '../effects.ts';

type Denial = { subject: string; operation: string };
/** Another holder of the row, and how long its lease can still last. */
type Rival = { holder: string; incarnation?: string; expiresInMs: number };
const nameOf = ({ holder, incarnation = '' }: Rival): string => `${holder}/${incarnation}`;

export type ClaimFact =
  | { type: 'row.stored'; revision: number }
  | ({ type: 'row.held' } & Rival)
  | ({ type: 'write.denied' } & Denial)
  | { type: 'write.unanswered' };
export type RenewFact =
  | { type: 'row.stored'; revision: number }
  | { type: 'write.conflicted' }
  | ({ type: 'write.denied' } & Denial)
  | { type: 'write.unanswered' };
export type InquiryFact =
  | { type: 'row.ours'; revision: number }
  | { type: 'row.absent' }
  | ({ type: 'row.held' } & Rival)
  | { type: 'inquiry.unanswered' };
export type ReleaseFact = { type: 'row.released' } | { type: 'write.unanswered' } | { type: 'write.conflicted' };
export type WatchFact =
  | { type: 'watch.bound' }
  /** Another daemon wrote the row. */
  | { type: 'row.foreign'; revision: number }
  | { type: 'row.gone'; revision: number }
  | { type: 'watch.lost'; why: string };

export type LeaseEvent =
  | ClaimFact
  | RenewFact
  | InquiryFact
  | ReleaseFact
  | WatchFact
  | EffectFailed
  | { type: 'service.ready' }
  | { type: 'stop.requested' }
  /** Another part of the daemon has a reason to doubt: the connection was lost, or the fence has expired. */
  | { type: 'doubt.raised'; why: string };

/** What the lease reports to the daemon. */
export type LeaseReport =
  | { type: 'lease.held' }
  | { type: 'lease.ready' }
  | { type: 'lease.watched' }
  | { type: 'lease.doubted'; why: string }
  | ({ type: 'lease.waiting' } & Rival)
  | ({ type: 'lease.refused' } & Rival)
  | ({ type: 'lease.denied' } & Denial)
  | ({ type: 'lease.taken' } & Rival)
  | { type: 'lease.released' };

type Passed = Extract<LeaseReport, Denial | Rival>;

export interface LeaseInput extends Claimant {
  /** If another daemon holds the lease, wait for it instead of ending. */
  readonly standby: boolean;
}

export interface LeaseContext extends LeaseInput {
  /** Revision at which the row was last known to be ours; 0 before the first claim. */
  readonly revision: number;
  /** For a standby: the holder that was last reported as the one it waits for. */
  readonly waitsFor: string;
  /** Unanswered writes and lost watches since the row was last watched. From the second on, a pause comes first. */
  readonly misses: number;
}

export type Asker = Pick<LeaseContext, keyof LeaseInput | 'revision'>;
/** One that has held the lease does not wait for it again. */
export const isStandingBy = ({ standby, revision }: Asker): boolean => standby && revision === 0;

const lease = setup({
  types: { context: {} as LeaseContext, events: {} as LeaseEvent, input: {} as LeaseInput },
  actors: {
    claimLease: promiseEffect<ClaimFact, Asker>('claimLease'),
    renewLease: promiseEffect<RenewFact, Claimant & { revision: number; ready: boolean }>('renewLease'),
    inquireLease: promiseEffect<InquiryFact, Asker>('inquireLease'),
    releaseLease: promiseEffect<ReleaseFact, Claimant & { revision: number }>('releaseLease'),
    watchLease: callbackEffect<WatchFact, Claimant & { revision: number }>('watchLease'),
  },
  actions: {
    keepRevision: assign((_, row: { revision: number }) => ({ revision: row.revision })),
    keepRival: assign((_, rival: Rival) => ({ waitsFor: nameOf(rival) })),
    countMiss: assign(({ context }) => ({ misses: context.misses + 1 })),
    forgetMisses: assign({ misses: 0 }),
    report: sendParent((_, report: LeaseReport) => report),
    /** Reports the rival or denial of a fact under the given name. */
    reportAs: sendParent(
      (_, { as, of }: { as: Passed['type']; of: Denial | Rival }) => ({ ...of, type: as }) as Passed,
    ),
  },
  guards: {
    isNewRival: ({ context }, rival: Rival) => isStandingBy(context) && context.waitsFor !== nameOf(rival),
    isStandby: ({ context }) => isStandingBy(context),
    wasHeld: ({ context }) => context.revision > 0,
    hasMissed: ({ context }) => context.misses > 0,
    isNews: ({ context }, row: { revision: number }) => row.revision > context.revision,
  },
  delays: {
    renewEvery: providedDelay,
    askAgain: ({ context }) => backOff(context.misses - 1, 500, 1_000),
    standbyProbe: 1_000,
    claimGrace: 2_000,
    releaseGrace: providedDelay,
  },
});

const keeping = <const Target extends string>(target: Target) =>
  ({ target, actions: { type: 'keepRevision', params: fact } }) as const;
const passedAs = (as: Passed['type']) =>
  ({ type: 'reportAs', params: ({ event }: { event: Denial | Rival }) => ({ as, of: event }) }) as const;
/** A standby waits. It reports each holder only once. */
const standsBy = [
  {
    guard: { type: 'isNewRival', params: fact },
    target: '#lease.Waiting',
    actions: [{ type: 'keepRival', params: fact }, passedAs('lease.waiting')],
  },
  { guard: 'isStandby', target: '#lease.Waiting' },
] as const;
const toDoubtful = (why: string) =>
  ({ target: '#lease.Doubtful', actions: { type: 'report', params: { type: 'lease.doubted', why } } }) as const;
/** During an election reads are answered and writes fail at once, which would make a busy loop. */
const miss = <const Actions extends readonly unknown[]>(...actions: Actions) =>
  [
    { guard: 'hasMissed', target: '#lease.Doubtful.Resting', actions: ['countMiss', ...actions] },
    { target: '#lease.Doubtful', actions: ['countMiss', ...actions] },
  ] as const;
const asReady = ({ context }: { context: LeaseContext }) => ({ ...context, ready: true });
const asNotReady = ({ context }: { context: LeaseContext }) => ({ ...context, ready: false });

export const leaseMachine = lease.createMachine({
  id: 'lease',
  context: ({ input }) => ({ ...input, revision: 0, waitsFor: '', misses: 0 }),
  initial: 'Claiming',
  on: { ...ignoreLateErrors },
  states: {
    Claiming: {
      invoke: effect('claimLease', ({ context }) => context),
      initial: 'Wanted',
      states: {
        Wanted: {
          description: 'No stop was requested.',
          on: {
            'row.stored': keeping('#lease.Held'),
            'row.held': [
              { guard: 'wasHeld', target: '#lease.Taken', actions: passedAs('lease.taken') },
              ...standsBy,
              { target: '#lease.Refused', actions: passedAs('lease.refused') },
            ],
            'write.unanswered': miss(),
            'effect.failed': '#lease.Doubtful.Resting',
            'stop.requested': 'Unwanted',
          },
        },
        Unwanted: {
          description: 'A stop was requested: what the claim gets is given back.',
          after: { claimGrace: '#lease.Releasing.Looking' },
          on: {
            'row.stored': keeping('#lease.Releasing'),
            'row.held': '#lease.Released',
            'write.unanswered': '#lease.Releasing.Looking',
            'effect.failed': '#lease.Releasing.Looking',
          },
        },
      },
      on: { 'write.denied': { target: 'Denied', actions: passedAs('lease.denied') } },
    },

    Held: {
      initial: 'NotReady',
      states: {
        NotReady: {
          entry: { type: 'report', params: { type: 'lease.held' } },
          initial: 'Resting',
          states: {
            Resting: { after: { renewEvery: 'Renewing' }, on: { 'service.ready': '#lease.Held.Ready' } },
            Renewing: {
              description:
                'service.ready waits for a renewal in progress: a second write would conflict with its revision.',
              invoke: effect('renewLease', asNotReady),
              initial: 'ServiceStarting',
              states: {
                ServiceStarting: {
                  on: {
                    'row.stored': keeping('#lease.Held.NotReady.Resting'),
                    'service.ready': 'ServiceReady',
                  },
                },
                ServiceReady: { on: { 'row.stored': keeping('#lease.Held.Ready') } },
              },
            },
          },
        },
        Ready: {
          initial: 'Declaring',
          states: {
            Declaring: {
              description: 'Marks the row as ready.',
              invoke: effect('renewLease', asReady),
              on: {
                'row.stored': {
                  target: 'Serving',
                  actions: [
                    { type: 'keepRevision', params: fact },
                    { type: 'report', params: { type: 'lease.ready' } },
                  ],
                },
              },
            },
            Serving: {
              tags: 'serving',
              invoke: ongoing('watchLease', ({ context }) => context),
              initial: 'Resting',
              states: {
                Resting: { after: { renewEvery: 'Renewing' } },
                Renewing: {
                  invoke: effect('renewLease', asReady),
                  on: { 'row.stored': keeping('Resting') },
                },
              },
              on: {
                /** The service started again; the row already says ready. */
                'service.ready': { actions: { type: 'report', params: { type: 'lease.ready' } } },
                'watch.bound': { actions: ['forgetMisses', { type: 'report', params: { type: 'lease.watched' } }] },
                'row.foreign': {
                  guard: { type: 'isNews', params: fact },
                  ...toDoubtful('another writer was seen on the row'),
                },
                'row.gone': { guard: { type: 'isNews', params: fact }, ...toDoubtful('the row is gone') },
                'watch.lost': miss(toDoubtful('the watch of the row was lost').actions),
              },
            },
          },
        },
      },
      on: {
        'write.conflicted': toDoubtful('a renewal met another revision'),
        'write.unanswered': miss(toDoubtful('a renewal was not answered').actions),
        'write.denied': { target: 'Denied', actions: passedAs('lease.denied') },
        'effect.failed': {
          target: 'Doubtful.Resting',
          actions: {
            type: 'report',
            params: ({ event }) => ({ type: 'lease.doubted', why: `${event.effect} failed: ${event.message}` }),
          },
        },
        'doubt.raised': {
          target: 'Doubtful',
          actions: { type: 'report', params: ({ event }) => ({ type: 'lease.doubted', why: event.why }) },
        },
        'stop.requested': 'Releasing',
      },
    },

    Doubtful: {
      description: 'Nothing is served here. The row is read before anything else is done with it.',
      initial: 'Asking',
      states: {
        Asking: {
          invoke: effect('inquireLease', ({ context }) => context),
          on: {
            /** The row is ours, but may be about to expire: renew it before anything else. */
            'row.ours': keeping('#lease.Held.NotReady.Renewing'),
            'row.absent': '#lease.Claiming',
            'inquiry.unanswered': 'Resting',
            'effect.failed': 'Resting',
          },
        },
        Resting: { after: { askAgain: 'Asking' } },
      },
      on: {
        'row.held': [
          { guard: 'wasHeld', target: 'Taken', actions: passedAs('lease.taken') },
          ...standsBy,
          { target: 'Refused', actions: passedAs('lease.refused') },
        ],
        'stop.requested': 'Releasing.Looking',
      },
    },

    Waiting: {
      description: 'Standby: tries to claim the row until it is free.',
      after: { standbyProbe: 'Claiming' },
      on: { 'stop.requested': 'Released' },
    },

    Releasing: {
      initial: 'Giving',
      states: {
        Giving: {
          invoke: effect('releaseLease', ({ context }) => context),
          on: { 'write.conflicted': 'Looking' },
        },
        Looking: {
          description: 'Reads whether the row is still ours.',
          invoke: effect('inquireLease', ({ context }) => context),
          on: { 'row.ours': keeping('Giving') },
        },
      },
      after: { releaseGrace: 'Released' },
      on: {
        'row.released': 'Released',
        'row.absent': 'Released',
        'row.held': 'Released',
        'write.unanswered': 'Released',
        'inquiry.unanswered': 'Released',
        'effect.failed': 'Released',
      },
    },

    Released: { type: 'final', entry: { type: 'report', params: { type: 'lease.released' } } },
    Refused: { description: 'Another process holds the lease.', type: 'final' },
    Denied: { description: 'The credential may not write the row.', type: 'final' },
    Taken: { description: 'Another process took the lease from this one.', type: 'final' },
  },
});

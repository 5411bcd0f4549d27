/**
 * renewal: signs standing credentials again at half of their lifetime, into the store that the daemon reads. Only one
 * process does this at a time.
 *
 *   RN1  nothing is signed before this process has the renewal lease
 *   RN2  a credential is recorded as adopted only if the answer names the very fingerprint that was signed
 *   RN3  a credential that was signed but not adopted is offered again, not signed again; a newer one in the store
 *        takes its place
 *   RN4  every pass ends with a record of its outcome and schedules the next one
 *   RN5  while something stays due, the pauses get longer, up to a limit and never past the next regular check
 */
import { assign, setup } from 'xstate';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { restAfter } from '../../domain/manager/renewal.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';
import { type RailWaitOutcome, railWaitMachine } from './rail-wait.machine.ts';

export type DueFact =
  /** `waitMs`: longest time until the next check. */
  | { type: 'credentials.due'; names: readonly string[]; waitMs: number }
  /** `fingerprint`: of the delivery credential in the store; empty if there is none. */
  | { type: 'credentials.fresh'; waitMs: number; fingerprint: string }
  | { type: 'store.unreadable'; reason: string };
export type OwnFact =
  { type: 'renewal.ours' } | { type: 'renewal.held'; by: string } | { type: 'renewal.unanswered'; reason: string };
export type SignFact =
  /** `fingerprint`: of the delivery credential; empty if it was not among them. */
  | { type: 'credentials.signed'; names: readonly string[]; fingerprint: string }
  | { type: 'signing.failed'; reason: string };
export type RecordedFact = { type: 'outcome.recorded' };

export interface RenewalRecord {
  readonly outcome: 'adopted' | 'signed' | 'held' | 'refused' | 'failed';
  readonly names: readonly string[];
  readonly fingerprint: string;
  readonly reason: string;
}

export interface RenewalInput {
  readonly rail: string;
  readonly wait: RailWaitBounds;
  /** Longest pause after a pass that did not help. */
  readonly retryMs: number;
}
export interface RenewalContext extends RenewalInput, RenewalRecord {
  readonly waitMs: number;
  /** Fingerprint that was signed and is not adopted yet. */
  readonly offered: string;
  /** Passes since the last time that nothing was due. */
  readonly passes: number;
}

type Adoption = { adopted?: unknown; fingerprint?: unknown };

const renewal = setup({
  types: {
    context: {} as RenewalContext,
    events: {} as DueFact | OwnFact | SignFact | RecordedFact | RailWaitOutcome | EffectFailed,
    input: {} as RenewalInput,
  },
  actors: {
    lookAtCredentials: promiseEffect<DueFact, undefined>('lookAtCredentials'),
    ownRenewal: promiseEffect<OwnFact, undefined>('ownRenewal'),
    signCredentials: promiseEffect<SignFact, { names: readonly string[] }>('signCredentials'),
    railWait: railWaitMachine,
    recordOutcome: promiseEffect<RecordedFact, RenewalRecord>('recordOutcome'),
  },
  actions: {
    keepDue: assign((_, { names }: { names: readonly string[] }) => ({ names })),
    keepWait: assign((_, { waitMs }: { waitMs: number }) => ({ waitMs })),
    countPass: assign(({ context }) => ({ passes: context.passes + 1 })),
    keepFresh: assign({ passes: 0 }),
    keepSigned: assign(({ context }, of: { names: readonly string[]; fingerprint: string }) => ({
      names: of.names,
      fingerprint: of.fingerprint,
      offered: of.fingerprint === '' ? context.offered : of.fingerprint,
      outcome: 'signed' as const,
      reason: '',
    })),
    keepStored: assign(({ context }, stored: { fingerprint: string }) => {
      const fingerprint = stored.fingerprint === '' ? context.offered : stored.fingerprint;
      return { offered: fingerprint, fingerprint };
    }),
    keepOffer: assign(({ context }) => ({ fingerprint: context.offered })),
    keepOutcome: assign((_, of: { outcome: RenewalRecord['outcome']; reason: string }) => of),
    keepAdopted: assign({ outcome: 'adopted', reason: '', offered: '' }),
  },
  guards: {
    isOffered: ({ context }) => context.offered !== '',
    isAdopted: ({ context }, { data }: { data: unknown }) => {
      const { adopted, fingerprint } = (data as Adoption | null) ?? {};
      return adopted === true && fingerprint === context.offered;
    },
    isForDaemon: ({ context }, { fingerprint }: { fingerprint: string }) =>
      fingerprint !== '' || context.offered !== '',
    isNobodyDue: ({ context }) => context.names.length === 0,
  },
  delays: {
    untilDue: ({ context }) => context.waitMs,
    rest: ({ context }) => restAfter({ ...context, limitMs: context.retryMs }),
  },
});

const recorded = <E>(outcome: RenewalRecord['outcome'], reason: (event: E) => string) =>
  ({
    target: '#renewal.Recording',
    actions: { type: 'keepOutcome', params: ({ event }: { event: E }) => ({ outcome, reason: reason(event) }) },
  }) as const;
const because = ({ reason }: { reason: string }): string => reason;
const said = ({ message }: { message: string }): string => message;

/** The state machine that `renewCredentials` runs, without implementations of its effects. */
export const renewalMachine = renewal.createMachine({
  id: 'renewal',
  context: ({ input }) => ({
    ...input,
    outcome: 'signed',
    names: [],
    fingerprint: '',
    reason: '',
    waitMs: input.retryMs,
    offered: '',
    passes: 0,
  }),
  initial: 'Looking',
  on: {
    ...ignoreLateErrors,
    'effect.failed': {
      target: '.Resting',
      actions: {
        type: 'keepOutcome',
        params: ({ event: { effect, message } }) => ({ outcome: 'failed', reason: `${effect} failed: ${message}` }),
      },
    },
  },
  states: {
    Looking: {
      invoke: effect('lookAtCredentials'),
      on: {
        'credentials.due': {
          target: 'Owning',
          actions: [
            { type: 'keepDue', params: fact },
            { type: 'keepWait', params: fact },
          ],
        },
        'credentials.fresh': [
          {
            guard: 'isOffered',
            target: 'Owning',
            actions: [
              { type: 'keepDue', params: () => ({ names: [] }) },
              { type: 'keepWait', params: fact },
              { type: 'keepStored', params: fact },
            ],
          },
          { target: 'Waiting', actions: [{ type: 'keepWait', params: fact }, 'keepFresh'] },
        ],
        'store.unreadable': recorded('failed', because),
      },
    },
    Waiting: { description: 'Nothing is due; wait until the first credential is.', after: { untilDue: 'Looking' } },
    Owning: {
      description: 'Claims the renewal, so that only one manager signs.',
      invoke: effect('ownRenewal'),
      on: {
        'renewal.ours': [{ guard: 'isNobodyDue', target: 'Reloading' }, { target: 'Signing' }],
        'renewal.held': recorded('held', ({ by }) => `${by} renews`),
        'renewal.unanswered': recorded('failed', because),
      },
    },
    Signing: {
      invoke: effect('signCredentials', ({ context: { names } }) => ({ names })),
      on: {
        'credentials.signed': [
          {
            guard: { type: 'isForDaemon', params: fact },
            target: 'Reloading',
            actions: [{ type: 'keepSigned', params: fact }, 'keepOffer'],
          },
          { target: 'Recording', actions: { type: 'keepSigned', params: fact } },
        ],
        'signing.failed': recorded('failed', because),
      },
    },
    Reloading: {
      invoke: effect('railWait', ({ context: { wait, rail, offered } }) => ({
        ...wait,
        rail,
        op: 'reloadCreds',
        args: { expected: offered },
      })),
      on: {
        'wait.answered': [
          { guard: { type: 'isAdopted', params: fact }, target: 'Recording', actions: 'keepAdopted' },
          recorded('refused', () => 'the daemon did not adopt it'),
        ],
        'wait.refused': recorded('refused', said),
        'wait.unreadable': recorded('failed', said),
        'wait.denied': recorded('failed', said),
        'wait.silent': recorded('failed', said),
        'wait.failed': recorded('failed', said),
      },
    },
    Recording: {
      invoke: effect('recordOutcome', ({ context: { outcome, names, fingerprint, reason } }) => ({
        outcome,
        names,
        fingerprint,
        reason,
      })),
      on: { 'outcome.recorded': 'Resting' },
    },
    Resting: {
      description: 'Also after a success: the next check shows whether the store has what was signed.',
      entry: 'countPass',
      after: { rest: 'Looking' },
    },
  },
});

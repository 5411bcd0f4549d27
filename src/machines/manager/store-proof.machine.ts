/**
 * store-proof: checks whether the daemon that holds the delivery lease reads the same credential store that we write to.
 *
 *   SP1  `matched` requires an answer to this challenge that was verified against the lease row and our store
 *   SP2  a mismatch is reported with the names of both stores; it is not a failure
 *   SP3  if it cannot be determined, the proof fails: a refusal, an unreadable reply or row, a silent holder
 *   SP4  if nobody holds the lease, the result is `no-daemon`
 */
import { assign, setup } from 'xstate';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { type EffectFailed, effect, ignoreLateErrors, promiseEffect } from '../effects.ts';
import { type RailWaitOutcome, railWaitMachine } from './rail-wait.machine.ts';

export type VerifyFact =
  | { type: 'proof.matched'; incarnation: string }
  | { type: 'proof.mismatched'; ours: string; theirs: string }
  | { type: 'proof.undetermined'; reason: string };
export type HolderFact =
  | { type: 'holder.absent' }
  /** Describes who holds the lease, and in which state. */
  | { type: 'holder.there'; holder: string }
  | { type: 'holder.unknown'; reason: string };

/**
 * What `proveStore` has found out.
 *
 * - `matched`: the daemon reads the same secret store.
 * - `mismatched`: it reads another one.
 * - `no-daemon`: no daemon holds the lease.
 * - `refused`: the daemon refused the request.
 * - `silent`: a daemon holds the lease, but does not answer.
 * - `undetermined`: the check failed for another reason, such as an unreadable reply.
 */
export type ProofEnd = 'matched' | 'mismatched' | 'no-daemon' | 'refused' | 'silent' | 'undetermined';
/** The result of `proveStore`. */
export interface ProofOutcome {
  readonly type: 'proof.ended';
  readonly end: ProofEnd;
  readonly message: string;
  /** The name of the caller's store. It is set if the stores differ, and `theirs` then names the daemon's. */
  readonly ours: string;
  readonly theirs: string;
}

export interface StoreProofInput {
  readonly rail: string;
  readonly challenge: string;
  readonly wait: RailWaitBounds;
}

export interface StoreProofContext extends StoreProofInput {
  readonly answer: unknown;
  readonly outcome: ProofOutcome;
}

const storeProof = setup({
  types: {
    context: {} as StoreProofContext,
    events: {} as RailWaitOutcome | VerifyFact | HolderFact | EffectFailed,
    input: {} as StoreProofInput,
    output: {} as ProofOutcome,
  },
  actors: {
    railWait: railWaitMachine,
    verifyProof: promiseEffect<VerifyFact, { challenge: string; answer: unknown }>('verifyProof'),
    lookForHolder: promiseEffect<HolderFact, undefined>('lookForHolder'),
  },
  actions: {
    keepAnswer: assign((_, { data }: { data: unknown }) => ({ answer: data })),
    keepEnd: assign((_, of: { end: ProofEnd; message: string; ours?: string; theirs?: string }) => ({
      outcome: { type: 'proof.ended' as const, ours: '', theirs: '', ...of },
    })),
  },
});

const ending = <E>(target: string, end: ProofEnd, message: (event: E) => string) =>
  ({
    target,
    actions: { type: 'keepEnd', params: ({ event }: { event: E }) => ({ end, message: message(event) }) },
  }) as const;
const said = ({ message }: { message: string }): string => message;
const because = ({ reason }: { reason: string }): string => reason;

/** The state machine that `proveStore` runs, without implementations of its effects. */
export const storeProofMachine = storeProof.createMachine({
  id: 'store-proof',
  context: ({ input }) => ({
    ...input,
    answer: null,
    outcome: { type: 'proof.ended', end: 'undetermined', message: 'it has not ended', ours: '', theirs: '' },
  }),
  initial: 'Challenging',
  output: ({ context }) => context.outcome,
  on: {
    ...ignoreLateErrors,
    'effect.failed': ending('.Undetermined', 'undetermined', ({ effect, message }) => `${effect} failed: ${message}`),
  },
  states: {
    Challenging: {
      invoke: effect('railWait', ({ context: { rail, challenge, wait } }) => ({
        ...wait,
        rail,
        op: 'reloadStoreIdentity',
        args: { challenge },
      })),
      on: {
        'wait.answered': {
          target: 'Verifying',
          actions: { type: 'keepAnswer', params: ({ event }) => event },
        },
        'wait.refused': ending('Refused', 'refused', said),
        'wait.unreadable': ending('Undetermined', 'undetermined', said),
        'wait.denied': ending('Undetermined', 'undetermined', said),
        'wait.failed': ending('Undetermined', 'undetermined', said),
        'wait.silent': {
          target: 'Looking',
          actions: { type: 'keepEnd', params: ({ event }) => ({ end: 'silent', message: event.message }) },
        },
      },
    },
    Verifying: {
      invoke: effect('verifyProof', ({ context: { challenge, answer } }) => ({ challenge, answer })),
      on: {
        'proof.matched': ending(
          'Matched',
          'matched',
          ({ incarnation }) => `the holder ${incarnation} re-reads our store`,
        ),
        'proof.mismatched': {
          target: 'Mismatched',
          actions: {
            type: 'keepEnd',
            params: ({ event: { ours, theirs } }) => ({
              end: 'mismatched',
              message: `we write into ${ours}, the daemon re-reads ${theirs}`,
              ours,
              theirs,
            }),
          },
        },
        'proof.undetermined': ending('Undetermined', 'undetermined', because),
      },
    },
    Looking: {
      description: 'Nobody answered. The lease row says whether anybody could have.',
      invoke: effect('lookForHolder'),
      on: {
        'holder.absent': {
          target: 'NoDaemon',
          actions: {
            type: 'keepEnd',
            params: ({ context }) => ({
              end: 'no-daemon',
              message: `${context.outcome.message}; nobody holds the delivery lease`,
            }),
          },
        },
        'holder.there': {
          target: 'Undetermined',
          actions: {
            type: 'keepEnd',
            params: ({ context, event }) => ({
              end: 'silent',
              message: `${context.outcome.message}; the delivery lease is ${event.holder}`,
            }),
          },
        },
        'holder.unknown': {
          target: 'Undetermined',
          actions: {
            type: 'keepEnd',
            params: ({ context, event }) => ({
              end: 'undetermined',
              message: `${context.outcome.message}; ${event.reason}`,
            }),
          },
        },
      },
    },
    Matched: { type: 'final' },
    Mismatched: { type: 'final' },
    NoDaemon: { type: 'final' },
    Refused: { type: 'final' },
    Undetermined: { description: 'Neither a match nor a mismatch is proved.', type: 'final' },
  },
});

/**
 * registration: registers an instance of an endpoint. It freezes the gate, clears the family, commits the epoch and
 * reopens the gate.
 *
 *   RG1  nothing is committed before the family was cleared, and the gate is reopened only after the commit
 *   RG2  every write names the revision that was read; if somebody else was first, this registration ends as `raced`
 *   RG3  a gate that another operation froze is left as it is; that is a case for the gate repair
 *   RG4  if the eviction is not verified or the time is over, the gate stays frozen and progress is kept
 *   RG5  if the store did not answer, the gate is read again, and writes that were stored are not repeated
 */
import { assign, setup } from 'xstate';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';
import { type FamilyOutcome, familyMachine, type StoreTrouble } from './family.machine.ts';

export interface RegistrationOperation {
  readonly endpoint: string;
  readonly instance: string;
  readonly opId: string;
  /** Principal that executes the operation. It is written to the gate, and a repair checks whether it is alive. */
  readonly by: string;
  readonly incarnation: string;
}
export type ObserveFact =
  /** No operation is in progress. If there is no gate yet, `revision` and the coordinates are 0. */
  | { type: 'gate.open'; revision: number; generation: number; processEpoch: number }
  /** Frozen by this operation. */
  | { type: 'gate.ours'; revision: number; generation: number; processEpoch: number }
  /** Reopened by this operation. */
  | { type: 'gate.settled'; generation: number; processEpoch: number }
  | { type: 'gate.frozen'; kind: string; holder: string; opId: string }
  | { type: 'gate.unusable'; reason: string }
  | StoreTrouble;
export type GateFact = { type: 'gate.written'; revision: number } | { type: 'gate.raced' } | StoreTrouble;
export type CommitFact =
  { type: 'registration.committed'; processEpoch: number } | { type: 'registration.raced' } | StoreTrouble;
export type ForgetFact = { type: 'cursor.forgotten' } | StoreTrouble;

/**
 * The result of `register()`, with which a manager takes over from its predecessor. Only the end `registered` is a
 * success. `frozen` means that another registration, perhaps an abandoned one, holds the lock that allows only one at a
 * time, `unverified` that an earlier manager may still be connected, `raced` that another process wrote first, and
 * `cut-short` that the time ran out.
 */
export interface RegistrationOutcome {
  readonly type: 'registration.ended';
  readonly end: 'registered' | 'frozen' | 'unverified' | 'raced' | 'failed' | 'cut-short';
  readonly reason: string;
  readonly processEpoch: number;
  readonly holders: number;
  readonly requests: number;
}

export interface RegistrationInput extends RegistrationOperation {
  readonly rail: string;
  readonly batch: number;
  readonly wait: RailWaitBounds;
  readonly windowMs: number;
}

export interface RegistrationContext extends RegistrationInput {
  readonly revision: number;
  readonly generation: number;
  readonly processEpoch: number;
  readonly holders: number;
  readonly requests: number;
  readonly end: RegistrationOutcome['end'];
  readonly reason: string;
}
export type GateCoordinates = RegistrationOperation & {
  readonly revision: number;
  readonly generation: number;
  readonly processEpoch: number;
};

const registration = setup({
  types: {
    context: {} as RegistrationContext,
    events: {} as ObserveFact | GateFact | CommitFact | ForgetFact | FamilyOutcome | EffectFailed,
    input: {} as RegistrationInput,
    output: {} as RegistrationOutcome,
  },
  actors: {
    observeGate: promiseEffect<ObserveFact, RegistrationOperation>('observeGate'),
    freezeGate: promiseEffect<GateFact, GateCoordinates>('freezeGate'),
    family: familyMachine,
    commitRegistration: promiseEffect<CommitFact, GateCoordinates>('commitRegistration'),
    reopenGate: promiseEffect<GateFact, GateCoordinates>('reopenGate'),
    forgetCursor: promiseEffect<ForgetFact, RegistrationOperation>('forgetCursor'),
  },
  actions: {
    keepGate: assign((_, of: { revision: number; generation: number; processEpoch: number }) => ({
      revision: of.revision,
      generation: of.generation,
      processEpoch: of.processEpoch,
    })),
    keepRevision: assign((_, { revision }: { revision: number }) => ({ revision })),
    keepEpoch: assign((_, { processEpoch }: { processEpoch: number }) => ({ processEpoch })),
    keepFamily: assign((_, { holders, requests }: { holders: number; requests: number }) => ({ holders, requests })),
    keepEnd: assign((_, of: { end: RegistrationOutcome['end']; reason: string }) => of),
  },
  guards: {
    isCleared: (_, { end }: { end: string }) => end === 'cleared',
    isRaced: (_, { end }: { end: string }) => end === 'raced',
  },
  delays: { askAgain: 500, window: ({ context }) => context.windowMs },
});

const coordinates = ({ context }: { context: RegistrationContext }): GateCoordinates => {
  const { endpoint, instance, opId, by, incarnation, revision, generation, processEpoch } = context;
  return { endpoint, instance, opId, by, incarnation, revision, generation, processEpoch };
};
const operation = ({ context }: { context: RegistrationContext }): RegistrationOperation => {
  const { endpoint, instance, opId, by, incarnation } = context;
  return { endpoint, instance, opId, by, incarnation };
};
const ending = <E>(target: string, end: RegistrationOutcome['end'], reason: (event: E) => string) =>
  ({
    target: `#registration.${target}`,
    actions: { type: 'keepEnd', params: ({ event }: { event: E }) => ({ end, reason: reason(event) }) },
  }) as const;
const raced = ending('Raced', 'raced', () => 'somebody else wrote the gate or the registration');
const because = ({ reason }: { reason: string }): string => reason;
const keptFamily = { type: 'keepFamily', params: fact<FamilyOutcome> } as const;
const keptEnd = (end: RegistrationOutcome['end']) =>
  ({
    type: 'keepEnd',
    params: ({ event: { reason } }: { event: { reason: string } }) => ({ end, reason }),
  }) as const;

/** The state machine that `register()` runs, without implementations of its effects. */
export const registrationMachine = registration.createMachine({
  id: 'registration',
  context: ({ input }) => ({
    ...input,
    revision: 0,
    generation: 0,
    processEpoch: 0,
    holders: 0,
    requests: 0,
    end: 'failed',
    reason: 'it has not ended',
  }),
  initial: 'Working',
  output: ({ context: { end, reason, processEpoch, holders, requests } }) => ({
    type: 'registration.ended',
    end,
    reason,
    processEpoch,
    holders,
    requests,
  }),
  on: { ...ignoreLateErrors },
  states: {
    Working: {
      initial: 'Observing',
      after: {
        window: ending('CutShort', 'cut-short', () => 'the window of one attempt is over; what was achieved is kept'),
      },
      on: {
        'store.unanswered': '.Resting',
        'store.refused': ending('Failed', 'failed', because),
        'effect.failed': ending('Failed', 'failed', ({ effect, message }) => `${effect} failed: ${message}`),
      },
      states: {
        Observing: {
          invoke: effect('observeGate', operation),
          on: {
            'gate.open': { target: 'Freezing', actions: { type: 'keepGate', params: fact } },
            'gate.ours': { target: 'Clearing', actions: { type: 'keepGate', params: fact } },
            'gate.settled': { target: 'Forgetting', actions: { type: 'keepEpoch', params: fact } },
            'gate.frozen': ending(
              'Frozen',
              'frozen',
              ({ kind, holder, opId }) =>
                `the gate is frozen by a ${kind} of ${holder} (operation ${opId}); "cotal reconcile-gate" repairs it`,
            ),
            'gate.unusable': ending('Failed', 'failed', because),
          },
        },
        Resting: { after: { askAgain: 'Observing' } },
        Freezing: {
          invoke: effect('freezeGate', coordinates),
          on: {
            'gate.written': { target: 'Clearing', actions: { type: 'keepRevision', params: fact } },
            'gate.raced': raced,
          },
        },
        Clearing: {
          description: 'Revokes and evicts the earlier holders.',
          invoke: effect('family', ({ context: { endpoint, instance, opId, revision, rail, batch, wait } }) => ({
            endpoint,
            instance,
            opId,
            freezeToken: String(revision),
            rail,
            batch,
            wait,
          })),
          on: {
            'family.ended': [
              { guard: { type: 'isCleared', params: fact }, target: 'Committing', actions: keptFamily },
              {
                guard: { type: 'isRaced', params: fact },
                target: '#registration.Raced',
                actions: [keptFamily, keptEnd('raced')],
              },
              { target: '#registration.Unverified', actions: [keptFamily, keptEnd('unverified')] },
            ],
          },
        },
        Committing: {
          invoke: effect('commitRegistration', coordinates),
          on: {
            'registration.committed': { target: 'Reopening', actions: { type: 'keepEpoch', params: fact } },
            'registration.raced': raced,
          },
        },
        Reopening: {
          invoke: effect('reopenGate', coordinates),
          on: { 'gate.written': 'Forgetting', 'gate.raced': raced },
        },
        Forgetting: {
          description: 'Removes the cursor of the eviction.',
          invoke: effect('forgetCursor', operation),
          on: { 'cursor.forgotten': ending('Registered', 'registered', () => '') },
        },
      },
    },
    Registered: { type: 'final' },
    Frozen: { description: 'Another registration has frozen the gate.', type: 'final' },
    Unverified: { description: 'An earlier holder is not proved gone.', type: 'final' },
    Raced: { description: 'Another process wrote first.', type: 'final' },
    Failed: { type: 'final' },
    CutShort: { description: 'The time for the registration ran out.', type: 'final' },
  },
});

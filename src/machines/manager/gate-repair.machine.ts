/**
 * gate-repair: reopens a registration gate that somebody froze and then abandoned.
 *
 *   G1  only a freeze by a registration is repaired, and only if a complete sweep proved that its holder is gone
 *   G2  the repair applies to the freeze that it saw first; if the gate has changed since, it refuses as `raced`
 *   G3  a registration whose commit was stored is completed, not repeated; otherwise the gate is reopened as it was
 *   G4  the gate is reopened only after the family was cleared; every refusal has a name and leaves the gate as it is
 */
import { assign, setup } from 'xstate';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';
import { type FamilyOutcome, familyMachine, type StoreTrouble } from './family.machine.ts';
import { type RailWaitOutcome, railWaitMachine } from './rail-wait.machine.ts';
import type { HolderFact } from './store-proof.machine.ts';

export interface Instance {
  readonly endpoint: string;
  readonly instance: string;
}
export type FrozenFact =
  | { type: 'freeze.seen'; revision: number; opId: string; holder: string }
  | { type: 'gate.absent' }
  | { type: 'gate.open'; settled: string }
  | { type: 'gate.otherwise'; kind: string }
  | { type: 'gate.unreadable' }
  | StoreTrouble;
export type JudgeFact =
  /** `landed`: the operation's commit was stored. */
  { type: 'registration.seen'; landed: boolean } | StoreTrouble;
export type ReopenFact = { type: 'gate.written'; revision: number } | { type: 'gate.raced' } | StoreTrouble;
export type ForgottenFact = { type: 'cursor.forgotten' } | StoreTrouble;

/**
 * How `repairGate` has ended. That call releases the lock which a manager takes while it registers, if that manager is
 * gone and has left it behind. The lock was released if the end is `repaired` or `completed`.
 */
export type RepairEnd =
  /**
   * The earlier manager had not yet recorded itself as registered. Its lock was released, and the count of
   * registrations (the epoch) is unchanged; only the lock's own counter, its generation, has risen.
   */
  | 'repaired'
  /**
   * The earlier manager had already recorded itself as registered, so its registration was completed, and its lock
   * released.
   */
  | 'completed'
  | RepairRefusal;
/**
 * Why `repairGate` has not released the lock that a manager takes while it registers. `no-gate` and `not-frozen` mean
 * that there was nothing to release.
 */
export type RepairRefusal =
  | 'no-gate'
  | 'not-frozen'
  | 'wrong-op-kind'
  | 'holder-alive'
  | 'holder-unknown'
  | 'liveness-unestablishable'
  | 'eviction-unverified'
  | 'raced'
  | 'store';

/** The result of `repairGate`. */
export interface RepairOutcome {
  readonly type: 'repair.ended';
  readonly end: RepairEnd;
  readonly reason: string;
  readonly holders: number;
  readonly requests: number;
}

export interface GateRepairInput extends Instance {
  readonly rail: string;
  readonly batch: number;
  readonly wait: RailWaitBounds;
}
export interface GateRepairContext extends GateRepairInput {
  readonly revision: number;
  readonly opId: string;
  readonly holder: string;
  readonly landed: boolean;
  readonly holders: number;
  readonly requests: number;
  readonly end: RepairEnd;
  readonly reason: string;
}
export type SeenFreeze = Instance & { readonly revision: number; readonly opId: string; readonly landed: boolean };

type Liveness = { liveness?: unknown; note?: unknown };

const gateRepair = setup({
  types: {
    context: {} as GateRepairContext,
    events: {} as
      | FrozenFact
      | JudgeFact
      | ReopenFact
      | ForgottenFact
      | HolderFact
      | RailWaitOutcome
      | FamilyOutcome
      | EffectFailed,
    input: {} as GateRepairInput,
    output: {} as RepairOutcome,
  },
  actors: {
    lookAtGate: promiseEffect<FrozenFact, Instance>('lookAtGate'),
    railWait: railWaitMachine,
    lookForHolder: promiseEffect<HolderFact, undefined>('lookForHolder'),
    family: familyMachine,
    lookAtRegistration: promiseEffect<JudgeFact, SeenFreeze>('lookAtRegistration'),
    openGate: promiseEffect<ReopenFact, SeenFreeze>('openGate'),
    forgetCursor: promiseEffect<ForgottenFact, SeenFreeze>('forgetCursor'),
  },
  actions: {
    keepFreeze: assign((_, of: { revision: number; opId: string; holder: string }) => ({
      revision: of.revision,
      opId: of.opId,
      holder: of.holder,
    })),
    keepFamily: assign((_, { holders, requests }: { holders: number; requests: number }) => ({ holders, requests })),
    keepLanded: assign((_, { landed }: { landed: boolean }) => ({ landed })),
    keepEnd: assign((_, of: { end: RepairEnd; reason: string }) => of),
  },
  guards: {
    /** A different freeze than the one seen first needs another repair. */
    isAnother: ({ context }, { revision }: { revision: number }) =>
      context.revision !== 0 && context.revision !== revision,
    isOurs: ({ context }, { settled }: { settled: string }) => settled !== '' && settled === context.opId,
    isNameless: (_, { holder }: { holder: string }) => holder === '',
    isGone: (_, { data }: { data: unknown }) => (data as Liveness | null)?.liveness === 'gone',
    isLive: (_, { data }: { data: unknown }) => (data as Liveness | null)?.liveness === 'live',
    isCleared: (_, { end }: { end: string }) => end === 'cleared',
    isRaced: (_, { end }: { end: string }) => end === 'raced',
  },
  delays: { askAgain: 500 },
});

type At = { context: GateRepairContext };
const instance = ({ context: { endpoint, instance } }: At): Instance => ({ endpoint, instance });
const freeze = ({ context }: At): SeenFreeze => ({
  ...instance({ context }),
  revision: context.revision,
  opId: context.opId,
  landed: context.landed,
});
const refused = <E>(end: RepairEnd, reason: (event: E, context: GateRepairContext) => string) =>
  ({
    target: '#gate-repair.Refused',
    actions: {
      type: 'keepEnd',
      params: ({ event, context }: At & { event: E }) => ({ end, reason: reason(event, context) }),
    },
  }) as const;
const because = ({ reason }: { reason: string }): string => reason;
const said = ({ message }: { message: string }): string => message;
const raced = refused('raced', () => 'the gate moved while it was repaired');
const keptFamily = { type: 'keepFamily', params: fact<FamilyOutcome> } as const;
const done = {
  target: '#gate-repair.Repaired',
  actions: {
    type: 'keepEnd',
    params: ({ context }: At) => ({ end: context.landed ? ('completed' as const) : ('repaired' as const), reason: '' }),
  },
} as const;

/** The state machine that `repairGate` runs, without implementations of its effects. */
export const gateRepairMachine = gateRepair.createMachine({
  id: 'gate-repair',
  context: ({ input }) => ({
    ...input,
    revision: 0,
    opId: '',
    holder: '',
    landed: false,
    holders: 0,
    requests: 0,
    end: 'store',
    reason: 'it has not ended',
  }),
  initial: 'Working',
  output: ({ context: { end, reason, holders, requests } }) => ({
    type: 'repair.ended',
    end,
    reason,
    holders,
    requests,
  }),
  on: { ...ignoreLateErrors },
  states: {
    Working: {
      initial: 'Observing',
      on: {
        'store.unanswered': '.Resting',
        'store.refused': refused('store', because),
        'effect.failed': refused('store', ({ effect, message }) => `${effect} failed: ${message}`),
      },
      states: {
        Observing: {
          invoke: effect('lookAtGate', instance),
          on: {
            'freeze.seen': [
              { guard: { type: 'isAnother', params: fact }, ...raced },
              {
                guard: { type: 'isNameless', params: fact },
                ...refused('holder-unknown', () => 'the gate does not say who froze it'),
              },
              { target: 'Probing', actions: { type: 'keepFreeze', params: fact } },
            ],
            'gate.absent': refused('no-gate', () => 'nothing was ever registered'),
            /** Our own write was stored, although its answer was lost. */
            'gate.open': [
              { guard: { type: 'isOurs', params: fact }, target: 'Forgetting' },
              refused('not-frozen', () => 'the gate is open'),
            ],
            'gate.otherwise': refused(
              'wrong-op-kind',
              ({ kind }) => `the gate is ${kind}, not frozen by a registration`,
            ),
            'gate.unreadable': refused('store', () => 'the gate cannot be read'),
          },
        },
        Resting: { after: { askAgain: 'Observing' } },
        Probing: {
          description: 'Asks whether the process that froze the gate is gone.',
          invoke: effect('railWait', ({ context: { wait, rail, holder } }) => ({
            ...wait,
            rail,
            op: 'principalLiveness',
            args: { principal: holder },
          })),
          on: {
            'wait.answered': [
              { guard: { type: 'isGone', params: fact }, target: 'Clearing' },
              {
                guard: { type: 'isLive', params: fact },
                ...refused('holder-alive', (_, { holder }) => `${holder}, which froze it, is connected`),
              },
              refused('holder-unknown', ({ data }, { holder }) => {
                const { note } = (data as Liveness | null) ?? {};
                return `whether ${holder} is gone cannot be told${typeof note === 'string' ? `: ${note}` : ''}`;
              }),
            ],
            'wait.refused': refused('liveness-unestablishable', said),
            'wait.unreadable': refused('liveness-unestablishable', said),
            'wait.denied': refused('liveness-unestablishable', said),
            'wait.failed': refused('liveness-unestablishable', said),
            'wait.silent': {
              target: 'Looking',
              actions: {
                type: 'keepEnd',
                params: ({ event }) => ({ end: 'liveness-unestablishable', reason: event.message }),
              },
            },
          },
        },
        Looking: {
          description: 'Nobody answered. The refusal also says what the lease row shows.',
          invoke: effect('lookForHolder'),
          on: {
            'holder.absent': refused(
              'liveness-unestablishable',
              (_, { reason }) => `${reason}; nobody holds the delivery lease`,
            ),
            'holder.there': refused(
              'liveness-unestablishable',
              ({ holder }, { reason }) => `${reason}; the delivery lease is ${holder}`,
            ),
            'holder.unknown': refused('liveness-unestablishable', (event, { reason }) => `${reason}; ${event.reason}`),
          },
        },
        Clearing: {
          description: 'Revokes and evicts the holders.',
          invoke: effect('family', ({ context }) => ({
            ...instance({ context }),
            opId: context.opId,
            freezeToken: String(context.revision),
            rail: context.rail,
            batch: context.batch,
            wait: context.wait,
          })),
          on: {
            'family.ended': [
              { guard: { type: 'isCleared', params: fact }, target: 'Judging', actions: keptFamily },
              { guard: { type: 'isRaced', params: fact }, ...refused('raced', because) },
              refused('eviction-unverified', because),
            ],
          },
        },
        Judging: {
          description: 'Reads whether the registration was committed.',
          invoke: effect('lookAtRegistration', freeze),
          on: { 'registration.seen': { target: 'Reopening', actions: { type: 'keepLanded', params: fact } } },
        },
        Reopening: {
          invoke: effect('openGate', freeze),
          on: { 'gate.written': 'Forgetting', 'gate.raced': raced },
        },
        Forgetting: {
          description: 'Removes the cursor of the eviction.',
          invoke: effect('forgetCursor', freeze),
          on: { 'cursor.forgotten': done },
        },
      },
    },
    Repaired: { type: 'final' },
    Refused: { type: 'final' },
  },
});

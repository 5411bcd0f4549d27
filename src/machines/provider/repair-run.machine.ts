/**
 * repair-run: one step of repairing rows that were stamped `default`. A person runs it.
 *
 *   X1  rows are changed only after an approval that names the step, the snapshot and the number of rows
 *   X2  a dry run, a verification and a refusal change nothing
 *   X3  nothing is applied without a snapshot, and only what was applied can be rolled back or verified
 *   X4  an existing snapshot is never replaced
 *   X5  each effect runs once; any failure ends the run, which may be started again
 *
 * Every run first asks the database how far the repair is. Nothing is remembered between runs.
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, ignoreLateErrors, promiseEffect } from '../effects.ts';

export const REPAIR_STEPS = ['dry-run', 'snapshot', 'apply', 'verify', 'rollback'] as const;
export type RepairStep = (typeof REPAIR_STEPS)[number];

/**
 * Progress of the repair, according to the database. `fresh`: there is no snapshot. `taken`: there is one. `applied`:
 * some of its rows were changed. `undone`: some of those were changed back.
 */
export type RunStage = 'fresh' | 'taken' | 'applied' | 'undone';

export type FindFact = { type: 'run.found'; standing: RunStage };
/** `rows`: how many rows the step affects. An approval must name this number. */
export type CountFact = { type: 'rows.counted'; rows: number };
export type ApprovalFact = { type: 'approval.given' } | { type: 'approval.withheld' };
export type SurveyFact = { type: 'rows.surveyed'; rows: number };
export type SnapshotFact = { type: 'snapshot.taken'; rows: number };
export type ApplyFact = { type: 'rows.changed'; rows: number };
export type VerifyFact = { type: 'rows.verified'; rows: number } | { type: 'rows.unverified'; rows: number };
export type RollbackFact = { type: 'rows.restored'; rows: number };

export type RepairEvent =
  | FindFact
  | CountFact
  | ApprovalFact
  | SurveyFact
  | SnapshotFact
  | ApplyFact
  | VerifyFact
  | RollbackFact
  | EffectFailed;

export type RepairRefusal = 'no-snapshot' | 'not-applied' | 'undone' | 'not-approved';

/** How a run ended. `rows`: surveyed, saved in the snapshot, changed, not verified, or restored. */
export interface RepairEnd {
  readonly end:
    | 'surveyed'
    | 'taken'
    | 'kept'
    | 'applied'
    | 'verified'
    | 'unverified'
    | 'restored'
    | 'refused'
    | 'failed';
  readonly rows: number;
  readonly refusal: RepairRefusal | null;
  readonly message: string;
}

export interface RepairInput {
  readonly step: RepairStep;
}

export interface RepairContext extends RepairInput, RepairEnd {}

const repair = setup({
  types: {
    context: {} as RepairContext,
    events: {} as RepairEvent,
    input: {} as RepairInput,
    output: {} as RepairEnd,
  },
  actors: {
    findRun: promiseEffect<FindFact, undefined>('findRun'),
    countRows: promiseEffect<CountFact, RepairInput>('countRows'),
    awaitApproval: promiseEffect<ApprovalFact, RepairInput & { rows: number }>('awaitApproval'),
    survey: promiseEffect<SurveyFact, undefined>('survey'),
    takeSnapshot: promiseEffect<SnapshotFact, undefined>('takeSnapshot'),
    apply: promiseEffect<ApplyFact, undefined>('apply'),
    verify: promiseEffect<VerifyFact, undefined>('verify'),
    rollBack: promiseEffect<RollbackFact, undefined>('rollBack'),
  },
  actions: {
    keepRows: assign((_, { rows }: { rows: number }) => ({ rows })),
    keepEnd: assign((_, { end, rows = 0 }: { end: RepairEnd['end']; rows?: number }) => ({ end, rows })),
    keepRefusal: assign((_, { refusal }: { refusal: RepairRefusal }) => ({
      end: 'refused' as const,
      rows: 0,
      refusal,
    })),
    keepFailure: assign((_, { effect, message }: { effect: string; message: string }) => ({
      end: 'failed' as const,
      rows: 0,
      message: `${effect}: ${message}`,
    })),
  },
  guards: {
    isAsked: ({ context }, { step }: { step: RepairStep }) => context.step === step,
    isAskedOn: ({ context }, of: { step: RepairStep; standing: RunStage; on: RunStage[] }) =>
      context.step === of.step && of.on.includes(of.standing),
  },
});

/** Where the step leads, given the progress of the repair. */
const from = <const To>(step: RepairStep, on: RunStage[], to: To) => ({
  guard: {
    type: 'isAskedOn',
    params: ({ event }: { event: FindFact }) => ({ step, on, standing: event.standing }),
  } as const,
  ...to,
});
const ending = (end: RepairEnd['end']) =>
  ({ type: 'keepEnd', params: ({ event }: { event: { rows: number } }) => ({ end, rows: event.rows }) }) as const;
const refusing = (refusal: RepairRefusal) =>
  ({ target: 'Refused', actions: { type: 'keepRefusal', params: { refusal } } }) as const;

export const repairRunMachine = repair.createMachine({
  id: 'repair-run',
  context: ({ input }) => ({ ...input, end: 'failed', rows: 0, refusal: null, message: '' }),
  initial: 'Finding',
  on: {
    ...ignoreLateErrors,
    'effect.failed': {
      target: '.Failed',
      actions: { type: 'keepFailure', params: ({ event: { effect, message } }) => ({ effect, message }) },
    },
  },
  states: {
    Finding: {
      invoke: effect('findRun'),
      on: {
        'run.found': [
          { guard: { type: 'isAsked', params: { step: 'dry-run' } }, target: 'Surveying' },
          from('snapshot', ['fresh'], { target: 'Snapshotting' } as const),
          {
            guard: { type: 'isAsked', params: { step: 'snapshot' } },
            target: 'Snapshotted',
            actions: { type: 'keepEnd', params: { end: 'kept' } },
          },
          from('apply', ['taken', 'applied'], { target: 'Counting' } as const),
          from('apply', ['undone'], refusing('undone')),
          from('verify', ['applied', 'undone'], { target: 'Verifying' } as const),
          from('rollback', ['applied', 'undone'], { target: 'Counting' } as const),
          from('verify', ['taken'], refusing('not-applied')),
          from('rollback', ['taken'], refusing('not-applied')),
          refusing('no-snapshot'),
        ],
      },
    },

    Surveying: {
      invoke: effect('survey'),
      on: { 'rows.surveyed': { target: 'Surveyed', actions: ending('surveyed') } },
    },
    Snapshotting: {
      invoke: effect('takeSnapshot'),
      on: { 'snapshot.taken': { target: 'Snapshotted', actions: ending('taken') } },
    },
    Counting: {
      invoke: effect('countRows', ({ context: { step } }) => ({ step })),
      on: {
        'rows.counted': {
          target: 'AwaitingApproval',
          actions: { type: 'keepRows', params: ({ event: { rows } }) => ({ rows }) },
        },
      },
    },
    AwaitingApproval: {
      description: 'The person who is asked decides how long this takes.',
      invoke: effect('awaitApproval', ({ context: { step, rows } }) => ({ step, rows })),
      on: {
        'approval.given': [
          { guard: { type: 'isAsked', params: { step: 'apply' } }, target: 'Applying' },
          { target: 'RollingBack' },
        ],
        'approval.withheld': refusing('not-approved'),
      },
    },
    Applying: {
      invoke: effect('apply'),
      on: { 'rows.changed': { target: 'Applied', actions: ending('applied') } },
    },
    Verifying: {
      invoke: effect('verify'),
      on: {
        'rows.verified': { target: 'Verified', actions: ending('verified') },
        'rows.unverified': { target: 'Unverified', actions: ending('unverified') },
      },
    },
    RollingBack: {
      invoke: effect('rollBack'),
      on: { 'rows.restored': { target: 'RolledBack', actions: ending('restored') } },
    },

    Surveyed: { type: 'final' },
    Snapshotted: { type: 'final' },
    Applied: { type: 'final' },
    Verified: { type: 'final' },
    Unverified: { description: 'At least one row of the snapshot is still wrong, or wrong again.', type: 'final' },
    RolledBack: { type: 'final' },
    Refused: { type: 'final' },
    Failed: { type: 'final' },
  },
  output: ({ context: { end, rows, refusal, message } }) => ({ end, rows, refusal, message }),
});

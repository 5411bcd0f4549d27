import type { ContextFrom } from 'xstate';
import type { repairRunMachine } from '../../../src/machines/provider/repair-run.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof repairRunMachine>;

const CHANGES = ['takeSnapshot', 'apply', 'rollBack'] as const;
const DONE = {
  'rows.surveyed': ['Surveyed', 'surveyed'],
  'snapshot.taken': ['Snapshotted', 'taken'],
  'rows.changed': ['Applied', 'applied'],
  'rows.verified': ['Verified', 'verified'],
  'rows.unverified': ['Unverified', 'unverified'],
  'rows.restored': ['RolledBack', 'restored'],
} as const;

const found = (step: Step<Context>, asked: Context['step'], ...standings: string[]) =>
  step.received('run.found') && step.before.context.step === asked && standings.includes(String(step.fact.standing));
const started = (step: Step<Context>, effect: string) => step.started(effect) !== undefined;
const refusedAs = ({ after }: Step<Context>, refusal: Context['refusal']) =>
  (after.is('Refused') && after.context.end === 'refused' && after.context.refusal === refusal) ||
  `${JSON.stringify(after.context)}`;

export const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'X1',
    says: 'database rows are changed only right after the operator approved that apply or rollback',
    when: (step) => started(step, 'apply') || started(step, 'rollBack'),
    holds: (step) =>
      (step.received('approval.given') &&
        step.before.is('AwaitingApproval') &&
        started(step, step.before.context.step === 'apply' ? 'apply' : 'rollBack')) ||
      `by ${step.fact.type}`,
  },
  {
    clause: 'X1',
    says: 'the request for approval names the action (apply or rollback) and the number of database rows',
    when: (step) => started(step, 'awaitApproval'),
    holds: (step) => {
      const asked = step.started('awaitApproval');
      return (
        (step.received('rows.counted') && asked?.step === step.before.context.step && asked?.rows === step.fact.rows) ||
        JSON.stringify(asked)
      );
    },
  },
  {
    clause: 'X1',
    says: 'affected database rows are counted for the action that the operator asked for (apply or rollback)',
    when: (step) => started(step, 'countRows'),
    holds: (step) => step.started('countRows')?.step === step.before.context.step || 'another step',
  },
  {
    clause: 'X1',
    says: "applying or rolling back the database repair is refused without the operator's approval",
    when: (step) => step.received('approval.withheld'),
    holds: (step) => refusedAs(step, 'not-approved'),
  },
  {
    clause: 'X2',
    says: 'a dry run and a verification of the repair change no database rows',
    when: ({ before }) => before.context.step === 'dry-run' || before.context.step === 'verify',
    holds: (step) => !CHANGES.some((effect) => started(step, effect)) || 'it changes something',
  },
  {
    clause: 'X2',
    says: 'a dry run is allowed at every stage of the database repair',
    when: (step) => found(step, 'dry-run', 'fresh', 'taken', 'applied', 'undone'),
    holds: (step) => started(step, 'survey') || 'it does not',
  },
  {
    clause: 'X3',
    says: 'the database repair cannot be applied, verified or rolled back without a snapshot',
    when: (step) => found(step, 'apply', 'fresh') || found(step, 'verify', 'fresh') || found(step, 'rollback', 'fresh'),
    holds: (step) => refusedAs(step, 'no-snapshot'),
  },
  {
    clause: 'X3',
    says: 'verifying or rolling back the database repair is refused until it was applied',
    when: (step) => found(step, 'verify', 'taken') || found(step, 'rollback', 'taken'),
    holds: (step) => refusedAs(step, 'not-applied'),
  },
  {
    clause: 'X3',
    says: 'once the database repair was applied, verifying it and rolling it back can be repeated',
    when: (step) => found(step, 'verify', 'applied', 'undone') || found(step, 'rollback', 'applied', 'undone'),
    holds: (step) => started(step, step.before.context.step === 'verify' ? 'verify' : 'countRows') || 'it is not',
  },
  {
    clause: 'X3',
    says: 'the repair can be applied again from its snapshot, but not after a rollback',
    when: (step) => found(step, 'apply', 'taken', 'applied', 'undone'),
    holds: (step) => (step.fact.standing === 'undone' ? refusedAs(step, 'undone') : started(step, 'countRows') || 'no'),
  },
  {
    clause: 'X4',
    says: 'a snapshot is taken only if there is none; an existing one is kept',
    when: (step) => found(step, 'snapshot', 'fresh', 'taken', 'applied', 'undone'),
    holds: (step) =>
      step.fact.standing === 'fresh'
        ? started(step, 'takeSnapshot') || 'it is not taken'
        : (step.after.is('Snapshotted') && step.after.context.end === 'kept') || 'it is not kept',
  },
  {
    clause: 'X5',
    says: 'any failure ends the database repair with a message that names the failed operation',
    when: (step) => step.received('effect.failed'),
    holds: ({ after, fact }) =>
      (after.is('Failed') &&
        after.context.end === 'failed' &&
        after.context.message === `${fact.effect}: ${fact.message}`) ||
      'it goes on',
  },
  {
    clause: 'X5',
    says: 'the database repair reports the outcome of its last operation, with the number of rows',
    when: (step) => step.received(...(Object.keys(DONE) as (keyof typeof DONE)[])),
    holds: ({ after, fact }) => {
      const [state, end] = DONE[fact.type as keyof typeof DONE];
      return (
        (after.is(state) && after.context.end === end && after.context.rows === Number(fact.rows ?? 0)) ||
        JSON.stringify(after.context)
      );
    },
  },
  {
    clause: 'X5',
    says: 'no operation of the database repair is repeated within one run',
    when: (step) => step.from !== undefined,
    holds: (step) => step.from === undefined || !started(step, step.from) || 'it is',
  },
];

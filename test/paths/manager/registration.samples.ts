import type { ContextFrom } from 'xstate';
import { registrationMachine } from '../../../src/machines/manager/registration.machine.ts';
import { type Invariant, samplesOf } from '../../support/paths/samples.ts';
import { started, wait } from './family.samples.ts';

type Context = ContextFrom<typeof registrationMachine>;
type Given = { revision: number; generation: number; processEpoch: number; opId: string };

const WRITES = ['freezeGate', 'commitRegistration', 'reopenGate'] as const;

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'RG1',
    says: 'a new manager is registered only after the clients of earlier ones were revoked and disconnected',
    when: (step) => step.started('commitRegistration') !== undefined,
    holds: (step) => (step.received('family.ended') && step.fact.end === 'cleared') || `on ${step.fact.type}`,
  },
  {
    clause: 'RG1',
    says: 'a new manager releases the registration lock only after its registration was stored, and writes its epoch into the lock',
    when: (step) => step.started('reopenGate') !== undefined,
    holds: (step) =>
      (step.received('registration.committed') &&
        (step.started('reopenGate') as Given).processEpoch === step.fact.processEpoch) ||
      `on ${step.fact.type}`,
  },
  {
    clause: 'RG1',
    says: 'a manager reports itself as registered only after it has deleted its progress record of evicting old clients',
    when: ({ after }) => after.status === 'done' && after.context.end === 'registered',
    holds: (step) =>
      (step.received('cursor.forgotten') && step.after.is('Working') === false && step.after.is('Registered')) ||
      step.fact.type,
  },
  {
    clause: 'RG1',
    says: 'the saved progress of disconnecting old clients is removed only after the registration lock was released',
    when: (step) => step.started('forgetCursor') !== undefined,
    holds: (step) =>
      (step.before.is('Working.Reopening') && step.received('gate.written')) ||
      step.received('gate.settled') ||
      step.fact.type,
  },
  {
    clause: 'RG2',
    says: "every write of a manager's registration is a compare-and-set on the revision that was read last",
    when: (step) => WRITES.some((id) => step.started(id) !== undefined),
    holds: (step) =>
      WRITES.flatMap((id) => (step.started(id) as Given | undefined) ?? []).every(
        ({ revision, opId }) => revision === step.after.context.revision && revision > 0 && opId === 'op1',
      ) || 'it is at another',
  },
  {
    clause: 'RG2',
    says: 'a registering manager remembers the version of the registration lock that it read, so that its next write detects a race',
    when: (step) => step.received('gate.open', 'gate.ours'),
    holds: ({ after: { context }, fact }) =>
      (context.revision === fact.revision &&
        context.generation === fact.generation &&
        context.processEpoch === fact.processEpoch) ||
      'it differs',
  },
  {
    clause: 'RG2',
    says: "a new manager revokes the credentials of earlier managers under its own registration lock, not another operation's",
    when: (step) => step.started('family') !== undefined,
    holds: (step) => {
      const { freezeToken, opId } = step.started('family') as { freezeToken: string; opId: string };
      const revision = step.fact.revision as number;
      return (freezeToken === String(revision) && opId === 'op1') || freezeToken;
    },
  },
  {
    clause: 'RG2',
    says: "if another process wrote to the store first, the manager's registration ends with a write conflict and does nothing more",
    when: (step) =>
      step.received('gate.raced', 'registration.raced') || (step.received('family.ended') && step.fact.end === 'raced'),
    holds: (step) =>
      (step.after.is('Raced') && step.after.context.end === 'raced' && !started(step.effects)) || 'it goes on',
  },
  {
    clause: 'RG3',
    says: 'if another operation holds the registration lock, registering fails with a message that names the holder and the repair command',
    when: (step) => step.received('gate.frozen'),
    holds: (step) => {
      const { end, reason } = step.after.context;
      const named = ['takeover', 'm.other', 'op0', 'cotal reconcile-gate'].every((word) => reason.includes(word));
      return (step.after.is('Frozen') && end === 'frozen' && named && !started(step.effects)) || reason;
    },
  },
  {
    clause: 'RG4',
    says: "if the clients of earlier managers are not confirmed disconnected, the new manager's registration fails with the reason",
    when: (step) => step.received('family.ended') && step.fact.end === 'unverified',
    holds: (step) =>
      (step.after.is('Unverified') &&
        step.after.context.end === 'unverified' &&
        step.after.context.reason === step.fact.reason &&
        step.after.context.requests === step.fact.requests) ||
      'it goes on',
  },
  {
    clause: 'RG4',
    says: "a manager's registration is aborted when its time limit expires, whatever step it is in",
    when: (step) => step.elapsed === 'window',
    holds: (step) =>
      (step.after.is('CutShort') && step.after.context.end === 'cut-short' && !started(step.effects)) || 'it goes on',
  },
  {
    clause: 'RG4',
    says: "a manager's registration fails with the reason on a store refusal, an unusable lock record or an unexpected error",
    when: (step) => step.received('store.refused', 'gate.unusable', 'effect.failed') && !step.ignored,
    holds: (step) => {
      const { end, reason } = step.after.context;
      const said = String(step.fact.reason ?? step.fact.message);
      return (step.after.is('Failed') && end === 'failed' && reason.includes(said)) || reason;
    },
  },
  {
    clause: 'RG5',
    says: 'if the store does not answer, the registration lock is read again after a pause',
    when: (step) => step.received('store.unanswered') || step.elapsed === 'askAgain',
    holds: (step) =>
      step.elapsed === 'askAgain'
        ? step.started('observeGate') !== undefined || 'it does not look'
        : (step.after.is('Working.Resting') && step.armed('askAgain')) || 'it does not rest',
  },
  {
    clause: 'RG5',
    says: 'a retried registration does not take the registration lock again if its earlier write was stored',
    when: (step) => step.received('gate.ours', 'gate.settled'),
    holds: (step) =>
      (step.started('freezeGate') === undefined &&
        (step.received('gate.ours') || step.after.context.processEpoch === step.fact.processEpoch)) ||
      'it is',
  },
];

const trouble = [{ type: 'store.unanswered' }, { type: 'store.refused', reason: 'publish was denied' }] as const;
const family = (end: string, reason = '') => ({ type: 'family.ended', end, reason, holders: 3, requests: 1 });
const raced = { type: 'gate.raced' } as const;

export const samples = samplesOf(registrationMachine, {
  inputs: {
    manager: {
      endpoint: 'manager',
      instance: 'i1',
      opId: 'op1',
      by: 'm.x',
      incarnation: 'inc',
      rail: 'ctl.delivery-admin',
      batch: 256,
      wait,
      windowMs: 300_000,
    },
  },
  events: [],
  answers: {
    observeGate: [
      { type: 'gate.open', revision: 3, generation: 4, processEpoch: 5 },
      { type: 'gate.ours', revision: 7, generation: 4, processEpoch: 5 },
      { type: 'gate.settled', generation: 5, processEpoch: 6 },
      { type: 'gate.frozen', kind: 'takeover', holder: 'm.other', opId: 'op0' },
      { type: 'gate.unusable', reason: 'the gate cannot be read' },
      ...trouble,
    ],
    freezeGate: [{ type: 'gate.written', revision: 7 }, raced, ...trouble],
    family: [family('cleared'), family('unverified', 'm.b is there'), family('raced', 'another wrote the cursor')],
    commitRegistration: [
      { type: 'registration.committed', processEpoch: 6 },
      { type: 'registration.raced' },
      ...trouble,
    ],
    reopenGate: [{ type: 'gate.written', revision: 9 }, raced, ...trouble],
    forgetCursor: [{ type: 'cursor.forgotten' }, ...trouble],
  },
  abstractContext: () => ({}),
  happyPath: [
    'Working.Observing',
    'Working.Freezing',
    'Working.Clearing',
    'Working.Committing',
    'Working.Reopening',
    'Working.Forgetting',
    'Registered',
  ],
  invariants,
});

import type { ContextFrom } from 'xstate';
import { gateRepairMachine } from '../../../src/machines/manager/gate-repair.machine.ts';
import { type Invariant, named, samplesOf } from '../../support/paths/samples.ts';
import { started, wait } from './family.samples.ts';

type Context = ContextFrom<typeof gateRepairMachine>;

const live = (liveness: string, note?: string) => ({ type: 'wait.answered', data: { liveness, note } });
const livenessOf = (data: unknown): unknown => (data as { liveness?: unknown } | null)?.liveness;

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'G1',
    says: 'credentials are revoked only after the manager that left the registration lock was proved gone',
    when: (step) => step.started('family') !== undefined,
    holds: (step) => {
      const { freezeToken, opId, instance } = step.started('family') as Record<string, string>;
      const proved = step.received('wait.answered') && livenessOf(step.fact.data) === 'gone';
      return (proved && freezeToken === '7' && opId === 'op1' && instance === 'i1') || `on ${step.fact.type}`;
    },
  },
  {
    clause: 'G1',
    says: 'the liveness check asks about the manager that holds the registration lock',
    when: (step) => step.started('railWait') !== undefined,
    holds: (step) => {
      const { op, args } = step.started('railWait') as { op: string; args: { principal: string } };
      return (op === 'principalLiveness' && args.principal === 'm.dead') || JSON.stringify(args);
    },
  },
  {
    clause: 'G1',
    says: 'the repair is refused with a reason if there is no registration lock that a known manager holds',
    when: (step) =>
      step.received('gate.absent', 'gate.otherwise', 'gate.unreadable') ||
      (step.received('freeze.seen') && step.fact.holder === '') ||
      (step.received('gate.open') && step.fact.settled !== 'op1'),
    holds: (step) => {
      const ends: Record<string, string> = {
        'gate.absent': 'no-gate',
        'gate.otherwise': 'wrong-op-kind',
        'gate.unreadable': 'store',
        'freeze.seen': step.before.context.revision === 0 || step.fact.revision === 7 ? 'holder-unknown' : 'raced',
        'gate.open': 'not-frozen',
      };
      const { end, reason } = step.after.context;
      return (step.after.is('Refused') && end === ends[step.fact.type] && reason !== '') || `${end}: ${reason}`;
    },
  },
  {
    clause: 'G1',
    says: 'the repair is refused with the reason if the manager that holds the lock is or may be connected',
    when: (step) => step.received('wait.answered') && livenessOf(step.fact.data) !== 'gone',
    holds: (step) => {
      const { end, reason } = step.after.context;
      const wanted = livenessOf(step.fact.data) === 'live' ? 'holder-alive' : 'holder-unknown';
      const note = (step.fact.data as { note?: string } | null)?.note ?? '';
      const isReported = reason.includes('m.dead') && reason.includes(note);
      return (step.after.is('Refused') && end === wanted && isReported) || `${end}: ${reason}`;
    },
  },
  {
    clause: 'G1',
    says: 'if it cannot be determined whether the locking manager is alive, the repair is refused with the reasons',
    when: (step) =>
      step.received(
        'wait.refused',
        'wait.unreadable',
        'wait.denied',
        'wait.failed',
        'holder.absent',
        'holder.there',
        'holder.unknown',
      ),
    holds: (step) => {
      const { end, reason } = step.after.context;
      const said = String(step.fact.message ?? step.fact.holder ?? step.fact.reason ?? 'nobody holds');
      const first = step.received('holder.absent', 'holder.there', 'holder.unknown') ? 'nobody answered' : '';
      return (
        (step.after.is('Refused') &&
          end === 'liveness-unestablishable' &&
          reason.includes(said) &&
          reason.includes(first)) ||
        `${end}: ${reason}`
      );
    },
  },
  {
    clause: 'G1',
    says: "if the daemon does not answer whether the lock's holder is alive, the repair reads the lease to see if a daemon runs",
    when: (step) => step.received('wait.silent'),
    holds: (step) => (step.after.is('Working.Looking') && step.started('lookForHolder') !== undefined) || 'it is not',
  },
  {
    clause: 'G2',
    says: 'if another process changed the registration lock meanwhile, the repair is refused as "raced"',
    when: (step) =>
      step.received('gate.raced') ||
      (step.received('family.ended') && step.fact.end === 'raced') ||
      (step.received('freeze.seen') &&
        step.before.context.revision !== 0 &&
        step.before.context.revision !== step.fact.revision),
    holds: (step) =>
      (step.after.is('Refused') && step.after.context.end === 'raced' && step.after.context.reason !== '') ||
      'it goes on',
  },
  {
    clause: 'G2',
    says: 'the repair releases only the registration lock that it inspected, not one that another manager has taken since',
    when: (step) => step.started('openGate') !== undefined || step.started('lookAtRegistration') !== undefined,
    holds: (step) => {
      const given = (step.started('openGate') ?? step.started('lookAtRegistration')) as Record<string, unknown>;
      return (given.revision === 7 && given.opId === 'op1' && given.instance === 'i1') || 'at another';
    },
  },
  {
    clause: 'G3',
    says: "the step that releases a dead manager's lock is told whether that manager's registration had been stored",
    when: (step) => step.received('registration.seen'),
    holds: (step) => step.started('openGate')?.landed === step.fact.landed || 'it is not',
  },
  {
    clause: 'G3',
    says: 'a repair whose release of the lock was stored but not acknowledged goes on to clean up instead of failing',
    when: (step) =>
      step.received('gate.open') && step.fact.settled === step.before.context.opId && step.fact.settled !== '',
    holds: (step) => step.started('forgetCursor') !== undefined || 'it is refused',
  },
  {
    clause: 'G3',
    says: 'a successful repair reports "completed" if the dead manager\'s registration was already stored, otherwise "repaired"',
    when: ({ after }) => after.status === 'done' && after.is('Repaired'),
    holds: (step) =>
      (step.received('cursor.forgotten') &&
        step.after.context.end === (step.after.context.landed ? 'completed' : 'repaired')) ||
      step.after.context.end,
  },
  {
    clause: 'G4',
    says: "the registration lock is released only after the old manager's clients were revoked and disconnected",
    when: (step) => step.started('lookAtRegistration') !== undefined,
    holds: (step) =>
      (step.received('family.ended') &&
        step.fact.end === 'cleared' &&
        step.after.context.holders === step.fact.holders) ||
      step.fact.type,
  },
  {
    clause: 'G4',
    says: 'a repair that fails or cannot prove the old clients disconnected leaves the registration lock in place',
    when: (step) =>
      (step.received('family.ended') && step.fact.end === 'unverified') ||
      (step.received('store.refused', 'effect.failed') && !step.ignored),
    holds: (step) => {
      const { end, reason } = step.after.context;
      const wanted = step.received('family.ended') ? 'eviction-unverified' : 'store';
      const said = String(step.fact.reason ?? step.fact.message);
      return (step.after.is('Refused') && end === wanted && reason.includes(said) && !started(step.effects)) || reason;
    },
  },
  {
    clause: 'G4',
    says: 'if the store does not answer, the registration lock is read again after a pause',
    when: (step) => step.received('store.unanswered') || step.elapsed === 'askAgain',
    holds: (step) =>
      step.elapsed === 'askAgain'
        ? step.started('lookAtGate') !== undefined || 'it does not look'
        : (step.after.is('Working.Resting') && step.armed('askAgain')) || 'it does not rest',
  },
];

const trouble = [{ type: 'store.unanswered' }, { type: 'store.refused', reason: 'publish was denied' }] as const;
const family = (end: string, reason = '') => ({ type: 'family.ended', end, reason, holders: 3, requests: 1 });

export const samples = samplesOf(gateRepairMachine, {
  inputs: { manager: { endpoint: 'manager', instance: 'i1', rail: 'ctl.delivery-admin', batch: 256, wait } },
  events: [],
  answers: {
    lookAtGate: [
      { type: 'freeze.seen', revision: 7, opId: 'op1', holder: 'm.dead' },
      { type: 'freeze.seen', revision: 9, opId: 'op2', holder: '' },
      { type: 'gate.absent' },
      { type: 'gate.open', settled: 'op1' },
      { type: 'gate.open', settled: '' },
      { type: 'gate.otherwise', kind: 'retired' },
      { type: 'gate.unreadable' },
      ...trouble,
    ],
    railWait: [
      named('gone', live('gone')),
      named('live', live('live')),
      named('unknown', live('unknown', 'a server owes a page')),
      named('nothing', { type: 'wait.answered', data: null }),
      { type: 'wait.refused', code: 'rail.not-wired', message: 'not wired' },
      { type: 'wait.unreadable', message: 'cannot be read' },
      { type: 'wait.denied', message: 'publish was denied' },
      { type: 'wait.silent', attempts: 3, message: 'nobody answered' },
      { type: 'wait.failed', message: 'askRail failed: a surprise' },
    ],
    lookForHolder: [
      { type: 'holder.absent' },
      { type: 'holder.there', holder: 'held by local.delivery, not ready' },
      { type: 'holder.unknown', reason: 'the lease row cannot be read' },
    ],
    family: [family('cleared'), family('unverified', 'm.b is there'), family('raced', 'another wrote the cursor')],
    lookAtRegistration: [
      { type: 'registration.seen', landed: true },
      { type: 'registration.seen', landed: false },
      ...trouble,
    ],
    openGate: [{ type: 'gate.written', revision: 9 }, { type: 'gate.raced' }, ...trouble],
    forgetCursor: [{ type: 'cursor.forgotten' }, ...trouble],
  },
  abstractContext: ({ revision, opId, landed }) => ({ revision, opId, landed }),
  happyPath: [
    'Working.Observing',
    'freeze.seen → Working.Probing',
    'Working.Clearing',
    'Working.Judging',
    'Working.Reopening',
    'Working.Forgetting',
    'Repaired',
  ],
  invariants,
});

import type { ContextFrom } from 'xstate';
import { renewalMachine } from '../../../src/machines/manager/renewal.machine.ts';
import { type Invariant, named, samplesOf } from '../../support/paths/samples.ts';
import { wait } from './family.samples.ts';

type Context = ContextFrom<typeof renewalMachine>;

const isAdopted = (data: unknown, offered: string): boolean => {
  const { adopted, fingerprint } = (data as { adopted?: unknown; fingerprint?: unknown } | null) ?? {};
  return adopted === true && fingerprint === offered;
};

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'RN1',
    says: 'only credentials that are due for renewal are signed, and only while holding the renewal lock',
    when: (step) => step.started('signCredentials') !== undefined,
    holds: (step) =>
      (step.received('renewal.ours') &&
        step.started('signCredentials')?.names === step.before.context.names &&
        step.before.context.names.length > 0) ||
      `on ${step.fact.type}`,
  },
  {
    clause: 'RN1',
    says: 'the renewal lock is not requested while no credential is due and the daemon has loaded the last renewed one',
    when: (step) => step.started('ownRenewal') !== undefined,
    holds: (step) =>
      step.received('credentials.due') ||
      (step.received('credentials.fresh') && step.before.context.offered !== '') ||
      step.fact.type,
  },
  {
    clause: 'RN2',
    says: 'the daemon is asked to load the credential that was just signed, by its fingerprint',
    when: (step) => step.started('railWait') !== undefined,
    holds: (step) => {
      const { op, args } = step.started('railWait') as { op: string; args: { expected: string } };
      const signed =
        step.received('credentials.signed') && step.fact.fingerprint !== '' ? step.fact.fingerprint : undefined;
      const wanted = signed ?? step.before.context.offered;
      return (op === 'reloadCreds' && args.expected === wanted && wanted !== '') || JSON.stringify(args);
    },
  },
  {
    clause: 'RN2',
    says: "a credential is recorded as loaded by the daemon only if the daemon's answer names its fingerprint",
    when: (step) => step.received('wait.answered'),
    holds: (step) => {
      const good = isAdopted(step.fact.data, step.before.context.offered);
      const given = step.started('recordOutcome');
      return (
        (given?.outcome === (good ? 'adopted' : 'refused') && (step.after.context.offered === '') === good) ||
        String(given?.outcome)
      );
    },
  },
  {
    clause: 'RN3',
    says: 'if the daemon has not loaded a renewed credential, the manager remembers the newest one to offer it again',
    when: (step) =>
      step.before.begun && step.before.context.offered !== '' && !step.received('wait.answered', 'credentials.signed'),
    holds: (step) => {
      const stored = step.received('credentials.fresh') ? String(step.fact.fingerprint) : '';
      const { offered, fingerprint } = step.after.context;
      if (step.received('credentials.fresh') && fingerprint !== offered) return 'another one would be recorded';
      return offered === (stored === '' ? step.before.context.offered : stored) || 'it is forgotten';
    },
  },
  {
    clause: 'RN3',
    says: 'a renewed credential that the daemon did not load is offered to it again, without being signed a second time',
    when: (step) => step.received('renewal.ours') && step.before.context.names.length === 0,
    holds: (step) => step.started('railWait') !== undefined || 'it is signed',
  },
  {
    clause: 'RN3',
    says: 'if the daemon refuses or fails to load a renewed credential, the manager records that outcome with the reason',
    when: (step) => step.received('wait.refused', 'wait.unreadable', 'wait.denied', 'wait.silent', 'wait.failed'),
    holds: (step) => {
      const given = step.started('recordOutcome');
      const wanted = step.received('wait.refused') ? 'refused' : 'failed';
      return (given?.outcome === wanted && given.reason === step.fact.message) || String(given?.outcome);
    },
  },
  {
    clause: 'RN4',
    says: 'if a renewal cannot take the renewal lock, read the store or sign, the manager records that outcome with the reason',
    when: (step) => step.received('renewal.held', 'renewal.unanswered', 'signing.failed', 'store.unreadable'),
    holds: (step) => {
      const given = step.started('recordOutcome');
      const said = String(step.fact.by ?? step.fact.reason);
      const wanted = step.received('renewal.held') ? 'held' : 'failed';
      return (given?.outcome === wanted && String(given.reason).includes(said)) || 'it is not';
    },
  },
  {
    clause: 'RN4',
    says: "if the daemon's own credential was not among those renewed, the renewal is recorded without asking the daemon to reload",
    when: (step) => step.received('credentials.signed') && step.after.is('Recording'),
    holds: (step) => {
      const given = step.started('recordOutcome');
      return (given?.outcome === 'signed' && given.names === step.fact.names && step.fact.fingerprint === '') || 'not';
    },
  },
  {
    clause: 'RN4',
    says: 'after the outcome of a credential renewal was recorded, a pause follows before the next check',
    when: (step) => step.received('outcome.recorded'),
    holds: (step) => (step.after.is('Resting') && step.armed('rest')) || 'it is not',
  },
  {
    clause: 'RN5',
    says: 'the backoff between renewal attempts grows with each attempt, and is reset when a check finds nothing to renew',
    when: (step) => step.before.begun && !step.ignored,
    holds: (step) => {
      const [before, after] = [step.before.context.passes, step.after.context.passes];
      const isFresh = step.received('credentials.fresh') && step.after.is('Waiting');
      const isRest = step.after.is('Resting') && !step.before.is('Resting');
      return after === (isFresh ? 0 : before + (isRest ? 1 : 0)) || `${before}, then ${after}`;
    },
  },
  {
    clause: 'RN5',
    says: 'each check for expiring credentials sets how long the manager waits until the next check',
    when: (step) => step.received('credentials.due', 'credentials.fresh'),
    holds: (step) => step.after.context.waitMs === step.fact.waitMs || 'it is not kept',
  },
  {
    clause: 'RN4',
    says: 'if no credential is due for renewal, the manager waits until the first one is',
    when: (step) => step.received('credentials.fresh') && step.before.context.offered === '',
    holds: (step) =>
      (step.after.is('Waiting') && step.armed('untilDue') && step.after.context.waitMs === step.fact.waitMs) ||
      'it is not',
  },
  {
    clause: 'RN4',
    says: 'after an unexpected error, credential renewal pauses and then tries again',
    when: (step) => step.received('effect.failed') && !step.ignored,
    holds: (step) =>
      (step.after.is('Resting') &&
        step.armed('rest') &&
        step.after.context.reason.includes(String(step.fact.message))) ||
      'it ends',
  },
  {
    clause: 'RN4',
    says: 'after every pause or wait, the manager checks again which credentials are due for renewal',
    when: (step) => step.elapsed !== undefined,
    holds: (step) => step.started('lookAtCredentials') !== undefined || 'it is not',
  },
];

const adopted = (fingerprint: string) => ({ type: 'wait.answered', data: { adopted: true, fingerprint } });

export const samples = samplesOf(renewalMachine, {
  inputs: { owner: { rail: 'ctl.delivery-admin', wait, retryMs: 60_000 } },
  events: [],
  answers: {
    lookAtCredentials: [
      { type: 'credentials.due', names: ['delivery'], waitMs: 8_640_000 },
      { type: 'credentials.fresh', waitMs: 43_200_000, fingerprint: 'f1' },
      { type: 'credentials.fresh', waitMs: 43_200_000, fingerprint: 'f2' },
      { type: 'credentials.fresh', waitMs: 43_200_000, fingerprint: '' },
      { type: 'store.unreadable', reason: 'delivery.creds is missing' },
    ],
    ownRenewal: [
      { type: 'renewal.ours' },
      { type: 'renewal.held', by: 'm.other' },
      { type: 'renewal.unanswered', reason: 'the store did not answer' },
    ],
    signCredentials: [
      { type: 'credentials.signed', names: ['delivery'], fingerprint: 'f1' },
      { type: 'credentials.signed', names: ['observer'], fingerprint: '' },
      { type: 'signing.failed', reason: 'no space left' },
    ],
    railWait: [
      named('adopted', adopted('f1')),
      named('another adopted', adopted('f0')),
      named('the one of the store adopted', adopted('f2')),
      named('not adopted', { type: 'wait.answered', data: { adopted: false, fingerprint: 'f1' } }),
      named('nothing', { type: 'wait.answered', data: null }),
      { type: 'wait.refused', code: 'rail.not-started', message: 'it has not finished starting' },
      { type: 'wait.unreadable', message: 'cannot be read' },
      { type: 'wait.denied', message: 'publish was denied' },
      { type: 'wait.silent', attempts: 3, message: 'nobody answered' },
      { type: 'wait.failed', message: 'askRail failed: a surprise' },
    ],
    recordOutcome: [{ type: 'outcome.recorded' }],
  },
  goals: ['Waiting'],
  abstractContext: ({ offered, names, outcome, passes }) => ({
    offered,
    due: names.length > 0,
    outcome,
    passes: passes > 0,
  }),
  happyPath: ['Looking', 'Owning', 'Signing', 'Reloading', 'Recording', 'Resting', 'Looking', 'Waiting'],
  invariants,
});

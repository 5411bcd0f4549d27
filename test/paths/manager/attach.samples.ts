import type { ContextFrom } from 'xstate';
import { attachMachine } from '../../../src/machines/manager/attach.machine.ts';
import { type Invariant, named, samplesOf } from '../../support/paths/samples.ts';
import { started, wait } from './family.samples.ts';

type Context = ContextFrom<typeof attachMachine>;

const gone = (principal: string) => ({ principal, kicked: 0, remaining: 0, verifiedGone: true, scanComplete: true });
const isGone = (data: unknown): boolean => JSON.stringify(data) === JSON.stringify({ results: [gone('m.s')] });

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'AT1',
    says: "a client's session counts as open only after its credential was issued",
    when: (step) => step.before.begun && step.after.is('Attached') !== step.before.is('Attached'),
    holds: (step) =>
      step.before.is('Attached') ||
      (step.received('holder.issued') && step.after.context.principal === step.fact.principal) ||
      step.fact.type,
  },
  {
    clause: 'AT1',
    says: 'opening a session is refused with the reason if the session already has a credential or its record cannot be stored',
    when: (step) => step.before.begun && step.before.is('Issuing') && step.after.is('Refused'),
    holds: (step) => {
      const { end, reason } = step.after.context;
      const said = String(step.fact.principal ?? step.fact.reason ?? step.fact.message ?? 'did not answer');
      const fits = end === (step.received('session.taken') ? 'taken' : 'failed') && reason.includes(said);
      return (fits && !started(step.effects)) || `${end}: ${reason}`;
    },
  },
  {
    clause: 'AT2',
    says: "a session's client is disconnected only after its credential was revoked",
    when: (step) => step.started('railWait') !== undefined,
    holds: (step) => {
      const { op, args } = step.started('railWait') as { op: string; args: { principals: string[] } };
      return (step.received('holder.revoked') && op === 'evictPrincipals' && args.principals.join() === 'm.s') || op;
    },
  },
  {
    clause: 'AT2',
    says: "a session's record is removed only after the daemon confirmed that its client is disconnected",
    when: (step) => step.started('removeHolder') !== undefined,
    holds: (step) =>
      (step.received('wait.answered') &&
        isGone(step.fact.data) &&
        step.started('removeHolder')?.credentialId === 'U1') ||
      step.fact.type,
  },
  {
    clause: 'AT2',
    says: "a client's session is reported as ended only after its record was removed",
    when: ({ after }) => after.status === 'done' && after.is('Ended'),
    holds: (step) => step.received('holder.removed') || step.fact.type,
  },
  {
    clause: 'AT3',
    says: "if a client's session ends while its credential is being issued, the credential is revoked at once",
    when: (step) => step.before.begun && step.before.is('Issuing.Unwanted') && step.received('holder.issued'),
    holds: (step) =>
      (step.after.is('Ending.Revoking') &&
        step.started('revokeHolder')?.credentialId === 'U1' &&
        step.after.context.end === 'ended') ||
      'it stays',
  },
  {
    clause: 'AT3',
    says: "when a client's open session ends, its credential is revoked",
    when: (step) => step.before.begun && step.before.is('Attached') && step.received('session.ended'),
    holds: (step) =>
      (step.started('revokeHolder')?.principal === 'm.s' && step.after.context.end === 'ended') || 'it does not',
  },
  {
    clause: 'AT4',
    says: "if a session's client is not proved disconnected, its record is kept and the result gives the reason",
    when: (step) => step.before.begun && step.before.is('Ending') && step.after.is('Kept'),
    holds: (step) => {
      const { end, reason } = step.after.context;
      const said = String(step.fact.message ?? step.fact.reason ?? '');
      const fits = end === 'kept' && reason !== '' && reason.includes(said);
      return (fits && !started(step.effects)) || reason;
    },
  },
  {
    clause: 'AT4',
    says: "a session's record is kept if the daemon's answer does not prove that the client is disconnected",
    when: (step) => step.received('wait.answered') && !isGone(step.fact.data),
    holds: (step) => step.after.is('Kept') || 'it goes on',
  },
  {
    clause: 'AT4',
    says: 'if the store does not answer while a session is ended, the revocation is repeated after a pause',
    when: (step) =>
      (step.before.begun && step.before.is('Ending') && step.received('store.unanswered')) ||
      step.elapsed === 'askAgain',
    holds: (step) =>
      step.elapsed === 'askAgain'
        ? step.started('revokeHolder') !== undefined || 'it is not'
        : (step.after.is('Ending.Resting') && step.armed('askAgain')) || 'it does not rest',
  },
  {
    clause: 'AT5',
    says: "a session's credential is revoked if it is unknown whether its record was stored",
    when: (step) => step.received('holder.doubtful'),
    holds: (step) => {
      const { principal, credentialId } = step.started('revokeHolder') ?? {};
      return (step.after.is('Ending.Revoking') && principal === 'm.s' && credentialId === 'U1') || 'it is left';
    },
  },
  {
    clause: 'AT5',
    says: 'opening a session fails with the reason if it is unknown whether its record was stored',
    when: (step) => step.received('holder.doubtful'),
    holds: ({ after: { context }, fact }) =>
      (context.end === 'failed' && context.reason === fact.reason) || `${context.end}: ${context.reason}`,
  },
  {
    clause: 'AT5',
    says: 'the recorded reason why a session ended is not overwritten while its credential and record are cleaned up',
    when: (step) => step.before.begun && step.before.is('Ending') && !step.after.is('Kept'),
    holds: ({ before: { context: was }, after: { context: is } }) =>
      (is.end === was.end && is.reason === was.reason) || `${is.end}: ${is.reason}`,
  },
];

const trouble = [{ type: 'store.unanswered' }, { type: 'store.refused', reason: 'publish was denied' }] as const;

export const samples = samplesOf(attachMachine, {
  inputs: { session: { session: 's1', rail: 'ctl.delivery-admin', wait } },
  events: [{ type: 'session.ended' }],
  answers: {
    issueHolder: [
      { type: 'holder.issued', principal: 'm.s', credentialId: 'U1' },
      { type: 'session.taken', principal: 'm.s' },
      { type: 'holder.doubtful', principal: 'm.s', credentialId: 'U1', reason: 'the row may be there' },
      ...trouble,
    ],
    revokeHolder: [{ type: 'holder.revoked' }, ...trouble],
    railWait: [
      named('gone', { type: 'wait.answered', data: { results: [gone('m.s')] } }),
      named('still there', {
        type: 'wait.answered',
        data: { results: [{ ...gone('m.s'), remaining: 1, verifiedGone: false }] },
      }),
      named('another', { type: 'wait.answered', data: { results: [gone('m.t')] } }),
      { type: 'wait.refused', code: 'rail.not-wired', message: 'not wired' },
      { type: 'wait.unreadable', message: 'cannot be read' },
      { type: 'wait.denied', message: 'publish was denied' },
      { type: 'wait.silent', attempts: 3, message: 'nobody answered' },
      { type: 'wait.failed', message: 'askRail failed: a surprise' },
    ],
    removeHolder: [{ type: 'holder.removed' }, ...trouble],
  },
  bounded: { Attached: 'whoever attached: the session ends' },
  abstractContext: ({ end }) => ({ end }),
  happyPath: ['Issuing.Wanted', 'Attached', 'Ending.Revoking', 'Ending.Evicting', 'Ending.Removing', 'Ended'],
  invariants,
});

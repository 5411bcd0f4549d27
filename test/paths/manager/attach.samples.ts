import type { ContextFrom } from 'xstate';
import { attachMachine } from '../../../src/machines/manager/attach.machine.ts';
import { named, type PathPromise, samplesOf } from '../../support/paths/samples.ts';
import { started, wait } from './family.samples.ts';

type Context = ContextFrom<typeof attachMachine>;

const gone = (principal: string) => ({ principal, kicked: 0, remaining: 0, verifiedGone: true, scanComplete: true });
const isGone = (data: unknown): boolean => JSON.stringify(data) === JSON.stringify({ results: [gone('m.s')] });

const promises: readonly PathPromise<Context>[] = [
  {
    clause: 'AT1',
    says: "the session is attached exactly when its holder's credential was issued",
    when: (step) => step.before.begun && step.after.is('Attached') !== step.before.is('Attached'),
    holds: (step) =>
      step.before.is('Attached') ||
      (step.heard('holder.issued') && step.after.context.principal === step.fact.principal) ||
      step.fact.type,
  },
  {
    clause: 'AT1',
    says: 'if the session already has a holder, or the store refuses the row, it ends without a holder',
    when: (step) => step.before.begun && step.before.is('Issuing') && step.after.is('Refused'),
    holds: (step) => {
      const { end, reason } = step.after.context;
      const said = String(step.fact.principal ?? step.fact.reason ?? step.fact.message ?? 'did not answer');
      const fits = end === (step.heard('session.taken') ? 'taken' : 'failed') && reason.includes(said);
      return (fits && !started(step.effects)) || `${end}: ${reason}`;
    },
  },
  {
    clause: 'AT2',
    says: 'the holder is evicted only after it was revoked',
    when: (step) => step.started('railWait') !== undefined,
    holds: (step) => {
      const { op, args } = step.started('railWait') as { op: string; args: { principals: string[] } };
      return (step.heard('holder.revoked') && op === 'evictPrincipals' && args.principals.join() === 'm.s') || op;
    },
  },
  {
    clause: 'AT2',
    says: "the holder's row is removed only after an answer proved that the holder is gone",
    when: (step) => step.started('removeHolder') !== undefined,
    holds: (step) =>
      (step.heard('wait.answered') && isGone(step.fact.data) && step.started('removeHolder')?.credentialId === 'U1') ||
      step.fact.type,
  },
  {
    clause: 'AT2',
    says: "it reports the session as ended only after the holder's row was removed",
    when: ({ after }) => after.status === 'done' && after.is('Ended'),
    holds: (step) => step.heard('holder.removed') || step.fact.type,
  },
  {
    clause: 'AT3',
    says: 'if the session ended while the holder was being issued, the holder is revoked at once',
    when: (step) => step.before.begun && step.before.is('Issuing.Unwanted') && step.heard('holder.issued'),
    holds: (step) =>
      (step.after.is('Ending.Revoking') &&
        step.started('revokeHolder')?.credentialId === 'U1' &&
        step.after.context.end === 'ended') ||
      'it stays',
  },
  {
    clause: 'AT3',
    says: 'when an attached session ends, its holder is revoked',
    when: (step) => step.before.begun && step.before.is('Attached') && step.heard('session.ended'),
    holds: (step) =>
      (step.started('revokeHolder')?.principal === 'm.s' && step.after.context.end === 'ended') || 'it does not',
  },
  {
    clause: 'AT4',
    says: 'if the holder is not proved gone, its row is kept and the result gives the reason',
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
    says: "an eviction answer that does not prove the holder gone ends it with the holder's row kept",
    when: (step) => step.heard('wait.answered') && !isGone(step.fact.data),
    holds: (step) => step.after.is('Kept') || 'it goes on',
  },
  {
    clause: 'AT4',
    says: 'if the store does not answer, it starts again with the revocation after a pause',
    when: (step) =>
      (step.before.begun && step.before.is('Ending') && step.heard('store.unanswered')) || step.elapsed === 'askAgain',
    holds: (step) =>
      step.elapsed === 'askAgain'
        ? step.started('revokeHolder') !== undefined || 'it is not'
        : (step.after.is('Ending.Resting') && step.armed('askAgain')) || 'it does not rest',
  },
  {
    clause: 'AT5',
    says: 'a holder whose row may or may not be stored is revoked, whether or not the session still wants it',
    when: (step) => step.heard('holder.doubtful'),
    holds: (step) => {
      const { principal, credentialId } = step.started('revokeHolder') ?? {};
      return (step.after.is('Ending.Revoking') && principal === 'm.s' && credentialId === 'U1') || 'it is left';
    },
  },
  {
    clause: 'AT5',
    says: "if it is unknown whether the holder's row was stored, the result is failed, with the reason",
    when: (step) => step.heard('holder.doubtful'),
    holds: ({ after: { context }, fact }) =>
      (context.end === 'failed' && context.reason === fact.reason) || `${context.end}: ${context.reason}`,
  },
  {
    clause: 'AT5',
    says: "the result is set before the holder is revoked, and changes only if the holder's row is kept",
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
  clamp: ({ end }) => ({ end }),
  happy: ['Issuing.Wanted', 'Attached', 'Ending.Revoking', 'Ending.Evicting', 'Ending.Removing', 'Ended'],
  promises,
});

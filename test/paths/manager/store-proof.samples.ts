import type { ContextFrom } from 'xstate';
import { storeProofMachine } from '../../../src/machines/manager/store-proof.machine.ts';
import { type Invariant, samplesOf } from '../../support/paths/samples.ts';

type Context = ContextFrom<typeof storeProofMachine>;

const FINALS: Readonly<Record<string, readonly string[]>> = {
  Matched: ['matched'],
  Mismatched: ['mismatched'],
  NoDaemon: ['no-daemon'],
  Refused: ['refused'],
  Undetermined: ['undetermined', 'silent'],
};

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'SP1',
    says: 'the manager starts by challenging the daemon to prove that both read the same credential store',
    when: ({ before }) => !before.begun,
    holds: (step) => {
      const asked = step.started('railWait');
      const args = asked?.args as { challenge: string } | undefined;
      return (
        (asked?.op === 'reloadStoreIdentity' && args?.challenge === 'c1' && asked.waitMs === 60_000) ||
        'it asks otherwise'
      );
    },
  },
  {
    clause: 'SP1',
    says: "the daemon's answer is verified against the challenge that was sent",
    when: (step) => step.received('wait.answered'),
    holds: (step) => {
      const given = step.started('verifyProof');
      return (given?.challenge === 'c1' && given.answer === step.fact.data) || 'it is not verified';
    },
  },
  {
    clause: 'SP1',
    says: "the credential stores count as the same only if the daemon's answer passed verification",
    when: ({ after }) => after.status === 'done' && after.is('Matched'),
    holds: (step) => (step.received('proof.matched') && step.from === 'verifyProof') || `said by ${step.fact.type}`,
  },
  {
    clause: 'SP2',
    says: 'if manager and daemon read different credential stores, the error message names both stores',
    when: (step) => step.received('proof.mismatched'),
    holds: ({ after, fact }) => {
      const { message, ours, theirs } = after.context.outcome;
      const named = message.includes(fact.ours as string) && message.includes(fact.theirs as string);
      return (named && ours === fact.ours && theirs === fact.theirs && after.is('Mismatched')) || message;
    },
  },
  {
    clause: 'SP3',
    says: 'the result of checking that manager and daemon share a credential store includes the reason that ended the check',
    when: ({ after }) => after.status === 'done',
    holds: ({ after, fact }) => {
      const { end, message } = after.context.outcome;
      const [state = ''] = Object.keys(FINALS).filter((name) => after.is(name));
      const said = (fact.message ?? fact.reason ?? fact.holder ?? fact.incarnation ?? fact.ours ?? '') as string;
      return ((FINALS[state]?.includes(end) ?? false) && message.includes(said)) || `${state}: ${end}, ${message}`;
    },
  },
  {
    clause: 'SP3',
    says: 'the check for a shared credential store ends as "refused" if the daemon refuses, and as "undetermined" on an error',
    when: (step) =>
      step.received(
        'wait.refused',
        'wait.unreadable',
        'wait.denied',
        'wait.failed',
        'proof.undetermined',
        'effect.failed',
      ) && !step.ignored,
    holds: (step) =>
      step.after.is(step.received('wait.refused') ? 'Refused' : 'Undetermined') || 'it counts as something else',
  },
  {
    clause: 'SP4',
    says: 'if the daemon does not say which credential store it reads, the manager reads the lease to see if a daemon runs',
    when: (step) => step.received('wait.silent'),
    holds: (step) => step.started('lookForHolder') !== undefined || 'it is not looked for',
  },
  {
    clause: 'SP4',
    says: 'if the daemon does not say which credential store it reads, the check reports "no-daemon" only if nobody holds the lease',
    when: (step) => step.received('holder.absent', 'holder.there', 'holder.unknown'),
    holds: (step) => {
      const { end, message } = step.after.context.outcome;
      const wanted = { 'holder.absent': 'no-daemon', 'holder.there': 'silent' }[step.fact.type] ?? 'undetermined';
      const isThere = step.after.is(wanted === 'no-daemon' ? 'NoDaemon' : 'Undetermined');
      return (isThere && end === wanted && message.includes('nobody answered')) || `${end}: ${message}`;
    },
  },
];

export const samples = samplesOf(storeProofMachine, {
  inputs: {
    start: {
      rail: 'ctl.delivery-admin',
      challenge: 'c1',
      wait: { waitMs: 60_000, firstGapMs: 1_000, gapLimitMs: 5_000, gapFloorMs: 50, attemptMs: 15_000 },
    },
  },
  events: [],
  answers: {
    railWait: [
      { type: 'wait.answered', data: 'the answer' },
      { type: 'wait.refused', code: 'rail.not-wired', message: 'not wired' },
      { type: 'wait.unreadable', message: 'cannot be read' },
      { type: 'wait.denied', message: 'publish was denied' },
      { type: 'wait.silent', attempts: 3, message: 'nobody answered' },
      { type: 'wait.failed', message: 'askRail failed: a surprise' },
    ],
    verifyProof: [
      { type: 'proof.matched', incarnation: 'i1' },
      { type: 'proof.mismatched', ours: '/a', theirs: '/b' },
      { type: 'proof.undetermined', reason: 'answered by i2, but the lease is held by i1' },
    ],
    lookForHolder: [
      { type: 'holder.absent' },
      { type: 'holder.there', holder: 'held by local.delivery, not ready' },
      { type: 'holder.unknown', reason: 'the lease row cannot be read' },
    ],
  },
  abstractContext: () => ({}),
  happyPath: ['Challenging', 'Verifying', 'Matched'],
  invariants,
});

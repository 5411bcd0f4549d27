import type { ContextFrom } from 'xstate';
import type { leaseMachine } from '../../../src/machines/daemon/lease.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type LeaseStep = Step<ContextFrom<typeof leaseMachine>>;
const rivalReports = ['lease.taken', 'lease.refused', 'lease.waiting'];
const isStopping = ({ before }: LeaseStep) => before.is('Releasing') || before.is('Claiming.Unwanted');
const asks = ({ effects }: LeaseStep) => effects.some(({ kind }) => kind === 'start' || kind === 'arm');

/** Releasing the lease, being refused, and being taken over. */
export const ending: readonly Invariant<ContextFrom<typeof leaseMachine>>[] = [
  {
    clause: 'L5',
    says: "after writing or reading its own lease row, the daemon records the row's revision for its next conditional write",
    when: (step) => step.received('row.stored', 'row.ours'),
    holds: ({ after, fact }) => after.context.revision === fact.revision || 'the revision is not kept',
  },
  {
    clause: 'L5',
    says: "a release removes only this daemon's own lease row, at the last known revision",
    when: (step) => step.started('releaseLease') !== undefined,
    holds: (step) => {
      const asked = step.started('releaseLease');
      const { holder, incarnation, revision } = step.after.context;
      const same = asked?.holder === holder && asked.incarnation === incarnation && asked.revision === revision;
      return (same && revision > 0) || 'it may be the row of somebody else';
    },
  },
  {
    clause: 'L5',
    says: 'a stop releases a held lease at once, and reads the row first if the lease is uncertain',
    when: (step) => step.received('stop.requested') && (step.before.is('Held') || step.before.is('Doubtful')),
    holds: ({ before, after, armed }) =>
      (after.is(before.is('Held') ? 'Releasing.Giving' : 'Releasing.Looking') && armed('releaseGrace')) ||
      'it is not given back',
  },
  {
    clause: 'L5',
    says: 'if the lease row changed before its release, it is read, and released if it still names this daemon',
    when: (step) => step.before.is('Releasing') && step.received('write.conflicted', 'row.ours'),
    holds: ({ after, fact }) =>
      after.is(fact.type === 'row.ours' ? 'Releasing.Giving' : 'Releasing.Looking') || 'a row of ours is left',
  },
  {
    clause: 'L5',
    says: 'the release of the lease ends with a report, at the latest after its time limit',
    when: ({ before, after, ignored }) =>
      (before.is('Releasing') && !ignored && !after.is('Releasing')) || after.is('Released'),
    holds: (step) =>
      (step.after.is('Released') && step.reported('lease.released') !== undefined && !asks(step)) ||
      'the end is another one',
  },
  {
    clause: 'L5',
    says: 'a lease release is not retried after a timeout, or when the row is gone or belongs to another daemon',
    when: (step) =>
      step.before.is('Releasing') &&
      (step.elapsed === 'releaseGrace' ||
        step.received(
          'row.released',
          'row.absent',
          'row.held',
          'write.unanswered',
          'inquiry.unanswered',
          'effect.failed',
        )),
    holds: ({ after }) => after.is('Released') || 'it goes on',
  },
  {
    clause: 'L6',
    says: 'a lease write that the broker denies ends the lease, and the denied subject and operation are reported',
    when: (step) => step.received('write.denied'),
    holds: (step) => {
      const report = step.reported('lease.denied');
      const named = report?.subject === step.fact.subject && report?.operation === step.fact.operation;
      return (named && step.after.is('Denied') && !asks(step)) || 'it is not told as a denial';
    },
  },
  {
    clause: 'L6',
    says: 'another daemon is reported as holding the lease only after the lease row was read',
    when: (step) => rivalReports.some((type) => step.reported(type) !== undefined),
    holds: (step) => {
      const [report] = rivalReports.flatMap((type) => step.reported(type) ?? []);
      const { holder, expiresInMs } = step.fact;
      const same = report?.holder === holder && report?.expiresInMs === expiresInMs;
      return (step.received('row.held') && same) || `it is named on ${step.fact.type}`;
    },
  },
  {
    clause: 'L7',
    says: 'if another daemon has taken the lease, that is reported, and the lease row is not written again',
    when: (step) => step.received('row.held') && step.before.context.revision > 0 && !isStopping(step),
    holds: (step) =>
      (step.after.is('Taken') && step.reported('lease.taken') !== undefined && !asks(step)) || 'it is touched again',
  },
  {
    clause: 'L7',
    says: 'after the lease machine has ended, it sends no more requests to the broker',
    when: ({ after }) => after.status === 'done',
    holds: (step) => !asks(step) || 'something was asked for',
  },
];

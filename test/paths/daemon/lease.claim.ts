import type { ContextFrom } from 'xstate';
import type { leaseMachine } from '../../../src/machines/daemon/lease.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type LeaseStep = Step<ContextFrom<typeof leaseMachine>>;
const isStopping = ({ before }: LeaseStep) => before.is('Releasing') || before.is('Claiming.Unwanted');

/** Claiming the lease, standing by, being ready, and renewing. */
export const claiming: readonly Invariant<ContextFrom<typeof leaseMachine>>[] = [
  {
    clause: 'L1',
    says: 'the lease is reported as "ready" only once the broker has stored its row with the ready flag',
    when: (step) =>
      step.reported('lease.ready') !== undefined ||
      (step.before.is('Held.Ready.Serving') && step.received('service.ready')),
    holds: (step) => {
      const stored =
        step.before.is('Held.Ready.Declaring') && step.from === 'renewLease' && step.received('row.stored');
      const again = step.before.is('Held.Ready.Serving') && step.received('service.ready');
      return (step.reported('lease.ready') !== undefined) === (stored || again) || `reported on ${step.fact.type}`;
    },
  },
  {
    clause: 'L1',
    says: 'the lease machine does not enter its "serving" state without reporting "ready" to the daemon',
    when: ({ before, after }) => after.tagged('serving') && !before.tagged('serving'),
    holds: (step) => step.reported('lease.ready') !== undefined || 'serves without a report',
  },
  {
    clause: 'L1',
    says: "each lease renewal writes the daemon's current readiness into the lease row",
    when: (step) => step.started('renewLease') !== undefined,
    holds: (step) => step.started('renewLease')?.ready === step.after.is('Held.Ready') || 'the row tells otherwise',
  },
  {
    clause: 'L1',
    says: 'when the daemon becomes ready, the lease row is updated at once, or after the renewal in progress',
    when: (step) => step.received('service.ready') && step.before.is('Held.NotReady'),
    holds: ({ after }) =>
      after.is('Held.Ready.Declaring') || after.is('Held.NotReady.Renewing.ServiceReady') || 'it is forgotten',
  },
  {
    clause: 'L1',
    says: 'two writes of the lease row are never in progress at the same time',
    when: (step) => step.started('renewLease') !== undefined && step.before.running('renewLease'),
    holds: (step) => step.from === 'renewLease' || 'two writes are on their way',
  },
  {
    clause: 'L1',
    says: 'on getting the lease, the machine tells the daemon and schedules or sends the next renewal',
    when: ({ before, after }) => after.is('Held.NotReady') && !before.is('Held.NotReady'),
    holds: (step) =>
      (step.reported('lease.held') !== undefined &&
        (step.armed('renewEvery') || step.started('renewLease') !== undefined)) ||
      'neither told nor renewed',
  },
  {
    clause: 'L1',
    says: 'every successful lease renewal schedules the next renewal',
    when: (step) => step.received('row.stored') && step.before.is('Held') && !step.after.is('Held.Ready.Declaring'),
    holds: (step) => step.armed('renewEvery') || 'the row would lapse',
  },
  {
    clause: 'L1',
    says: 'a lease renewal is sent when it is due, with the last known revision of the lease row',
    when: (step) => step.elapsed === 'renewEvery',
    holds: (step) => step.started('renewLease')?.revision === step.before.context.revision || 'nothing is renewed',
  },
  {
    clause: 'L1',
    says: 'the lease row is watched for changes while the daemon serves, and at no other time',
    when: ({ before, after }) => after.is('Held.Ready.Serving') || before.is('Held.Ready.Serving'),
    holds: (step) =>
      step.after.running('watchLease') !== step.after.is('Held.Ready.Serving')
        ? 'served without a watch, or watched without service'
        : !step.before.is('Held.Ready.Serving') ||
          step.received('watch.bound') === (step.reported('lease.watched') !== undefined) ||
          'the beginning of the watch is not told',
  },
  {
    clause: 'L2',
    says: "a stop requested while the lease is being claimed waits a limited time for the claim's outcome",
    when: (step) => step.received('stop.requested') && step.before.is('Claiming.Wanted'),
    holds: (step) =>
      (step.after.is('Claiming.Unwanted') && step.after.running('claimLease') && step.armed('claimGrace')) ||
      'the outcome is not waited for',
  },
  {
    clause: 'L2',
    says: 'a lease that is acquired after a stop was requested is released',
    when: (step) => step.before.is('Claiming.Unwanted') && step.received('row.stored'),
    holds: (step) => step.started('releaseLease')?.revision === step.fact.revision || 'it is kept',
  },
  {
    clause: 'L2',
    says: 'a daemon that is stopped during an unanswered lease claim reads the lease row, so as not to leave its own behind',
    when: (step) =>
      step.before.is('Claiming.Unwanted') &&
      (step.elapsed === 'claimGrace' || step.received('write.unanswered', 'effect.failed')),
    holds: ({ after }) => after.is('Releasing.Looking') || 'a row of ours may be left',
  },
  {
    clause: 'L2',
    says: 'a stop during a claim releases nothing if another daemon holds the lease row',
    when: (step) => step.before.is('Claiming.Unwanted') && step.received('row.held'),
    holds: ({ after }) => after.is('Released') || 'it is not over',
  },
  {
    clause: 'L2',
    says: 'every attempt to take the lease sends a claim to the broker',
    when: ({ before, after }) => after.is('Claiming') && !before.is('Claiming'),
    holds: (step) =>
      (step.after.is('Claiming.Wanted') && step.started('claimLease') !== undefined) || 'nothing is claimed',
  },
  {
    clause: 'L1',
    says: 'after a successful claim, the lease is held and its first renewal is scheduled',
    when: (step) => step.before.is('Claiming.Wanted') && step.received('row.stored'),
    holds: ({ after }) => after.is('Held.NotReady.Resting') || 'it is not held',
  },
  {
    clause: 'standby',
    says: 'if another daemon holds the lease, its name is reported; a standby then waits, and any other daemon gives up',
    when: (step) => step.received('row.held') && step.before.context.revision === 0 && !isStopping(step),
    holds: (step) => {
      const { standby } = step.before.context;
      const isReported = standby || step.reported('lease.refused') !== undefined;
      return (isReported && step.after.is(standby ? 'Waiting' : 'Refused')) || 'the loser does otherwise';
    },
  },
  {
    clause: 'standby',
    says: 'a standby reports each daemon that holds the lease only once',
    when: (step) => step.received('row.held') && step.before.context.standby && step.after.is('Waiting'),
    holds: ({ before, after, fact, reported }) => {
      const rival = `${fact.holder}/${fact.incarnation}`;
      const isNew = before.context.waitsFor !== rival;
      if (after.context.waitsFor !== rival) return 'it is not kept';
      return (reported('lease.waiting') !== undefined) === isNew || 'it is told wrongly';
    },
  },
  {
    clause: 'standby',
    says: 'a standby tries to claim the lease every second, until it is asked to stop',
    when: (step) => step.before.is('Waiting') && (step.elapsed === 'standbyProbe' || step.received('stop.requested')),
    holds: ({ after, elapsed }) => after.is(elapsed === 'standbyProbe' ? 'Claiming' : 'Released') || 'it waits on',
  },
];

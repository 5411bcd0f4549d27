import type { ContextFrom } from 'xstate';
import type { leaseMachine } from '../../../src/machines/daemon/lease.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';

const isMiss = (step) =>
  step.received('write.unanswered', 'watch.lost') && !step.before.is('Doubtful') && step.after.is('Doubtful');

/** What happens while the lease is in doubt. */
export const doubting: readonly Invariant<ContextFrom<typeof leaseMachine>>[] = [
  {
    clause: 'L3',
    says: 'a failed renewal, a lost watch, or a lease row that was taken or deleted makes a held lease count as uncertain',
    when: (step) =>
      step.before.is('Held') &&
      (step.received('write.conflicted', 'write.unanswered', 'effect.failed', 'doubt.raised') ||
        (step.before.tagged('serving') &&
          (step.received('watch.lost') ||
            (step.received('row.foreign', 'row.gone') && step.fact.revision > step.before.context.revision)))),
    holds: ({ after }) => after.is('Doubtful') || 'it goes on as if nothing were',
  },
  {
    clause: 'L3',
    says: 'an uncertain lease is reported with the reason before the lease row is read',
    when: ({ before, after }) => before.is('Held') && after.is('Doubtful'),
    holds: (step) => {
      const report = step.effects.findIndex(({ kind }) => kind === 'report');
      const asking = step.effects.findIndex((effect) => effect.kind === 'start' && effect.id === 'inquireLease');
      const why: unknown = step.reported('lease.doubted')?.why;
      if (typeof why !== 'string' || why === '') return 'it is not reported';
      if (step.received('doubt.raised') && why !== step.fact.why) return 'the reason is another one';
      if (asking !== -1 && asking < report) return 'it is asked about first';
      return !(step.after.running('renewLease') || step.after.running('watchLease')) || 'an effect goes on';
    },
  },
  {
    clause: 'L3',
    says: 'after an unexpected failure the lease row is read only after a pause, to avoid a busy loop',
    when: (step) => step.received('effect.failed') && step.after.is('Doubtful'),
    holds: (step) => step.armed('askAgain') || 'it spins',
  },
  {
    clause: 'L3',
    says: 'a change of the lease row that is not newer than the known revision does not make the lease uncertain',
    when: (step) =>
      step.before.tagged('serving') &&
      step.received('row.foreign', 'row.gone') &&
      step.fact.revision <= step.before.context.revision,
    holds: (step) => step.ignored || 'an old change is doubted',
  },
  {
    clause: 'L3',
    says: 'if the broker does not answer a lease claim, the daemon treats it as uncertain who holds the lease',
    when: (step) => step.before.is('Claiming.Wanted') && step.received('write.unanswered', 'effect.failed'),
    holds: ({ after }) => after.is('Doubtful') || 'nobody knows whose the row is',
  },
  {
    clause: 'L3',
    says: 'after a repeated unanswered write or lost watch of the lease row, the daemon pauses before it reads that row',
    when: (step) => isMiss(step) && step.before.context.misses > 0,
    holds: (step) => (step.armed('askAgain') && step.started('inquireLease') === undefined) || 'it spins',
  },
  {
    clause: 'L3',
    says: 'the failure count for lease backoff rises with each unanswered write or lost watch, and resets on a new watch',
    when: () => true,
    holds: (step) => {
      const misses = step.before.context?.misses ?? 0;
      const expected = step.reported('lease.watched') === undefined ? misses + Number(isMiss(step)) : 0;
      return step.after.context.misses === expected || 'the count is wrong';
    },
  },
  {
    clause: 'L3',
    says: 'when the lease becomes uncertain without an unexpected or repeated failure, its row is read at once',
    when: (step) =>
      !step.before.is('Doubtful') &&
      step.after.is('Doubtful') &&
      !step.received('effect.failed') &&
      !(isMiss(step) && step.before.context.misses > 0),
    holds: (step) => step.started('inquireLease') !== undefined || 'the question waits',
  },
  {
    clause: 'L3',
    says: 'while it is uncertain who holds the lease, the lease row is read repeatedly',
    when: ({ after }) => after.is('Doubtful'),
    holds: ({ after, armed, before, ignored }) =>
      after.is('Doubtful.Asking') === after.running('inquireLease') &&
      (!after.is('Doubtful.Resting') || ignored || before.is('Doubtful.Resting') || armed('askAgain'))
        ? true
        : 'nobody asks',
  },
  {
    clause: 'L3',
    says: 'while it is uncertain who holds the lease, the lease row is read again after each pause',
    when: (step) => step.elapsed === 'askAgain',
    holds: (step) => step.started('inquireLease') !== undefined || 'nobody asks',
  },
  {
    clause: 'L3',
    says: 'an uncertain lease stays uncertain until the lease row was read or a stop is requested',
    when: ({ before, after }) => before.is('Doubtful') && !after.is('Doubtful'),
    holds: (step) => step.from === 'inquireLease' || step.received('stop.requested') || `it ended by ${step.fact.type}`,
  },
  {
    clause: 'L3',
    says: 'an uncertain lease is held again if the lease row names this daemon, and claimed again if that row is gone',
    when: (step) => step.before.is('Doubtful') && step.received('row.ours', 'row.absent'),
    holds: ({ after, fact }) =>
      after.is(fact.type === 'row.ours' ? 'Held' : 'Claiming.Wanted') || 'the row tells otherwise',
  },
  {
    clause: 'L3',
    says: 'a lease that was just claimed or confirmed is marked as not ready until the daemon is ready',
    when: ({ before, after }) => !before.is('Held') && after.is('Held'),
    holds: ({ after }) => after.is('Held.NotReady') || 'it is ready without a word of the service',
  },
  {
    clause: 'L3',
    says: 'an uncertain lease that turns out to be still held is renewed at once',
    when: (step) => step.before.is('Doubtful') && step.received('row.ours'),
    holds: (step) => step.started('renewLease')?.revision === step.fact.revision || 'it is held by an old renewal',
  },
];

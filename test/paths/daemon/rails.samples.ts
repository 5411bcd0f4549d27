import { railsMachine } from '../../../src/machines/daemon/rails.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

export const samples = samplesOf(railsMachine, {
  inputs: { only: undefined },
  events: [{ type: 'rails.bound' }, { type: 'rails.lost', why: 'the subscription ended' }],
  answers: {},
  abstractContext: ({ failures }) => ({ failed: failures > 0 }),
  happyPath: ['Serving.Unbound', 'Serving.Bound'],
  invariants: [
    {
      clause: 'K1',
      says: 'the rails start in the "not yet subscribed" state',
      when: ({ before }) => !before.begun,
      holds: ({ after }) => after.is('Serving.Unbound') || 'it begins elsewhere',
    },
    {
      clause: 'K1',
      says: 'the rails count as serving only after their subscriptions for requests are in place',
      when: (step) => step.after.tagged('serving') && !step.before.tagged('serving'),
      holds: (step) =>
        (step.received('rails.bound') && step.reported('rails.bound') !== undefined) || `serves on ${step.fact.type}`,
    },
    {
      clause: 'K1',
      says: 'it never counts as serving without a running request handler',
      when: ({ after }) => after.tagged('serving'),
      holds: ({ after }) => after.running('serveRails') || 'served by nobody',
    },
    {
      clause: 'K1',
      says: 'if the request handler fails or loses its subscriptions, that is logged, reported and retried after a pause',
      when: (step) => step.before.is('Serving') && step.received('rails.lost', 'effect.failed'),
      holds: (step) => {
        const why: unknown = step.reported('rails.lost')?.why;
        const isTold = step.effects.some((effect) => effect.kind === 'act' && effect.action === 'tellLost');
        if (!isTold || typeof why !== 'string' || why === '') return 'it is not told';
        return (
          (step.after.is('BackingOff') && step.armed('backOff') && !step.after.running('serveRails')) || 'it goes on'
        );
      },
    },
    {
      clause: 'K1',
      says: 'after the retry pause, a new request handler is started to replace the failed one',
      when: (step) => step.elapsed === 'backOff',
      holds: (step) =>
        (step.after.is('Serving.Unbound') && step.started('serveRails') !== undefined) || 'nobody serves',
    },
    {
      clause: 'K1',
      says: 'the failure count for backoff changes only by rising by one, or by resetting on a successful subscription',
      when: ({ before, after }) => before.begun && before.context.failures !== after.context.failures,
      holds: ({ before, after, fact }) =>
        after.context.failures === (fact.type === 'rails.bound' ? 0 : before.context.failures + 1) ||
        'the count is wrong',
    },
    {
      clause: 'K1',
      says: 'every loss of the subscriptions is counted for the backoff',
      when: (step) => step.before.is('Serving') && step.after.is('BackingOff'),
      holds: ({ before, after }) => after.context.failures > before.context.failures || 'it is not',
    },
    {
      clause: 'K1',
      says: 'subscribing to requests successfully resets the count of lost subscriptions',
      when: (step) => step.received('rails.bound') && step.before.is('Serving.Unbound'),
      holds: ({ after }) => after.context.failures === 0 || 'it does not',
    },
  ],
});

import { railsMachine } from '../../../src/machines/daemon/rails.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

export const samples = samplesOf(railsMachine, {
  inputs: { only: undefined },
  events: [{ type: 'rails.bound' }, { type: 'rails.lost', why: 'the subscription ended' }],
  answers: {},
  clamp: ({ failures }) => ({ failed: failures > 0 }),
  happy: ['Serving.Unbound', 'Serving.Bound'],
  promises: [
    {
      clause: 'K1',
      says: 'it starts unbound',
      when: ({ before }) => !before.begun,
      holds: ({ after }) => after.is('Serving.Unbound') || 'it begins elsewhere',
    },
    {
      clause: 'K1',
      says: 'it serves only after the responder was bound, and reports that',
      when: (step) => step.after.tagged('serving') && !step.before.tagged('serving'),
      holds: (step) =>
        (step.heard('rails.bound') && step.reported('rails.bound') !== undefined) || `serves on ${step.fact.type}`,
    },
    {
      clause: 'K1',
      says: 'it never serves without a responder',
      when: ({ after }) => after.tagged('serving'),
      holds: ({ after }) => after.running('serveRails') || 'served by nobody',
    },
    {
      clause: 'K1',
      says: 'if the responder is lost or fails, that is logged and reported, and it is bound again after a pause',
      when: (step) => step.before.is('Serving') && step.heard('rails.lost', 'effect.failed'),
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
      says: 'the pause ends with a new responder, which is not bound yet',
      when: (step) => step.elapsed === 'backOff',
      holds: (step) =>
        (step.after.is('Serving.Unbound') && step.started('serveRails') !== undefined) || 'nobody serves',
    },
    {
      clause: 'K1',
      says: 'pauses get longer with every loss and are reset when it is bound',
      when: ({ before, after }) => before.begun && before.context.failures !== after.context.failures,
      holds: ({ before, after, fact }) =>
        after.context.failures === (fact.type === 'rails.bound' ? 0 : before.context.failures + 1) ||
        'the count is wrong',
    },
    {
      clause: 'K1',
      says: 'every loss is counted',
      when: (step) => step.before.is('Serving') && step.after.is('BackingOff'),
      holds: ({ before, after }) => after.context.failures > before.context.failures || 'it is not',
    },
    {
      clause: 'K1',
      says: 'a bound responder resets the count',
      when: (step) => step.heard('rails.bound') && step.before.is('Serving.Unbound'),
      holds: ({ after }) => after.context.failures === 0 || 'it does not',
    },
  ],
});

import { doorMachine } from '../../../src/machines/inspector/door.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

const acted = ({ effects }: Pick<Step<unknown>, 'effects'>, name: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === name);

export const samples = samplesOf(doorMachine, {
  inputs: { usual: { port: 9229, backOffMs: 1_000, backOffLimitMs: 3_000 } },
  events: [
    { type: 'door.opened', port: 9229 },
    { type: 'door.refused', why: 'EADDRINUSE' },
    { type: 'door.refused', why: 'EACCES' },
    { type: 'door.lost', why: 'it closed' },
    { type: 'stop.requested' },
  ],
  answers: {},
  abstractContext: ({ failures, why }) => ({ failures: Math.min(failures, 4), why }),
  goals: ['Keeping.Open'],
  bounded: {
    'Keeping.Opening': 'the effect, which opens the door or is refused',
    'Keeping.Open': 'the effect, which says when the door is lost',
  },
  happyPath: ['Keeping.Opening', 'Keeping.Open', 'stop.requested → Closed'],
  invariants: [
    {
      clause: 'I1',
      says: 'the inspector or metrics server tries to open its port as soon as it starts',
      when: ({ before }) => !before.begun,
      holds: (step) => step.started('keepDoor')?.port === step.after.context.port || 'nobody opens it',
    },
    {
      clause: 'I1',
      says: 'an inspector or metrics port that cannot be opened, or closes unexpectedly, is retried after a backoff',
      when: (step) => step.before.is('Keeping') && step.received('door.refused', 'door.lost', 'effect.failed'),
      holds: ({ after, before, armed, stopped }) => {
        if (!after.is('BackingOff') || !armed('backOff')) return 'it is not tried again';
        if (!stopped('keepDoor')) return 'the old one is still being kept';
        return after.context.failures === before.context.failures + 1 || 'the refusals are not counted';
      },
    },
    {
      clause: 'I1',
      says: 'after the retry pause, the inspector or metrics server tries to open the same port again',
      when: (step) => step.elapsed === 'backOff',
      holds: (step) => step.started('keepDoor')?.port === step.before.context.port || 'it is not asked for',
    },
    {
      clause: 'I1',
      says: 'opening the inspector or metrics port is logged and resets the failure count',
      when: (step) => step.before.is('Keeping.Opening') && step.received('door.opened'),
      holds: (step) =>
        (step.after.is('Keeping.Open') && step.after.context.failures === 0 && acted(step, 'tellOpened')) ||
        'it does not',
    },
    {
      clause: 'I1',
      says: 'the inspector or metrics server sends no event to the rest of the daemon, so a port failure cannot disturb delivery',
      when: () => true,
      holds: ({ effects }) => !effects.some(({ kind }) => kind === 'report' || kind === 'send') || 'somebody is told',
    },
    {
      clause: 'I2',
      says: 'a failure to open the inspector or metrics port is logged once, and again only if the reason changes',
      when: (step) => step.before.is('Keeping') && step.received('door.refused', 'door.lost'),
      holds: (step) =>
        acted(step, 'tellRefused') === (step.fact.why !== step.before.context.why) || 'it is told wrongly',
    },
    {
      clause: 'I3',
      says: 'after a stop request, nothing listens on the inspector or metrics port',
      when: (step) => step.received('stop.requested') && step.before.status === 'active',
      holds: ({ after }) => (after.is('Closed') && !after.running('keepDoor')) || 'it goes on',
    },
    {
      clause: 'I3',
      says: 'the inspector or metrics server ends only on a stop request, never because its port failed',
      when: ({ before, after }) => before.begun && before.status === 'active' && after.status !== 'active',
      holds: ({ fact }) => fact.type === 'stop.requested' || `it ends on ${fact.type}`,
    },
  ],
});

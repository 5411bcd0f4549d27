import { hostMachine } from '../../../src/machines/embedding/host.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const reportsOf = (name) => [
  { type: 'part.serving', name },
  { type: 'part.paused', name },
];
const endsOf = (name) => [
  named(`${name} stopped`, { type: 'part.ended', name, end: 'stopped', message: 'asked to stop', help: '' }),
  named(`${name} refused`, { type: 'part.ended', name, end: 'refused', message: `${name} has no keys`, help: '' }),
];
const stopsOf = ({ effects }) => effects.filter(({ event }) => event?.type === 'stop.requested');
const isActive = ({ before }) => before.begun && before.status === 'active';

export const samples = samplesOf(hostMachine, {
  inputs: {
    'with the daemon': { running: ['delivery', 'manager'], restarts: true },
    'manager alone': { running: ['manager'], restarts: false },
  },
  events: [
    ...reportsOf('delivery'),
    ...reportsOf('manager'),
    { type: 'part.standby', name: 'manager' },
    { type: 'call.began' },
    { type: 'call.ended' },
    { type: 'stop.requested', signal: 'SIGTERM' },
  ],
  answers: { 'part.delivery': endsOf('delivery'), 'part.manager': endsOf('manager') },
  spawned: ['part.delivery', 'part.manager'],
  abstractContext: ({ running, serving, end, standsBy, calls }) => ({
    running,
    serving: serving.toSorted(),
    end,
    standsBy,
    calls: Math.max(-1, Math.min(calls, 2)),
  }),
  bounded: {
    'Hosting.Up.Waiting': 'the parts, which serve or end',
  },
  happyPath: [
    'Hosting.Up.Waiting',
    'Hosting.Up.Serving',
    'stop.requested → Hosting.Stopping.Releasing',
    'part.ended → Ended',
  ],
  equivalent: {
    'Hosting.Stopping.Draining on after callsLimit: → Hosting.Stopping.Releasing instead of Hosting.Stopping.Next':
      'no part has ended yet',
    'Hosting.Stopping.Draining on always: → Hosting.Stopping.Releasing instead of Hosting.Stopping.Next':
      'no part has ended yet',
    'Hosting.Up on effect.failed: → Hosting.Stopping.Releasing instead of Hosting.Stopping.Next':
      'in Up, no part has ended yet',
  },
  invariants: [
    {
      clause: 'HO1',
      says: 'an embedded manager and its daemon start together',
      when: ({ before }) => !before.begun,
      holds: ({ after: { context }, started }) =>
        context.running.every((name) => started(`part.${name}`)?.restarts === context.restarts) || 'one is missing',
    },
    {
      clause: 'HO2',
      says: 'a host serves exactly while its daemon serves, and its manager serves or stands by; without a daemon, while its manager serves',
      when: (step) => step.received('part.serving', 'part.standby', 'part.paused') && step.before.tagged('up'),
      holds: ({ before: { context }, after, fact }) => {
        const isAbout = (name) => name === fact.name && fact.type !== 'part.standby';
        const serves = (name) => (isAbout(name) ? fact.type === 'part.serving' : context.serving.includes(name));
        const standsBy = fact.name === 'manager' ? fact.type === 'part.standby' : context.standsBy;
        const isRight = context.running.includes('delivery')
          ? serves('delivery') && (serves('manager') || standsBy)
          : serves('manager');
        return after.tagged('serving') === isRight || 'its tag is wrong';
      },
    },
    {
      clause: 'HO3',
      says: 'a stop of a host goes to its first part alone, with the signal',
      when: (step) => step.received('stop.requested') && step.before.tagged('up') && step.before.context.calls === 0,
      holds: (step) =>
        stopsOf(step)
          .map(({ to, event }) => `${to} ${event.signal}`)
          .join() === `part.${step.before.context.running[0]} SIGTERM` || 'another part is stopped',
    },
    {
      clause: 'HO3',
      says: 'when a part has ended or anything has failed, a host stops its next part, and ends after the last one',
      when: (step) => isActive(step) && step.received('part.ended', 'effect.failed'),
      holds: (step) => {
        const gone = step.fact.name ?? step.fact.effect.replace('part.', '');
        const next = step.before.context.running.find((name) => name !== gone);
        if (next === undefined) return step.after.is('Ended') || 'it goes on';
        return (
          (step.after.is('Hosting.Stopping.Releasing') && stopsOf(step)[0]?.to === `part.${next}`) ||
          'it is not stopped'
        );
      },
    },
    {
      clause: 'HO4',
      says: 'a host keeps the first failure as the cause of its end',
      when: (step) => isActive(step) && step.received('part.ended', 'effect.failed') && step.fact.end !== 'stopped',
      holds: ({ before, after, fact }) =>
        after.context.message === (before.context.end === 'stopped' ? fact : before.context).message ||
        'it has another',
    },
    {
      clause: 'HO5',
      says: 'a host keeps its process records until it stops',
      when: ({ after }) => after.is('Hosting.Up'),
      holds: ({ after }) => (after.tagged('up') && after.running('keepRecords')) || 'it cannot be found',
    },
    {
      clause: 'HO6',
      says: 'a host counts the calls that have begun and not ended',
      when: (step) => step.received('call.began', 'call.ended') && step.before.tagged('up'),
      holds: ({ before, after, fact }) =>
        after.context.calls - before.context.calls === (fact.type === 'call.began' ? 1 : -1) || 'it does not',
    },
    {
      clause: 'HO6',
      says: 'a host with a begun call stops no part yet, and takes no further call',
      when: (step) => step.received('stop.requested') && step.before.tagged('up') && step.before.context.calls > 0,
      holds: (step) =>
        (stopsOf(step).length === 0 && !step.after.tagged('up') && step.armed('callsLimit')) || 'it does otherwise',
    },
    {
      clause: 'HO6',
      says: 'the first part is stopped when the last call has ended, or the time for them is over',
      when: (step) =>
        step.before.is('Hosting.Stopping.Draining') && (step.received('call.ended') || step.elapsed === 'callsLimit'),
      holds: (step) =>
        stopsOf(step).length === (step.elapsed === 'callsLimit' || step.before.context.calls === 1 ? 1 : 0) ||
        'it does otherwise',
    },
    {
      clause: 'HO7',
      says: 'a host takes its manager for a standby from that report until the manager serves or pauses',
      when: (step) => step.received('part.standby', 'part.serving', 'part.paused') && step.before.tagged('up'),
      holds: ({ before, after, fact }) =>
        after.context.standsBy === (fact.name === 'manager' ? fact.type === 'part.standby' : before.context.standsBy) ||
        'it does not',
    },
    {
      clause: 'HO8',
      says: 'the time for a stop of a host runs from its beginning, and never starts again',
      when: ({ after }) => after.is('Hosting.Stopping'),
      holds: (step) => step.armed('stopLimit') === step.before.tagged('up') || 'it does otherwise',
    },
    {
      clause: 'HO8',
      says: 'when that time is over, the host logs it and ends',
      when: (step) => step.elapsed === 'stopLimit',
      holds: (step) =>
        (step.after.is('Ended') && step.effects.some(({ action }) => action === 'tellOverdue')) || 'it does not',
    },
  ],
});

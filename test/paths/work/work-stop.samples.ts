import { workStopMachine } from '../../../src/machines/work/work-stop.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const ranAction = (step, name) => step.effects.some(({ action }) => action === name);
const hasEnded = (step) => (ranAction(step, 'endRuns') && step.after.is('Stopped')) || 'the runs go on';
const isFirstSignal = (step) => step.before.is('Running.Working') && step.received('stop.requested');

export const samples = samplesOf(workStopMachine, {
  inputs: { 'with --drain': { drainMs: 60_000 }, plain: { drainMs: null } },
  events: [
    { type: 'stop.requested', signal: 'SIGTERM' },
    { type: 'signal.repeated', signal: 'SIGINT' },
    { type: 'stdout.closed', reason: 'nobody reads the output' },
  ],
  answers: {},
  abstractContext: ({ drainMs }) => ({ mayDrain: drainMs !== null }),
  bounded: { 'Running.Working': 'the user: a worker runs until it is stopped' },
  happyPath: ['Running.Working', 'Running.Draining.Deaf', 'Running.Draining.Armed', 'signal.repeated → Stopped'],
  invariants: [
    {
      clause: 'WS1',
      says: 'without --drain, the first signal ends the runs',
      when: (step) => isFirstSignal(step) && step.before.context.drainMs === null,
      holds: hasEnded,
    },
    {
      clause: 'WS2',
      says: 'with --drain, the first signal begins that time, and says so',
      when: (step) => isFirstSignal(step) && step.before.context.drainMs !== null,
      holds: (step) =>
        (step.armed('drain') && ranAction(step, 'tellDraining') && !ranAction(step, 'endRuns')) ||
        'the runs get no time',
    },
    {
      clause: 'WS2',
      says: 'the runs are ended when that time is over',
      when: (step) => step.elapsed === 'drain',
      holds: hasEnded,
    },
    {
      clause: 'WS3',
      says: 'a signal just after the first ends nothing',
      when: (step) => step.before.is('Running.Draining.Deaf') && step.received('signal.repeated', 'stop.requested'),
      holds: (step) => step.ignored || 'a wrapper that passes the signal on cuts the drain short',
    },
    {
      clause: 'WS3',
      says: 'after that moment it listens for a second signal, and says so',
      when: (step) => step.elapsed === 'sameSignal',
      holds: (step) => (step.after.running('hearSignals') && ranAction(step, 'tellArmed')) || 'it is deaf, or silent',
    },
    {
      clause: 'WS3',
      says: 'a second signal ends the runs',
      when: (step) => step.before.is('Running.Draining.Armed') && step.received('signal.repeated'),
      holds: hasEnded,
    },
    {
      clause: 'WS4',
      says: 'the end of stdout ends the runs, also in a drain',
      when: (step) => step.before.is('Running') && step.received('stdout.closed'),
      holds: hasEnded,
    },
  ],
});

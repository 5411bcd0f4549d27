import { partMachine } from '../../../src/machines/embedding/part.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const ended = (outlook, end) => named(outlook, { type: 'run.ended', outlook, end, message: `why: ${end}`, help: '' });
const isUnaskedEnd = (step) =>
  step.received('run.ended', 'effect.failed') &&
  ['Signing', 'Running.Waiting', 'Running.StandingBy', 'Running.Serving'].some((state) => step.before.is(state));
const endOf = (state) => (state.is('Ended') ? state.context : undefined);
const outlookOf = ({ fact }) => fact.outlook ?? 'unclear';
const mayPass = (step) =>
  step.before.context.restarts &&
  (outlookOf(step) === 'passing' || (outlookOf(step) === 'unclear' && step.before.context.unclear < 5));

export const samples = samplesOf(partMachine, {
  inputs: {
    daemon: { name: 'delivery', restarts: true },
    manager: { name: 'manager', restarts: true },
    command: { name: 'manager', restarts: false },
  },
  events: [
    { type: 'run.serving' },
    { type: 'run.paused' },
    { type: 'run.standby' },
    ended('passing', 'broker-gone'),
    ended('unclear', 'faulted'),
    ended('lasting', 'lease-denied'),
    { type: 'stop.requested', signal: 'SIGTERM' },
  ],
  answers: { signCredentials: [{ type: 'credentials.ready' }, ended('lasting', 'refused')] },
  abstractContext: ({ name, restarts, unclear, failures }) => ({
    name,
    restarts,
    unclear,
    failures: Math.min(failures, 6),
  }),
  bounded: {
    'Running.StandingBy': 'the other manager, whose lease it waits for',
    'Running.Waiting': 'the run, which serves or ends',
    'Running.Stopping': 'the run, whose stop has time limits',
  },
  happyPath: ['Signing', 'Running.Waiting', 'Running.Serving', 'Running.Stopping', 'Ended'],
  invariants: [
    {
      clause: 'PT1',
      says: 'each start of an embedded daemon begins with signing its credentials, and a manager starts at once',
      when: (step) => !step.before.begun || step.elapsed === 'restartPause',
      holds: ({ after }) =>
        after.running(after.context.name === 'delivery' ? 'signCredentials' : 'runPart') || 'it begins otherwise',
    },
    {
      clause: 'PT1',
      says: 'an embedded daemon starts once its credentials are ready',
      when: (step) => step.received('credentials.ready'),
      holds: (step) => step.started('runPart')?.name === 'delivery' || 'it does not start',
    },
    {
      clause: 'PT2',
      says: 'an embedded part that ends for a passing cause logs it, and starts again after a pause that doubles up to 8 s',
      when: (step) => isUnaskedEnd(step) && mayPass(step),
      holds: ({ before, effects, fact }) => {
        const waitMs = Math.min(8_000, 500 * 2 ** before.context.failures);
        if (!effects.some(({ kind, ms }) => kind === 'arm' && ms === waitMs)) return 'the pause is another';
        return effects.some(({ params }) => params?.message === fact.message) || 'the cause is not logged';
      },
    },
    {
      clause: 'PT3',
      says: 'a lasting cause, or the sixth unclear one in a row, ends an embedded part with that cause',
      when: (step) => isUnaskedEnd(step) && !mayPass(step),
      holds: (step) => endOf(step.after)?.message === step.fact.message || 'it goes on',
    },
    {
      clause: 'PT3',
      says: 'only unclear causes count against an embedded part, so it outlasts an outage of any length',
      when: (step) => isUnaskedEnd(step) && mayPass(step),
      holds: (step) =>
        step.after.context.unclear - step.before.context.unclear === Number(outlookOf(step) === 'unclear') ||
        'it counts wrongly',
    },
    {
      clause: 'PT4',
      says: 'a stop is passed on to the running daemon or manager, and waits for it; between runs it ends the part at once',
      when: (step) => step.received('stop.requested') && step.before.status === 'active',
      holds: ({ before, after, effects }) => {
        if (!before.is('Running')) return endOf(after)?.end === 'stopped' || 'it goes on';
        const isTold = effects.some(({ to, event }) => to === 'runPart' && event.signal === 'SIGTERM');
        return (isTold && after.is('Running.Stopping')) || 'the run is not stopped in order';
      },
    },
    {
      clause: 'PT4',
      says: 'an embedded part that was asked to stop is never started again',
      when: (step) => step.received('run.ended', 'effect.failed') && step.before.is('Running.Stopping'),
      holds: (step) => endOf(step.after)?.message === step.fact.message || 'it goes on',
    },
    {
      clause: 'PT5',
      says: 'an embedded manager reports when it stands by',
      when: (step) => step.received('run.standby') && step.before.is('Running.Waiting'),
      holds: ({ reported }) => !!reported('part.standby') || 'it does not',
    },
    {
      clause: 'PT5',
      says: 'an embedded manager reports when it ceases to stand by',
      when: (step) =>
        step.received('run.paused', 'run.ended', 'stop.requested') && step.before.is('Running.StandingBy'),
      holds: ({ reported }) =>
        (!!reported('part.paused') && !reported('part.serving') && !reported('part.standby')) || 'it does not',
    },
    {
      clause: 'PT5',
      says: 'an embedded part reports when it serves, and forgets its failures then',
      when: (step) =>
        step.received('run.serving') && (step.before.is('Running.Waiting') || step.before.is('Running.StandingBy')),
      holds: ({ after, reported }) =>
        (after.tagged('serving') &&
          !!reported('part.serving') &&
          after.context.failures + after.context.unclear === 0) ||
        'it does not',
    },
    {
      clause: 'PT5',
      says: 'a standby that takes over reports no pause, so its host keeps the tag `serving`',
      when: (step) => step.received('run.serving') && step.before.is('Running.StandingBy'),
      holds: ({ reported }) => !reported('part.paused') || 'it does',
    },
    {
      clause: 'PT5',
      says: 'an embedded part reports when it ceases to serve',
      when: (step) => step.received('run.paused', 'run.ended', 'stop.requested') && step.before.tagged('serving'),
      holds: ({ after, reported }) => (!after.tagged('serving') && !!reported('part.paused')) || 'it does not',
    },
  ],
});

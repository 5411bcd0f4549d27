import { isDeepStrictEqual } from 'node:util';
import { phases } from '../../../src/machines/daemon/daemon.machine.ts';
import { invokedDaemonMachine } from '../../../src/machines/embedding/invoked-daemon.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const ended = (end) => named(end, { type: 'run.ended', end, message: `why: ${end}` });
const tagsOf = (state) => [...phases, 'serving'].filter((tag) => state.tagged(tag));
const hasTags = (state, tags) => isDeepStrictEqual(tagsOf(state), tags) || `it has ${tagsOf(state)}`;
const isEnd = (step) => step.before.is('Running') && step.received('run.ended', 'effect.failed');

/** For each report of the run: the states in which it can come, and the tags that follow. */
const MOVES = {
  'run.leased': { from: ['Up.Starting', 'Up.Quiesced'], tags: ['LeaseHeld'] },
  'run.opening': { from: ['Up.LeaseHeld'], tags: ['Serving'] },
  'run.serving': { from: ['Up.Opening'], tags: ['Serving', 'serving'] },
  'run.paused': { from: ['Up'], tags: [] },
};
const LAST_PHASES = { 'broker-gone': ['BrokerGone'], 'credential-lapsed': ['CredExpired'] };

export const samples = samplesOf(invokedDaemonMachine, {
  inputs: { only: undefined },
  events: [
    ...Object.keys(MOVES).map((type) => ({ type })),
    { type: 'run.ending', end: 'lease-taken', message: 'another daemon has it' },
    ...['stopped', 'refused', 'broker-gone', 'credential-lapsed'].map(ended),
    { type: 'stop.requested', signal: 'deploy' },
  ],
  answers: {},
  abstractContext: ({ end }) => ({ end }),
  bounded: {
    'Running.Up.Starting': 'the run, which gets the lease or ends',
    'Running.Up.LeaseHeld': 'the run, which serves or ends',
    'Running.Up.Opening': 'the run, which serves or ends',
    'Running.Up.Quiesced': 'the run, which gets the lease back or ends',
    'Running.Stopping': 'the run, whose stop has time limits',
  },
  happyPath: ['Running.Up.Starting', 'Running.Up.LeaseHeld', 'Running.Up.Opening', 'Running.Up.Ready'],
  invariants: [
    {
      clause: 'ID1',
      says: 'an invoked daemon begins its run at once, in the phase Starting',
      when: ({ before }) => !before.begun,
      holds: ({ after }) => (after.running('runDaemon') ? hasTags(after, ['Starting']) : 'nothing runs'),
    },
    {
      clause: 'ID1',
      says: 'an invoked daemon has the tags of its run’s phase, and none while the lease is in doubt',
      when: ({ before, fact }) => MOVES[fact.type]?.from.some((state) => before.is(`Running.${state}`)) === true,
      holds: ({ after, fact }) => (after.is('Running.Up') ? hasTags(after, MOVES[fact.type].tags) : 'it stops'),
    },
    {
      clause: 'ID1',
      says: 'an invoked daemon ends in the phase BrokerGone or CredExpired only for that cause',
      when: isEnd,
      holds: ({ after, fact }) => hasTags(after, LAST_PHASES[fact.end] ?? []),
    },
    {
      clause: 'ID2',
      says: 'an invoked daemon passes a stop on to its run',
      when: (step) => step.before.is('Running.Up') && step.received('stop.requested'),
      holds: ({ effects }) =>
        effects.some(({ to, event }) => to === 'runDaemon' && event.signal === 'deploy') || 'the run is not told',
    },
    {
      clause: 'ID2',
      says: 'an invoked daemon that stops is in no phase, and waits for the end of its run',
      when: (step) => step.before.is('Running.Stopping') && !isEnd(step),
      holds: ({ after }) => (after.is('Running.Stopping') ? hasTags(after, []) : 'it does not wait'),
    },
    {
      clause: 'ID3',
      says: 'an invoked daemon ends with its run’s cause',
      when: isEnd,
      holds: ({ after, fact: { end = 'faulted', message } }) =>
        (after.status === 'done' && isDeepStrictEqual(after.context, { end, message })) || 'it does not',
    },
    {
      clause: 'ID3',
      says: 'an invoked daemon never starts a second run',
      when: ({ before }) => before.begun,
      holds: ({ effects }) => effects.every(({ kind }) => kind !== 'start') || 'it does',
    },
    {
      clause: 'ID4',
      says: 'an invoked daemon knows why it stops, so that a restored one can end with that cause',
      when: (step) => step.before.is('Running.Up') && step.received('stop.requested', 'run.ending'),
      holds: ({ after, fact: { end = 'stopped', message = 'asked to stop' } }) =>
        (after.is('Running.Stopping') && isDeepStrictEqual(after.context, { end, message })) || 'it does not',
    },
  ],
});

import { handOffMachine } from '../../../src/machines/reader/hand-off.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const copying = ['authorizeBatches', 'storeCopies', 'storeMarks'];

export const samples = samplesOf(handOffMachine, {
  inputs: { none: undefined },
  events: [{ type: 'copies.due' }, { type: 'removals.due' }],
  answers: {
    authorizeBatches: [
      named('two have a batch', { type: 'batches.authorized', count: 2 } as const),
      named('all have left', { type: 'batches.authorized', count: 0 } as const),
    ],
    storeCopies: [
      named('one is stored', { type: 'copies.stored', count: 1 } as const),
      named('all have failed', { type: 'copies.stored', count: 0 } as const),
    ],
    storeMarks: [{ type: 'marks.stored' }],
    removeSettled: [
      named('none is left', { type: 'entries.removed', collecting: 0 } as const),
      named('one collects', { type: 'entries.removed', collecting: 1 } as const),
    ],
  },
  abstractContext: (context) => ({ ...context }),
  goals: ['Failed'],
  bounded: {
    'Running.Copies.Idle': 'the writer, which stores entries',
    'Running.Entries.Idle': 'the reader, which hears confirmations',
    Failed: 'the daemon, which ends the serving period',
  },
  happyPath: ['Running.Copies.Idle', 'Running.Copies.Authorizing', 'Running.Copies.Storing', 'Running.Copies.Marking'],
  invariants: [
    {
      clause: 'H1',
      says: 'copies are stored only right after their entries passed the permission check, and marks right after the copies',
      when: ({ before }) => before.begun,
      holds: ({ received, fact, started }) =>
        ((started('storeCopies') !== undefined) === (received('batches.authorized') && fact.count > 0) &&
          (started('storeMarks') !== undefined) === (received('copies.stored') && fact.count > 0)) ||
        'the order is another',
    },
    {
      clause: 'H1',
      says: 'one step runs at a time, and the next begins as soon as members have become due',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ before, after, received, started }) => {
        const running = copying.filter((effect) => after.running(effect)).length;
        const isDue = before.context.areCopiesDue || received('copies.due');
        const isBegun = started('authorizeBatches') !== undefined;
        if (running > 1 || (running === 0 && isDue)) return `${running} run`;
        return (
          (after.context.areCopiesDue === (isDue && !isBegun) && (isDue || !isBegun)) || 'the news is lost, or stays'
        );
      },
    },
    {
      clause: 'H2',
      says: 'entries are removed as soon as that is due, without waiting for a step',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ before, after, received, started, elapsed }) => {
        const isDue = before.context.areRemovalsDue || received('removals.due') || elapsed === 'collectFor';
        const isBegun = started('removeSettled') !== undefined;
        if (isDue ? !after.running('removeSettled') : isBegun) return 'it waits, or removes for nothing';
        return after.context.areRemovalsDue === (isDue && !isBegun) || 'the news is lost, or stays';
      },
    },
    {
      clause: 'H2',
      says: 'entries that are being collected are looked at again after a pause',
      when: ({ before, received }) => received('entries.removed') && !before.context.areRemovalsDue,
      holds: ({ fact, armed }) => armed('collectFor') === fact.collecting > 0 || 'they are forgotten, or polled',
    },
    {
      clause: 'H3',
      says: 'no news interrupts a permission check, a write or a removal',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ stopped, from }) =>
        [...copying, 'removeSettled', 'hearDue'].every((effect) => effect === from || !stopped(effect)) || 'it does',
    },
    {
      clause: 'H4',
      says: 'only an unexpected failure stops the hand-off; it then reports the failure and stays stopped',
      when: ({ before }) => before.begun,
      holds: ({ before, after, received, reported }) => {
        const fails = before.is('Running') && received('effect.failed');
        return (
          (after.is('Failed') === (fails || before.is('Failed')) &&
            (reported('stores.lost') !== undefined) === fails) ||
          'the daemon believes otherwise'
        );
      },
    },
    {
      clause: 'H4',
      says: 'the hand-off listens for members that are due for as long as it has not failed',
      when: ({ after }) => !after.is('Failed'),
      holds: ({ after }) => after.running('hearDue') || 'nobody listens',
    },
  ],
});

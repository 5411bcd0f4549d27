import { sharedLaneMachine } from '../../../src/machines/reader/shared-lane.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

/** An effect has met all nudges or none, so that a counter is as good as a yes or no. */
const all = 99;
const copies = ['authorizeAll', 'handOffAll', 'markAll'];
const answered = ['batches.authorized', 'copies.stored', 'marks.stored', 'entries.removed'];

export const samples = samplesOf(sharedLaneMachine, {
  inputs: { none: undefined },
  events: [{ type: 'entries.arrived' }, { type: 'copies.confirmed' }],
  answers: {
    authorizeAll: [
      named('all have a batch', { type: 'batches.authorized', count: 2, met: all, behind: [] } as const),
      named('more are due', { type: 'batches.authorized', count: 1, met: 0, behind: ['a'] } as const),
      named('all are behind', { type: 'batches.authorized', count: 0, met: all, behind: ['a', 'b'] } as const),
    ],
    handOffAll: [
      named('all are stored', { type: 'copies.stored', behind: [] } as const),
      named('one is refused', { type: 'copies.stored', behind: ['a'] } as const),
    ],
    markAll: [
      named('all are marked', { type: 'marks.stored', behind: [] } as const),
      named('one has more', { type: 'marks.stored', behind: ['a'] } as const),
    ],
    removeAll: [
      named('all are removed', { type: 'entries.removed', met: all, behind: [] } as const),
      named('one removal failed', { type: 'entries.removed', met: 0, behind: ['a'] } as const),
    ],
  },
  clamp: ({ waiting, settled }) => ({ waiting: waiting > 0, settled: settled > 0 }),
  goals: ['Failed'],
  bounded: {
    'Running.Copies.Idle': 'the writer, which stores entries',
    'Running.Entries.Idle': 'the reader, which hears confirmations',
    Failed: 'the daemon, which ends the serving period',
  },
  happy: ['Running.Copies.Idle', 'Running.Copies.Authorizing', 'Running.Copies.HandingOff', 'Running.Copies.Marking'],
  promises: [
    {
      clause: 'U1',
      says: 'the shared lane copies entries to members only right after those entries passed the permission check',
      when: ({ before }) => before.begun,
      holds: ({ heard, fact, started }) =>
        ((started('handOffAll') !== undefined) === (heard('batches.authorized') && fact.count > 0) &&
          (started('markAll') !== undefined) === heard('copies.stored')) ||
        'the order is another',
    },
    {
      clause: 'U1',
      says: 'the shared lane runs one copying step at a time, and is never idle while entries wait to be copied',
      when: ({ after }) => after.is('Running'),
      holds: ({ after }) => {
        const running = copies.filter((effect) => after.running(effect)).length;
        return running === 1 || (running === 0 && after.context.waiting === 0) || `${running} run`;
      },
    },
    {
      clause: 'U1',
      says: 'the shared lane does not lose a notification of new entries or confirmations that arrives while it is busy',
      when: ({ before }) => before.is('Running'),
      holds: ({ before, after, heard, fact }) => {
        const next = (count: number, nudge: string, answer: string) =>
          heard(nudge) ? count + 1 : Math.max(0, count - (heard(answer) ? fact.met : 0));
        const { waiting, settled } = before.context;
        return (
          (after.context.waiting === next(waiting, 'entries.arrived', 'batches.authorized') &&
            after.context.settled === next(settled, 'copies.confirmed', 'entries.removed')) ||
          'it is miscounted'
        );
      },
    },
    {
      clause: 'U1',
      says: 'the shared lane starts copying or deleting entries only after it was notified of new entries or confirmations',
      when: ({ started }) => started('authorizeAll') !== undefined || started('removeAll') !== undefined,
      holds: ({ started, after: { context } }) => {
        const [chosen, removal] = [started('authorizeAll'), started('removeAll')];
        return (
          ((chosen === undefined || (context.waiting > 0 && chosen.waiting === context.waiting)) &&
            (removal === undefined || (context.settled > 0 && removal.settled === context.settled))) ||
          'it is told otherwise'
        );
      },
    },
    {
      clause: 'U2',
      says: 'the shared lane removes confirmed entries whenever there are any, without waiting for its copying to finish',
      when: ({ after }) => after.is('Running'),
      holds: ({ after }) => after.running('removeAll') === after.context.settled > 0 || 'it does not',
    },
    {
      clause: 'U2',
      says: 'new events do not interrupt a permission check, copy or deletion that the shared lane is running',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ stopped, from }) =>
        [...copies, 'removeAll', 'hearDue'].every((effect) => effect === from || !stopped(effect)) || 'it is',
    },
    {
      clause: 'U3',
      says: 'the shared lane requests a separate lane for each member that has fallen behind, and for no other member',
      when: ({ before }) => before.begun,
      holds: ({ heard, fact, reported }) => {
        const behind = heard(...answered) && fact.behind.length > 0 ? fact.behind : undefined;
        return String(reported('members.owed')?.members) === String(behind) || 'others are';
      },
    },
    {
      clause: 'U4',
      says: 'only an unexpected failure stops the shared lane; it then reports the failure and stays stopped',
      when: ({ before }) => before.begun,
      holds: ({ before, after, heard, reported }) => {
        const fails = before.is('Running') && heard('effect.failed');
        return (
          (after.is('Failed') === (fails || before.is('Failed')) &&
            (reported('stores.lost') !== undefined) === fails) ||
          'the daemon believes otherwise'
        );
      },
    },
    {
      clause: 'U4',
      says: 'the shared lane listens for new entries and confirmations for as long as it has not failed',
      when: ({ after }) => !after.is('Failed'),
      holds: ({ after }) => after.running('hearDue') || 'nobody listens',
    },
  ],
});

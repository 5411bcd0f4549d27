import { intakeMachine } from '../../../src/machines/work/intake.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const confirmed = (isWhole) => ({ type: 'page.confirmed', count: 1, isWhole });
const hasEnded = ({ status }) => status === 'done';
const isGivenUp = ({ before, received }) =>
  received('daemon.away') && (before.context.isOverdue || before.context.isStopping);
const isMiss = (step) => step.received('page.none') || isGivenUp(step);

export const samples = samplesOf(intakeMachine, {
  inputs: { 'without a limit': { limit: null }, 'with a limit': { limit: 2 } },
  events: ['post.taken', 'post.due', 'post.unwanted', 'backlog.found', 'stop.requested'].map((type) => ({ type })),
  answers: {
    peekPage: [{ type: 'page.found' }, { type: 'page.none' }],
    confirmPage: [
      named('a whole page', confirmed(true)),
      named('a page that ends early', confirmed(false)),
      { type: 'page.none' },
      { type: 'daemon.away' },
    ],
  },
  abstractContext: ({ remaining, gap, untilPage, isOverdue, isStopping }) => ({
    remaining,
    gap: Math.min(gap, 4),
    untilPage: Math.min(untilPage, 4),
    isOverdue,
    isStopping,
  }),
  bounded: { Pulling: 'the pool, which stops it' },
  equivalent: {
    'Pulling: begins in PageDue instead of Plain': 'each of the two goes to the other at once if that applies',
  },
  happyPath: ['Pulling.Plain', 'Pulling.PageDue', 'Peeking', 'page.found → Confirming.Asking', 'Pulling.PageDue'],
  invariants: [
    {
      clause: 'N1',
      says: 'it begins by pulling, and two unwanted posts in a row make a page due',
      when: ({ before }) => !before.begun,
      holds: ({ after }) =>
        (after.is('Pulling.Plain') && after.context.untilPage === 2 && after.context.streak === 0) ||
        'it peeks in vain',
    },
    {
      clause: 'N1',
      says: 'an unwanted post brings the next page nearer, and a post that is run begins the count anew',
      when: (step) => step.received('post.unwanted', 'post.due') && step.before.status === 'active',
      holds: ({ before: { context: was }, after: { context }, received }) => {
        const [streak, untilPage] = received('post.due')
          ? [0, was.gap]
          : [was.streak + 1, Math.max(0, was.untilPage - 1)];
        return (context.streak === streak && context.untilPage === untilPage) || 'it is miscounted';
      },
    },
    {
      clause: 'N1',
      says: 'a page is peeked at only if one is due and the broker has more posts, and is confirmed if it has unwanted ones',
      when: ({ before }) => before.begun,
      holds: (step) =>
        ((step.started('peekPage') !== undefined) ===
          (step.before.is('Pulling.PageDue') && step.received('backlog.found')) &&
          (step.started('confirmPage') !== undefined) ===
            (step.received('page.found') || step.elapsed === 'askAgain')) ||
        'it is too early, or never',
    },
    {
      clause: 'N1',
      says: 'the next page follows a whole one at once, and pulls follow one that has ended before a post',
      when: (step) => step.received('page.confirmed'),
      holds: ({ before, after, fact }) =>
        (after.context.untilPage === (fact.isWhole ? Math.min(before.context.untilPage, 2) : 2) &&
          after.context.gap === 2 &&
          after.context.streak === before.context.streak + fact.count) ||
        'a post that needs a run is not reached',
    },
    {
      clause: 'N2',
      says: 'each post that is taken or removed counts towards the limit, and nothing else does',
      when: ({ before }) => before.begun && before.context.remaining !== null,
      holds: ({ before, after, received, fact }) => {
        const count = received('page.confirmed') ? fact.count : Number(before.is('Pulling') && received('post.taken'));
        return after.context.remaining === before.context.remaining - count || 'it is miscounted';
      },
    },
    {
      clause: 'N2',
      says: 'a page grows with the streak of unwanted posts, and never exceeds the limit',
      when: (step) => step.started('peekPage') !== undefined,
      holds: ({ after: { context }, started }) =>
        started('peekPage').size === Math.min(context.streak ** 2, context.remaining ?? 200) || 'it has another size',
    },
    {
      clause: 'N2',
      says: 'it ends at its limit, and reports that',
      when: ({ before }) => before.status === 'active',
      holds: ({ after, effects }) => {
        const isSpent = after.context.remaining === 0;
        const isReported = effects.some(({ action }) => action === 'reportLimit');
        return (isReported === isSpent && (!isSpent || hasEnded(after))) || 'the worker never ends, or too early';
      },
    },
    {
      clause: 'N3',
      says: 'after a page in vain, twice as many posts are pulled one by one before the next',
      when: (step) => isMiss(step) && !step.before.context.isStopping,
      holds: ({ before, after }) => {
        const gap = Math.min(2 * before.context.gap, 200);
        return (
          (after.is('Pulling.Plain') && after.context.gap === gap && after.context.untilPage === gap) || 'it spins'
        );
      },
    },
    {
      clause: 'N3',
      says: 'a confirmation that the daemon has not answered is sent again, until the time for that page is over',
      when: (step) => step.received('daemon.away', 'page.found') || step.elapsed === 'patience',
      holds: (step) => {
        if (step.elapsed === 'patience') return step.after.context.isOverdue || 'it is repeated for ever';
        if (step.received('page.found'))
          return (step.armed('patience') && !step.after.context.isOverdue) || 'it has no time';
        return step.armed('askAgain') !== isGivenUp(step) || 'its outcomes are lost, or it never ends';
      },
    },
    {
      clause: 'N4',
      says: 'a stop ends it at once, unless a confirmation is on its way: then it ends with the answer',
      when: ({ before }) => before.status === 'active' && before.begun,
      holds: (step) => {
        const { before, after, received } = step;
        const isStopped = received('stop.requested') || before.context.isStopping;
        const isWaiting = before.running('confirmPage') && step.from !== 'confirmPage';
        if (isStopped && isWaiting)
          return (after.running('confirmPage') && after.context.isStopping) || 'outcomes are lost';
        const isDue = isStopped || received('effect.failed') || after.context.remaining === 0;
        return hasEnded(after) === isDue || 'it is too early, or never';
      },
    },
    {
      clause: 'N5',
      says: 'posts are prefetched only while no page is due or under way',
      when: ({ after }) => after.status === 'active',
      holds: ({ after }) => {
        const isDue = after.is('Pulling') && after.context.untilPage === 0;
        const expected = { paging: !after.is('Pulling'), pageDue: isDue, prefetching: after.is('Pulling') && !isDue };
        return Object.entries(expected).every(([tag, has]) => after.tagged(tag) === has) || 'a tag is wrong';
      },
    },
  ],
});

import { laneMachine } from '../../../src/machines/reader/lane.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { acted } from './acted.ts';

const input = { member: 'local.alice.uid', retries: 2, backOffMs: 250, backOffLimitMs: 30_000 };
const effects = ['recover', 'review', 'loadPage', 'giveUp', 'removeEverything'];
const pauses = ['Preparing.WaitingForRow', 'BackingOff', 'Retired.Pausing'];
const silent = { type: 'broker.silent' } as const;
const retired = { type: 'lifecycle.retired' } as const;

/** The state is recovered, and the review that this found to be due is made. */
const isReviewed = ({ received, fact }) =>
  received('copies.reviewed') || (received('state.recovered', 'row.missing') && !fact.isReviewDue);

export const samples = samplesOf(laneMachine, {
  inputs: { 'two retries': input },
  events: [],
  answers: {
    recover: [
      { type: 'state.recovered', isReviewDue: false },
      { type: 'state.recovered', isReviewDue: true },
      { type: 'row.missing', isReviewDue: false, isGivenUp: false },
      { type: 'row.missing', isReviewDue: true, isGivenUp: false },
      { type: 'row.missing', isReviewDue: false, isGivenUp: true },
      { type: 'steps.failed', failures: 2 },
      retired,
      silent,
    ],
    review: [{ type: 'copies.reviewed' }, retired, silent],
    loadPage: [{ type: 'page.loaded' }, silent],
    giveUp: [{ type: 'mark.stored' }, silent],
    removeEverything: [{ type: 'everything.removed' }, { type: 'removal.refused' }, silent],
  },
  abstractContext: ({ attempts, failures, retries }) => ({ attempts, failures: Math.min(failures, retries) }),
  happyPath: ['Preparing.Recovering', 'Preparing.Reviewing', 'Preparing.Loading', 'Done'],
  invariants: [
    {
      clause: 'R1',
      says: 'a lane recovers its member’s state when it starts and after every pause, and runs one effect at a time',
      when: ({ after }) => after.begun,
      holds: ({ before, after, elapsed, started }) => {
        const begins = !before.begun || (elapsed !== undefined && !before.is('Retired'));
        if (effects.filter((id) => after.running(id)).length > 1) return 'two run';
        return begins === (started('recover')?.member === input.member) || 'it goes by memory, or reads for nothing';
      },
    },
    {
      clause: 'R1',
      says: 'after a failure a lane pauses, longer with each one, including those of its member’s steps',
      when: ({ before, received }) =>
        before.is('Preparing') && received('broker.silent', 'effect.failed', 'steps.failed'),
      holds: ({ before, after, fact, armed }) =>
        (armed('backOff') && after.context.failures === (fact.failures ?? before.context.failures + 1)) ||
        'it goes on, or miscounts',
    },
    {
      clause: 'R3',
      says: 'a lane reviews its member’s copies exactly when that is due, even without an ACL row',
      when: ({ before }) => before.begun,
      holds: ({ received, fact, started }) =>
        (started('review') !== undefined) === (received('state.recovered', 'row.missing') && fact.isReviewDue) ||
        'it is skipped, or made for nothing',
    },
    {
      clause: 'R3',
      says: 'a lane loads new entries only after the review, and only for a member with an ACL row',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const hasRow = step.received('copies.reviewed')
          ? step.before.context.attempts === 0
          : step.received('state.recovered');
        return (step.started('loadPage') !== undefined) === (isReviewed(step) && hasRow) || 'it is too early, or not';
      },
    },
    {
      clause: 'R5',
      says: 'a lane that pauses tells the reader, so that another may work',
      when: ({ before, after }) => pauses.some((state) => after.is(state) && !before.is(state)),
      holds: ({ reported }) => reported('lane.paused')?.member === input.member || 'it keeps its place',
    },
    {
      clause: 'R5',
      says: 'a lane ends, and says so, only when it has loaded, given up, or is done with a retired member',
      when: ({ before }) => before.begun && before.status === 'active',
      holds: (step) => {
        const isOver =
          step.received('page.loaded', 'mark.stored', 'everything.removed') ||
          acted(step, 'giveUpRemoval') !== undefined;
        const isTold = step.reported('lane.ended')?.member === input.member;
        return (isOver === (step.after.status === 'done') && isOver === isTold) || 'the member is handed back wrongly';
      },
    },
    {
      clause: 'R6',
      says: 'a lane removes everything only of a member that it has found retired, with all retries left',
      when: (step) => step.received('lifecycle.retired') || step.started('removeEverything') !== undefined,
      holds: ({ before, after, received, started }) =>
        (started('removeEverything') !== undefined &&
          (received('lifecycle.retired') ? after.context.failures === 0 : before.is('Retired.Pausing'))) ||
        'it does otherwise',
    },
    {
      clause: 'R6',
      says: 'a refused removal is retried as often as allowed and then given up; an unanswered one does not count',
      when: ({ from, received }) => from === 'removeEverything' && !received('everything.removed'),
      holds: (step) => {
        const { failures, retries } = step.before.context;
        const counted = failures + (step.received('removal.refused') ? 1 : 0);
        if (counted > retries) return acted(step, 'giveUpRemoval')?.member === input.member || 'it goes on';
        return (step.armed('retrySpacing') && step.after.context.failures === counted) || 'it is miscounted';
      },
    },
    {
      clause: 'R7',
      says: 'a lane counts each spaced attempt that finds no ACL row, and forgets them when it finds one',
      when: ({ before }) => before.begun,
      holds: ({ before, after, received, fact, elapsed }) => {
        const { attempts, retries } = before.context;
        let expected = attempts + (elapsed !== undefined && before.is('Preparing') ? 1 : 0);
        if (received('state.recovered')) expected = 0;
        if (received('row.missing')) expected = fact.isGivenUp ? retries + 1 : Math.max(1, attempts);
        return after.context.attempts === expected || `${after.context.attempts}, not ${expected}`;
      },
    },
    {
      clause: 'R7',
      says: 'without an ACL row a lane tries again after a pause, and gives up only when its retries are used up',
      when: (step) => step.started('giveUp') !== undefined || (isReviewed(step) && step.after.context.attempts > 0),
      holds: ({ after: { context }, started, armed }) =>
        (context.attempts > context.retries
          ? started('giveUp')?.attempts === context.attempts
          : armed('retrySpacing') && started('giveUp') === undefined) || 'it is too early, or too late',
    },
  ],
});

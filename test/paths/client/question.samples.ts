import { isDeepStrictEqual } from 'node:util';
import { questionMachine } from '../../../src/machines/client/question.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const OUTCOMES = {
  Answered: { state: 'answered' },
  Parked: { state: 'parked', exitCode: 3 },
  NoReply: { state: 'done' },
  Cancelled: { state: 'gone', why: 'cancelled' },
  Gone: { state: 'gone', why: 'quota' },
};
const found = Object.entries(OUTCOMES).map(([name, outcome]) => named(name, { type: 'outcome.found', outcome }));
const looks = [...found, { type: 'outcome.missing' }];
const finalOf = (outcome) => Object.keys(OUTCOMES).find((name) => isDeepStrictEqual(OUTCOMES[name], outcome));
const OVERTAKEN = 'Open.Posting.Overtaken';

export const samples = samplesOf(questionMachine, {
  inputs: { random: { named: false, waitMs: 60_000 }, named: { named: true, waitMs: 60_000 } },
  events: [
    { type: 'live.bound' },
    { type: 'call.failed' },
    { type: 'call.aborted' },
    { type: 'wait.ended' },
    { type: 'rest.ended' },
    ...found,
  ],
  answers: {
    recallQuestion: [{ type: 'question.known' }, { type: 'question.missing' }],
    postQuestion: [{ type: 'question.stored' }, { type: 'question.known' }],
    findReply: looks,
    lastLook: looks,
  },
  abstractContext: ({ named, outcome }) => ({ named, outcome: finalOf(outcome) }),
  bounded: { 'Open.Subscribing': 'the subscription is confirmed or lost with the next ping' },
  happyPath: ['Open.Subscribing', 'Open.Posting.Sending', 'Open.Waiting.Resting', 'Answered'],
  invariants: [
    {
      clause: 'K1',
      says: 'it subscribes to replies first, and stays subscribed until it ends',
      when: ({ after }) => after.status === 'active',
      holds: ({ before, after }) =>
        (after.running('hearReplies') && (before.begun || after.is('Open.Subscribing'))) || 'a reply can be missed',
    },
    {
      clause: 'K2',
      says: 'the question is posted only after subscribing to replies, and not again if the history already has its id',
      when: ({ before }) => before.begun,
      holds: ({ before, received, started }) => {
        const isBound = before.is('Open.Subscribing') && received('live.bound');
        const { named } = before.context;
        return (
          ((started('recallQuestion') !== undefined) === (isBound && named) &&
            (started('postQuestion') !== undefined) === ((isBound && !named) || received('question.missing'))) ||
          'it asks twice, too early or never'
        );
      },
    },
    {
      clause: 'K3',
      says: 'once the question is stored the deadline starts, and only one that is not new looks for its reply at once',
      when: (step) => !step.before.is(OVERTAKEN) && step.received('question.stored', 'question.known'),
      holds: (step) =>
        (step.started('timeWait')?.waitMs === 60_000 &&
          (step.started('findReply') !== undefined) === step.received('question.known') &&
          (step.started('timeRest') !== undefined) === step.received('question.stored')) ||
        'it does not wait, or reads the history for nothing',
    },
    {
      clause: 'K3',
      says: 'a search of the history that finds no reply is repeated after a pause, within the same deadline',
      when: (step) =>
        (step.from === 'findReply' && step.received('outcome.missing')) ||
        (step.before.running('timeRest') && step.received('rest.ended')),
      holds: (step) =>
        (step.started('timeWait') === undefined &&
          (step.received('outcome.missing')
            ? step.started('timeRest') !== undefined
            : step.started('findReply') !== undefined)) ||
        'a missed reply is never found',
    },
    {
      clause: 'K4',
      says: 'at the deadline the history is searched once more, and only then does the question time out',
      when: ({ before }) => before.is('Open'),
      holds: (step) =>
        ((step.started('lastLook') !== undefined) ===
          (step.before.running('timeWait') && step.received('wait.ended')) &&
          step.after.is('TimedOut') === (step.from === 'lastLook' && step.received('outcome.missing'))) ||
        'it gives up too early, or never',
    },
    {
      clause: 'K5',
      says: 'an outcome that is found after the question was stored ends it in the final state of that outcome',
      when: ({ before, received }) =>
        received('outcome.found') && (before.is('Open.Waiting') || before.is('Open.Overdue')),
      holds: ({ after, fact }) => after.is(finalOf(fact.outcome)) || 'the outcome is dropped, or taken for another',
    },
    {
      clause: 'K5',
      says: 'without an outcome, an abort ends the question as aborted and a failure as failed, and nothing else does',
      when: ({ before }) => before.is('Open') && !before.is(OVERTAKEN),
      holds: ({ after, received }) =>
        (after.is('Failed') === received('call.failed', 'effect.failed') &&
          after.is('Aborted') === received('call.aborted')) ||
        'it waits in vain',
    },
    {
      clause: 'K6',
      says: 'before the question is stored, an outcome is kept only while a question with a new id is being posted',
      when: ({ before, received }) =>
        received('outcome.found') && ['Open.Subscribing', 'Open.Recalling', 'Open.Posting'].some(before.is),
      holds: ({ before, after, fact }) => {
        const counts = before.is('Open.Posting') && !before.context.named;
        return (
          (after.is(OVERTAKEN) === counts && isDeepStrictEqual(after.context.outcome, counts ? fact.outcome : null)) ||
          'a quick reply is dropped, or an old one is taken'
        );
      },
    },
    {
      clause: 'K6',
      says: 'a kept outcome decides the question when the posting ends, even by an abort or a failure',
      when: ({ before, received }) =>
        before.is(OVERTAKEN) &&
        received('question.stored', 'question.known', 'call.aborted', 'call.failed', 'effect.failed'),
      holds: ({ before, after }) => after.is(finalOf(before.context.outcome)) || 'a confirmed reply is lost',
    },
  ],
});

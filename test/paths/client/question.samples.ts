import { questionMachine } from '../../../src/machines/client/question.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const looks = [{ type: 'reply.found' }, { type: 'reply.missing' }];

export const samples = samplesOf(questionMachine, {
  inputs: { random: { named: false, waitMs: 60_000 }, named: { named: true, waitMs: 60_000 } },
  events: [{ type: 'live.bound' }, { type: 'live.lost' }, { type: 'reply.found' }],
  answers: {
    recallQuestion: [{ type: 'question.known' }, { type: 'question.missing' }],
    postQuestion: [{ type: 'question.stored' }, { type: 'question.known' }],
    findReply: looks,
    lastLook: looks,
  },
  clamp: ({ named }) => ({ named }),
  bounded: { 'Open.Subscribing': 'the subscription is confirmed or lost with the next ping' },
  happy: ['Open.Subscribing', 'Open.Posting', 'Open.Waiting.Resting', 'Answered'],
  promises: [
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
      holds: ({ before, heard, started }) => {
        const isBound = before.is('Open.Subscribing') && heard('live.bound');
        const { named } = before.context;
        return (
          ((started('recallQuestion') !== undefined) === (isBound && named) &&
            (started('postQuestion') !== undefined) === ((isBound && !named) || heard('question.missing'))) ||
          'it asks twice, too early or never'
        );
      },
    },
    {
      clause: 'K3',
      says: 'once the question is stored the deadline starts, and only one that is not new looks for its reply at once',
      when: (step) => step.heard('question.stored', 'question.known'),
      holds: (step) =>
        (step.armed('deadline') &&
          (step.started('findReply') !== undefined) === step.heard('question.known') &&
          step.armed('lookAgain') === step.heard('question.stored')) ||
        'it does not wait, or reads the history for nothing',
    },
    {
      clause: 'K3',
      says: 'a search of the history that finds no reply is repeated after a pause, within the same deadline',
      when: (step) => (step.from === 'findReply' && step.heard('reply.missing')) || step.elapsed === 'lookAgain',
      holds: (step) =>
        (!step.armed('deadline') &&
          (step.elapsed === undefined ? step.armed('lookAgain') : step.started('findReply') !== undefined)) ||
        'a missed reply is never found',
    },
    {
      clause: 'K4',
      says: 'at the deadline the history is searched once more, and only then does the question time out',
      when: ({ before }) => before.is('Open'),
      holds: (step) =>
        ((step.started('lastLook') !== undefined) === (step.elapsed === 'deadline') &&
          step.after.is('TimedOut') === (step.from === 'lastLook' && step.heard('reply.missing'))) ||
        'it gives up too early, or never',
    },
    {
      clause: 'K5',
      says: 'a question counts as answered only by a reply that is found after the question was stored',
      when: ({ before }) => before.is('Open'),
      holds: ({ before, after, heard }) =>
        after.is('Answered') === (heard('reply.found') && (before.is('Open.Waiting') || before.is('Open.Overdue'))) ||
        'the reply is dropped or made up',
    },
    {
      clause: 'K5',
      says: 'a lost subscription to replies or a failed broker operation fails the question, and nothing else does',
      when: ({ before }) => before.is('Open'),
      holds: ({ after, heard }) => after.is('Failed') === heard('live.lost', 'effect.failed') || 'it waits in vain',
    },
  ],
});

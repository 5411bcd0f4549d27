import { inboxCallMachine } from '../../../src/machines/mcp/inbox-call.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/seen.ts';

const settled = [{ type: 'posts.settled' }];
const did = ({ effects }: Step<unknown>, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);
const isSettling = ({ from }: Step<unknown>) => ['keepPosts', 'doubtPosts', 'returnPosts'].includes(from ?? '');

export const samples = samplesOf(inboxCallMachine, {
  inputs: { shown: { explicit: false }, explicit: { explicit: true } },
  events: [{ type: 'call.aborted' }, { type: 'call.cancelled' }, { type: 'answer.written' }, { type: 'answer.lost' }],
  answers: {
    awaitTurn: [{ type: 'turn.came' }],
    takePosts: [{ type: 'posts.taken' }, { type: 'posts.none' }],
    keepPosts: settled,
    doubtPosts: settled,
    returnPosts: settled,
  },
  clamp: ({ explicit }) => ({ explicit }),
  bounded: {
    Writing: 'the write ends, or the end of the server aborts the call',
    Answered: 'it holds nothing, and the transport forgets it after 100 later answers',
  },
  happy: ['Queued', 'turn.came → Taking.Wanted', 'Writing', 'Crossing', 'Keeping.Accepted', 'posts.settled → Answered'],
  promises: [
    {
      clause: 'X1',
      says: 'it waits for its turn, and then takes posts for its caller',
      when: () => true,
      holds: ({ before, after, from, started }) =>
        ((before.begun || after.running('awaitTurn')) &&
          (started('takePosts') !== undefined) === (from === 'awaitTurn') &&
          (from !== 'awaitTurn' || after.is('Taking.Wanted'))) ||
        'it overtakes, or never begins',
    },
    {
      clause: 'X1',
      says: 'its turn is over exactly when its posts are settled, or it is aborted before its turn',
      when: ({ before }) => before.begun && !before.tagged('settled'),
      holds: (step) =>
        step.after.tagged('settled') ===
          (isSettling(step) || (step.before.is('Queued') && step.heard('call.aborted'))) ||
        'the next call begins too early, or never',
    },
    {
      clause: 'X2',
      says: 'an aborted call still waits for what it is taking',
      when: (step) => step.before.is('Taking') && step.heard('call.aborted'),
      holds: ({ after }) => after.is('Taking.Unwanted') || 'posts are left held',
    },
    {
      clause: 'X2',
      says: 'it answers with whatever it has taken, unless those are posts that nobody wants',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isShown = step.heard('posts.taken') && step.before.is('Taking.Wanted');
        const isDue = isShown || (step.from === 'takePosts' && !step.heard('posts.taken'));
        return (did(step, 'answer') === isDue && (!isShown || step.after.is('Writing'))) || 'the answer is wrong';
      },
    },
    {
      clause: 'X2',
      says: 'posts stay unseen exactly if no answer with them is written',
      when: ({ before }) => before.begun,
      holds: ({ before, from, heard, started }) => {
        const isUnsent = from === 'takePosts' && !(heard('posts.taken') && before.is('Taking.Wanted'));
        const isUnwritten = before.is('Writing') && heard('answer.lost', 'call.aborted', 'call.cancelled');
        return (started('returnPosts')?.outcome === 'unseen') === (isUnsent || isUnwritten) || 'they are lost or held';
      },
    },
    {
      clause: 'X3',
      says: 'written posts count as seen at once if the model confirms them, and otherwise after the crossing time',
      when: ({ before }) => before.begun,
      holds: ({ before, after, heard, elapsed, armed, started }) => {
        const isWritten = before.is('Writing') && heard('answer.written');
        const isSeen = (isWritten && before.context.explicit) || elapsed === 'crossing';
        return (
          ((started('keepPosts')?.outcome === 'seen') === isSeen &&
            (!isSeen || after.is('Keeping.Accepted')) &&
            armed('crossing') === (isWritten && !before.context.explicit)) ||
          'they are confirmed too early, or never'
        );
      },
    },
    {
      clause: 'X3',
      says: 'only a cancellation within the crossing time puts the posts in doubt',
      when: ({ before }) => before.begun,
      holds: ({ before, heard, started }) =>
        (started('doubtPosts')?.outcome === 'crossed') === (before.is('Crossing') && heard('call.cancelled')) ||
        'the cancellation is missed or made up',
    },
    {
      clause: 'X4',
      says: 'a call that has had its posts repeated is over',
      when: (step) => did(step, 'repeat'),
      holds: ({ after }) => after.status === 'done' || 'it can repeat them again',
    },
    {
      clause: 'X4',
      says: 'a cancellation is not missed while the posts are kept, or afterwards',
      when: (step) => step.before.is('Keeping.Accepted') && (step.heard('call.cancelled') || isSettling(step)),
      holds: (step) => step.after.is(isSettling(step) ? 'Answered' : 'Keeping.Cancelled') || 'it is missed',
    },
    {
      clause: 'X4',
      says: 'seen posts are repeated exactly after a cancellation, and the call ends with that or with unseen posts',
      when: ({ before }) => before.begun && before.status === 'active',
      holds: (step) => {
        const { before, after } = step;
        const isDue = before.is('Answered')
          ? step.heard('call.cancelled')
          : before.is('Keeping.Cancelled') && isSettling(step);
        const mayRepeat = !isDue && (before.is('Answered') || before.is('Keeping.Accepted'));
        return (
          (did(step, 'repeat') === isDue && (!after.is('Answered') || mayRepeat)) || 'they are lost, or come for ever'
        );
      },
    },
  ],
});

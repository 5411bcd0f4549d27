import { inboxCallMachine } from '../../../src/machines/mcp/inbox-call.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

const settled = [{ type: 'posts.settled' }];
const ranAction = ({ effects }: Step<unknown>, action: string) =>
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
  abstractContext: ({ explicit }) => ({ explicit }),
  bounded: {
    Writing: 'the write ends, or the end of the server aborts the call',
    Answered: 'it holds nothing, and the transport forgets it after 100 later answers',
  },
  happyPath: [
    'Queued',
    'turn.came → Taking.Wanted',
    'Writing',
    'Crossing',
    'Keeping.Accepted',
    'posts.settled → Answered',
  ],
  invariants: [
    {
      clause: 'X1',
      says: 'a call of the MCP inbox tool fetches posts only after the earlier calls have finished',
      when: () => true,
      holds: ({ before, after, from, started }) =>
        ((before.begun || after.running('awaitTurn')) &&
          (started('takePosts') !== undefined) === (from === 'awaitTurn') &&
          (from !== 'awaitTurn' || after.is('Taking.Wanted'))) ||
        'it overtakes, or never begins',
    },
    {
      clause: 'X1',
      says: 'the next MCP inbox call may start once the previous one has finished with its posts or was aborted before it began',
      when: ({ before }) => before.begun && !before.tagged('settled'),
      holds: (step) =>
        step.after.tagged('settled') ===
          (isSettling(step) || (step.before.is('Queued') && step.received('call.aborted'))) ||
        'the next call begins too early, or never',
    },
    {
      clause: 'X2',
      says: 'an MCP inbox call that is aborted during its fetch waits for the fetched posts, so that they can be given back',
      when: (step) => step.before.is('Taking') && step.received('call.aborted'),
      holds: ({ after }) => after.is('Taking.Unwanted') || 'posts are left held',
    },
    {
      clause: 'X2',
      says: 'an MCP inbox call returns the fetched posts to the client only if the call was not aborted',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isShown = step.received('posts.taken') && step.before.is('Taking.Wanted');
        const isDue = isShown || (step.from === 'takePosts' && !step.received('posts.taken'));
        return (ranAction(step, 'answer') === isDue && (!isShown || step.after.is('Writing'))) || 'the answer is wrong';
      },
    },
    {
      clause: 'X2',
      says: 'posts that an MCP inbox call fetched are given back as unread if their answer was not written to the client',
      when: ({ before }) => before.begun,
      holds: ({ before, from, received, started }) => {
        const isUnsent = from === 'takePosts' && !(received('posts.taken') && before.is('Taking.Wanted'));
        const isUnwritten = before.is('Writing') && received('answer.lost', 'call.aborted', 'call.cancelled');
        return (started('returnPosts')?.outcome === 'unseen') === (isUnsent || isUnwritten) || 'they are lost or held';
      },
    },
    {
      clause: 'X3',
      says: 'posts in an MCP inbox answer count as read only after a short wait for a cancellation (no wait with --confirm explicit)',
      when: ({ before }) => before.begun,
      holds: ({ before, after, received, elapsed, armed, started }) => {
        const isWritten = before.is('Writing') && received('answer.written');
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
      says: 'if the client cancels an MCP inbox call just as its answer is written, the posts are treated as possibly unread',
      when: ({ before }) => before.begun,
      holds: ({ before, received, started }) =>
        (started('doubtPosts')?.outcome === 'crossed') === (before.is('Crossing') && received('call.cancelled')) ||
        'the cancellation is missed or made up',
    },
    {
      clause: 'X4',
      says: 'a cancelled MCP inbox call ends after it queues its posts to be shown again, so that it cannot queue them twice',
      when: (step) => ranAction(step, 'repeat'),
      holds: ({ after }) => after.status === 'done' || 'it can repeat them again',
    },
    {
      clause: 'X4',
      says: 'a cancellation is not lost if it arrives while an MCP inbox call is recording its posts as read',
      when: (step) => step.before.is('Keeping.Accepted') && (step.received('call.cancelled') || isSettling(step)),
      holds: (step) => step.after.is(isSettling(step) ? 'Answered' : 'Keeping.Cancelled') || 'it is missed',
    },
    {
      clause: 'X4',
      says: 'if an MCP inbox call is cancelled after its posts were counted as read, they are queued to be shown again',
      when: ({ before }) => before.begun && before.status === 'active',
      holds: (step) => {
        const { before, after } = step;
        const isDue = before.is('Answered')
          ? step.received('call.cancelled')
          : before.is('Keeping.Cancelled') && isSettling(step);
        const mayRepeat = !isDue && (before.is('Answered') || before.is('Keeping.Accepted'));
        return (
          (ranAction(step, 'repeat') === isDue && (!after.is('Answered') || mayRepeat)) ||
          'they are lost, or come for ever'
        );
      },
    },
  ],
});

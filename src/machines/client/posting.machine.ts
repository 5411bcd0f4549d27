/**
 * posting: decides when an agent's posts wait. The posts themselves stay in the outbox, which sends as many as it is
 * allowed to, so a post that need not wait causes no event.
 *
 *   PO1  a burst that has used up its lead over the writer goes on when the writer is near, by as many posts as fit the lead
 *   PO2  posts wait only for a writer that advances: if none answers, or it stands still, they are not paced
 *   PO3  an unpaced burst is paced again once the writer advances, and so is the next burst
 *   PO4  each limit at which the broker refuses posts has one actor, until that limit is lifted
 */
import { enqueueActions, setup } from 'xstate';
import { LEAST_LEAD, type WriterFact } from '../../domain/client/lead.ts';
import { type EffectFailed, effect, fact, failuresOf, ignoreLateErrors, promiseEffect } from '../effects.ts';
import { type LimitPassed, roomWaitMachine } from './room-wait.machine.ts';

export type OutboxFact =
  /** A post waits, because all that were allowed have been sent. */
  | { type: 'lead.used' }
  /** The broker has refused a post at a limit that has no actor yet. */
  | { type: 'limit.reached'; limit: string };
export type BurstFact = WriterFact | { type: 'burst.ended' };
export type PostingEvent = OutboxFact | BurstFact | LimitPassed | EffectFailed;

const ROOM_WAIT = 'room-wait.';

const posting = setup({
  types: { context: {} as Record<string, never>, events: {} as PostingEvent },
  actors: {
    askWriter: promiseEffect<WriterFact, undefined>('askWriter'),
    checkBurst: promiseEffect<BurstFact, undefined>('checkBurst'),
    roomWait: roomWaitMachine,
  },
  actions: {
    startWait: enqueueActions(({ enqueue }, { limit }: { limit: string }) => {
      enqueue.spawnChild('roomWait', { id: ROOM_WAIT + limit, input: { limit } });
    }),
    stopWait: enqueueActions(({ enqueue }, { limit }: { limit: string }) => enqueue.stopChild(ROOM_WAIT + limit)),
    /** Bound by the client: the outbox may send this many more posts. */
    allow: (_, _allowance: { posts: number }) => {},
    /** Bound by the client: the outbox sends without regard to the writer. */
    allowAll: (_) => {},
    /** Bound by the client: the outbox forgets the limit. */
    lift: (_, _limit: { limit: string }) => {},
  },
  guards: { isOfWait: (_, { effect }: EffectFailed) => effect.startsWith(ROOM_WAIT) },
  delays: { askAgain: 50, standstill: 2_000, checkAgain: 1_000 },
});

const failedLimit = ({ event }: { event: EffectFailed }): { limit: string } => ({
  limit: event.effect.slice(ROOM_WAIT.length),
});
const liftFailed = { type: 'lift', params: failedLimit } as const;
const waitFailed = { guard: { type: 'isOfWait', params: fact }, actions: liftFailed } as const;
const sendOn = { target: '#posting.Sending', actions: { type: 'allow', params: fact } } as const;

export const postingMachine = posting.createMachine({
  id: 'posting',
  context: {},
  initial: 'Sending',
  on: {
    ...ignoreLateErrors,
    ...failuresOf('room-wait'),
    'limit.reached': { actions: { type: 'startWait', params: fact } },
    'limit.passed': {
      actions: [
        { type: 'stopWait', params: fact },
        { type: 'lift', params: fact },
      ],
    },
    'effect.failed': { actions: liftFailed },
  },
  states: {
    Sending: { tags: 'serving', on: { 'lead.used': 'Ahead' } },
    Ahead: {
      description: 'Posts wait for the writer, so that those of other agents do not queue behind them.',
      initial: 'Asking',
      after: { standstill: 'Unpaced' },
      states: {
        Asking: {
          invoke: effect('askWriter'),
          on: {
            'writer.stood': 'Pausing',
            'writer.near': sendOn,
            'writer.unknown': '#posting.Unpaced',
            'effect.failed': [waitFailed, { target: '#posting.Unpaced' }],
          },
        },
        Pausing: { after: { askAgain: 'Asking' } },
      },
      on: { 'writer.advanced': { target: '.Pausing', reenter: true } },
    },
    Unpaced: {
      description: 'Waiting would help nobody.',
      tags: 'serving',
      entry: 'allowAll',
      initial: 'Resting',
      states: {
        Resting: { after: { checkAgain: 'Checking' } },
        Checking: {
          invoke: effect('checkBurst'),
          on: {
            'writer.near': sendOn,
            'writer.advanced': { target: '#posting.Sending', actions: { type: 'allow', params: { posts: 0 } } },
            'burst.ended': { target: '#posting.Sending', actions: { type: 'allow', params: { posts: LEAST_LEAD } } },
            'writer.stood': 'Resting',
            'writer.unknown': 'Resting',
            'effect.failed': [waitFailed, { target: 'Resting' }],
          },
        },
      },
    },
  },
});

/**
 * room-wait: the wait of an agent's posts at one limit of CHAT, which is the store's or that of the agent's history on a
 * channel. The manager makes room step by step behind the writer, so a burst can reach a limit of a store that is not full.
 *
 *   RW1  no more posts are sent than the daemon says will fit, because live subscribers see every attempt
 *   RW2  if no daemon tells, a post is tried after a pause
 *   RW3  posts wait while one is stored or the writer advances; otherwise they are refused in the end, with the cause
 *   RW4  posts for which the store is full are refused at once, and so are posts that follow a wait that was given up
 *   RW5  it ends when no post has come for a while, and reports that
 */
import { assign, sendParent, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  promiseEffect,
  providedDelay,
} from '../effects.ts';

/** Who has to act before a post fits. `nobody`: no daemon tells. */
export type Awaited = 'nobody' | 'writer' | 'manager';

/** How much may be sent. What is left out has no known bound. */
export interface Room {
  readonly posts?: number | undefined;
  readonly bytes?: number | undefined;
}

export type LineFact =
  /** Posts wait, and every post that was sent has its answer. */
  | { type: 'line.blocked' }
  /** The first post since the last admission was stored. */
  | { type: 'line.moved' }
  | { type: 'line.idle' };
export type RoomFact =
  | ({ type: 'room.found'; awaited: Awaited } & Room)
  | { type: 'room.lacking'; awaited: Awaited; hasAdvanced: boolean }
  /** The store is full for posts of this size, so waiting does not help. */
  | { type: 'room.denied'; bytes: number; reason: string }
  | { type: 'room.unknown' };
export type RoomWaitEvent = LineFact | RoomFact | EffectFailed;
export type LimitPassed = { type: 'limit.passed'; limit: string };

export interface RoomWaitInput {
  readonly limit: string;
}

export interface RoomWaitContext extends RoomWaitInput {
  readonly awaited: Awaited;
  /** Nothing has advanced for the time of `patience`, so the next setback ends the wait. */
  readonly isOverdue: boolean;
}

const roomWait = setup({
  types: { context: {} as RoomWaitContext, events: {} as RoomWaitEvent, input: {} as RoomWaitInput },
  actors: {
    watchLine: callbackEffect<LineFact, RoomWaitInput>('watchLine'),
    askRoom: promiseEffect<RoomFact, RoomWaitInput>('askRoom'),
  },
  actions: {
    keepAwaited: assign((_, { awaited }: { awaited: Awaited }) => ({ awaited })),
    keepOverdue: assign({ isOverdue: true }),
    forgetOverdue: assign({ isOverdue: false }),
    reportPassed: sendParent(({ context }): LimitPassed => ({ type: 'limit.passed', limit: context.limit })),
    /** Bound by the client: sends one post, and more with each that is stored, until the room is used or one is refused. */
    admit: (_, _room: Room) => {},
    /** Bound by the client: refuses the waiting posts of at least this size. */
    refuse: (_, _denial: { bytes: number; reason: string }) => {},
    /** Bound by the client: refuses the first waiting post, and those that have no better chance. */
    giveUp: (_) => {},
  },
  guards: {
    hasAdvanced: (_, { hasAdvanced }: { hasAdvanced: boolean }) => hasAdvanced,
    isOverdue: ({ context }) => context.isOverdue,
  },
  delays: { askAgain: 100, tryAgain: 500, patience: providedDelay, longestWait: 120_000 },
});

const itsLimit = ({ context }: { context: RoomWaitContext }): RoomWaitInput => ({ limit: context.limit });
const keepAwaited = { type: 'keepAwaited', params: fact } as const;
const tryPosts = { type: 'admit', params: {} } as const;
const guess = { target: 'Guessing', actions: { type: 'keepAwaited', params: { awaited: 'nobody' } } } as const;

export const roomWaitMachine = roomWait.createMachine({
  id: 'room-wait',
  context: ({ input }) => ({ limit: input.limit, awaited: 'nobody', isOverdue: false }),
  initial: 'Limited',
  on: { ...ignoreLateErrors },
  states: {
    Limited: {
      invoke: { id: 'watchLine', src: 'watchLine', input: itsLimit, onError: 'Passed' },
      initial: 'Sending',
      on: { 'line.moved': '.Sending', 'line.idle': 'Passed' },
      states: {
        Sending: { tags: 'serving', on: { 'line.blocked': 'Waiting' } },
        Waiting: {
          description: 'Lasts until a post is stored.',
          initial: 'Patient',
          after: { longestWait: 'GivenUp' },
          states: {
            Patient: {
              description: 'Begins anew whenever the writer advances.',
              entry: 'forgetOverdue',
              initial: 'Asking',
              after: { patience: { actions: 'keepOverdue' } },
              on: {
                'room.lacking': [
                  {
                    guard: { type: 'hasAdvanced', params: fact },
                    target: '.Pausing',
                    reenter: true,
                    actions: keepAwaited,
                  },
                  { guard: 'isOverdue', target: '#room-wait.Limited.GivenUp', actions: keepAwaited },
                  { target: '.Pausing', actions: keepAwaited },
                ],
              },
              states: {
                Asking: {
                  invoke: effect('askRoom', itsLimit),
                  on: {
                    'room.found': { target: 'Trying', actions: [keepAwaited, { type: 'admit', params: fact }] },
                    'room.denied': {
                      target: '#room-wait.Limited.Sending',
                      actions: [{ type: 'refuse', params: fact }, tryPosts],
                    },
                    'room.unknown': guess,
                    'effect.failed': guess,
                  },
                },
                Pausing: { after: { askAgain: 'Asking' } },
                Guessing: { after: { tryAgain: { target: 'Trying', actions: tryPosts } } },
                Trying: {
                  on: {
                    'line.blocked': [
                      { guard: 'isOverdue', target: '#room-wait.Limited.GivenUp' },
                      { target: 'Pausing' },
                    ],
                  },
                },
              },
            },
          },
        },
        GivenUp: {
          description: 'Further posts are tried, but do not wait.',
          entry: ['giveUp', tryPosts],
          on: { 'line.blocked': { target: 'GivenUp', reenter: true } },
        },
      },
    },
    Passed: { type: 'final', entry: 'reportPassed' },
  },
});

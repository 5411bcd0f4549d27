/**
 * rail-wait: repeats one request on a *rail*, a control subject of the daemon, until it is answered or the time is up.
 *
 *   W1  a request is repeated only after a timeout, or if there was no responder or no connection
 *   W2  the pauses get shorter toward the deadline, and the last attempt still has time to be answered
 *   W3  at the deadline everything stops, including an attempt that is still connecting; nothing is sent afterwards
 *   W4  a refusal or an unreadable reply ends the wait at once, with the daemon's reason
 *   W5  if nobody answered, the result's message says which rail was asked
 *
 * The machine does not read the time: each attempt reports when the first one began and how much time is left.
 */
import { assign, setup } from 'xstate';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { gapBefore } from '../../domain/pacing.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type RailFact =
  | { type: 'rail.answered'; data: unknown }
  | { type: 'rail.refused'; code: string; message: string }
  | { type: 'rail.denied'; subject: string; operation: string }
  | { type: 'rail.unreadable' }
  /**
   * No daemon answered the attempt. `since` is when the first attempt began, by the caller's clock, and `leftMs` the
   * time until the deadline. `why` is the cause, or empty if the deadline had passed before the request was sent.
   */
  | { type: 'rail.silent'; why: string; since: number; leftMs: number };

/**
 * The result of waiting for the daemon's answer to a request. Only `wait.answered` is a success. Every other result has
 * a `message` that explains it to a person.
 */
export type RailWaitOutcome =
  /** The daemon answered, and `data` is its answer. */
  | { type: 'wait.answered'; data: unknown }
  /** The daemon refused the request, with this error code. */
  | { type: 'wait.refused'; code: string; message: string }
  /** A reply came, but could not be parsed. */
  | { type: 'wait.unreadable'; message: string }
  /**
   * The broker refused the caller's credential, or denied it the permission to send the request or receive the reply.
   */
  | { type: 'wait.denied'; message: string }
  /** The wait timed out. `attempts` counts the attempts that had ended without an answer. */
  | { type: 'wait.silent'; attempts: number; message: string }
  /** An unexpected error occurred. */
  | { type: 'wait.failed'; message: string };

export interface RailQuestion {
  readonly op: string;
  readonly args: unknown;
}

export interface RailWaitInput extends RailQuestion, RailWaitBounds {
  /** The rail's name in error messages, for example `ctl.delivery-admin`. */
  readonly rail: string;
}

export interface RailWaitContext extends RailWaitInput {
  /** How many attempts have gone unanswered. */
  readonly attempts: number;
  readonly since: number | null;
  readonly leftMs: number;
  readonly why: string;
  readonly outcome: RailWaitOutcome;
}

/** The input of the effect `askRail`, which sends the request once. */
export interface Attempt extends RailQuestion {
  readonly since: number | null;
  readonly waitMs: number;
  readonly attemptMs: number;
}

const railWait = setup({
  types: {
    context: {} as RailWaitContext,
    events: {} as RailFact | EffectFailed,
    input: {} as RailWaitInput,
    output: {} as RailWaitOutcome,
  },
  actors: { askRail: promiseEffect<RailFact, Attempt>('askRail') },
  actions: {
    countUnanswered: assign(({ context }, { why, since, leftMs }: { why: string; since: number; leftMs: number }) => ({
      attempts: context.attempts + 1,
      why: why === '' ? context.why : why,
      since,
      leftMs,
    })),
    keepOutcome: assign((_, outcome: RailWaitOutcome) => ({ outcome })),
    keepTimeUp: assign(({ context }) => ({ outcome: silence(context) })),
  },
  guards: {
    hasTimeForRetry: ({ context }, { leftMs }: { leftMs: number }) =>
      gapBefore(context.attempts + 1, leftMs, context) !== undefined,
  },
  delays: {
    deadline: ({ context }) => context.waitMs,
    nextGap: ({ context }) => gapBefore(context.attempts, context.leftMs, context) ?? context.waitMs,
  },
});

function silence({ rail, op, waitMs, attempts, why }: RailWaitContext): RailWaitOutcome {
  const last = why === '' ? 'an attempt was still under way' : `last: ${why}`;
  return {
    type: 'wait.silent',
    attempts,
    message: `nobody answered ${op} on ${rail} within ${waitMs / 1000} s (${last})`,
  };
}

const ending = <E>(target: string, outcome: (context: RailWaitContext, event: E) => RailWaitOutcome) =>
  ({
    target,
    actions: {
      type: 'keepOutcome',
      params: ({ context, event }: { context: RailWaitContext; event: E }) => outcome(context, event),
    },
  }) as const;

/** The state machine that `waitForRail` runs, without implementations of its effects. */
export const railWaitMachine = railWait.createMachine({
  id: 'rail-wait',
  description:
    'Repeats a request until a daemon answers. Its retries back off at first, and accelerate toward the deadline.',
  context: ({ input }) => ({
    ...input,
    attempts: 0,
    since: null,
    leftMs: input.waitMs,
    why: '',
    outcome: { type: 'wait.failed', message: 'it has not ended' },
  }),
  initial: 'Waiting',
  output: ({ context }) => context.outcome,
  on: { ...ignoreLateErrors },
  states: {
    Waiting: {
      after: { deadline: { target: 'Silent', actions: 'keepTimeUp' } },
      initial: 'Asking',
      states: {
        Asking: {
          invoke: effect('askRail', ({ context: { op, args, since, waitMs, attemptMs } }) => ({
            op,
            args,
            since,
            waitMs,
            attemptMs,
          })),
          on: {
            'rail.answered': ending('#rail-wait.Answered', (_, { data }) => ({ type: 'wait.answered', data })),
            'rail.refused': ending('#rail-wait.Refused', (_, { code, message }) => ({
              type: 'wait.refused',
              code,
              message,
            })),
            'rail.unreadable': ending('#rail-wait.Unreadable', ({ rail, op }) => ({
              type: 'wait.unreadable',
              message: `the reply to ${op} on ${rail} cannot be read`,
            })),
            'rail.denied': ending('#rail-wait.Denied', (_, { operation, subject }) => ({
              type: 'wait.denied',
              message: `${operation} on ${subject} was denied`,
            })),
            'rail.silent': [
              {
                guard: { type: 'hasTimeForRetry', params: fact },
                target: 'Resting',
                actions: { type: 'countUnanswered', params: fact },
              },
              { target: 'Spent', actions: { type: 'countUnanswered', params: fact } },
            ],
            'effect.failed': ending('#rail-wait.Failed', (_, { effect, message }) => ({
              type: 'wait.failed',
              message: `${effect} failed: ${message}`,
            })),
          },
        },
        Resting: { description: 'Pauses before the next attempt.', after: { nextGap: 'Asking' } },
        Spent: { description: 'Another attempt could not be answered in time, so wait for the deadline.' },
      },
    },
    Answered: { type: 'final' },
    Refused: { type: 'final' },
    Unreadable: { type: 'final' },
    Denied: { type: 'final' },
    Silent: { description: 'No answer came before the deadline.', type: 'final' },
    Failed: { type: 'final' },
  },
});

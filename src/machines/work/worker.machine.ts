/**
 * worker: runs a command for each post, one post at a time. The post and the process are in `src/work/`.
 *
 *   J1  a post is confirmed only after a run has succeeded and its reply is stored, or if its reply was found
 *   J2  a post is kept until it is confirmed, parked or withdrawn, so no later post overtakes it
 *   J3  only failed runs count. After `attempts` of them the post is parked
 *   J4  after three posts in a row have failed, every run waits for a pause that grows, until one succeeds
 *   J5  a run that is cut short ends with its process group: TERM, then KILL
 *   J6  a stop or a fault starts no run and gives the post back. What a finished run has earned is still tried once
 *   J7  what the mesh does not answer is asked again, without another run
 */
import { assign, not, or, raise, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import {
  answerOf,
  type EffectFailed,
  ignoreLateErrors,
  promiseEffect,
  raiseOutcome,
  toEffectFailed,
} from '../effects.ts';

/** The mesh cannot answer or store now. */
export type Stalled = { type: 'mesh.stalled' };
export type CheckFact = { type: 'post.due' } | { type: 'post.answered' } | { type: 'post.withdrawn' } | Stalled;
export type RunFact =
  | { type: 'run.succeeded' }
  | { type: 'run.failed' }
  /** The command said "not now". */
  | { type: 'run.deferred' }
  /** The command said that no run of this post can succeed. */
  | { type: 'run.rejected' }
  /** It has printed more than a reply holds, and may still be running. */
  | { type: 'run.overflowed' };
export type ReplyFact =
  /** The reply is stored, or there is none. */
  | { type: 'reply.settled' }
  /** The output cannot be posted. */
  | { type: 'reply.unfit' }
  /** The agent may not post there, which later posts will find too. */
  | { type: 'reply.denied' }
  | Stalled;
export type SettleFact = { type: 'post.settled' } | Stalled;

export type WorkerEvent =
  | CheckFact
  | RunFact
  | ReplyFact
  | SettleFact
  | EffectFailed
  | { type: 'post.taken' }
  | { type: 'post.released' }
  | { type: 'group.gone' }
  | { type: 'stop.requested' };

export interface WorkerInput {
  readonly attempts: number;
  readonly timeoutMs: number;
  /** Between TERM and KILL. */
  readonly graceMs: number;
  /** The first wait before a repeated run, and the first pause. */
  readonly backOffMs: number;
  readonly pauseMs: number;
  /** How many more posts to take; null for no limit. */
  readonly remaining: number | null;
}

export interface WorkerContext extends WorkerInput {
  /** Failed runs of this post. */
  readonly failures: number;
  /** Runs of this post that failed or were deferred. */
  readonly retries: number;
  /** Posts that have failed since the last one that was confirmed. */
  readonly streak: number;
  /** Why the run is cut short. */
  readonly cause: 'timeout' | 'overflow' | 'stop' | null;
  readonly isStopping: boolean;
}

const PAUSE_FROM = 3;
const LONGEST_BACK_OFF_MS = 300_000;
/** The longest pause, as a multiple of the first. */
const LONGEST_PAUSE = 15;

/** How long the next run waits. */
function restMs({ streak, attempts, failures, retries, backOffMs, pauseMs }: WorkerContext): number {
  if (streak < PAUSE_FROM) return backOff(retries, backOffMs, Math.max(backOffMs, LONGEST_BACK_OFF_MS));
  return backOff((streak - PAUSE_FROM) * attempts + failures + 1, pauseMs, LONGEST_PAUSE * pauseMs);
}

const worker = setup({
  types: {
    input: {} as WorkerInput,
    context: {} as WorkerContext,
    events: {} as WorkerEvent,
    tags: {} as 'serving',
  },
  actors: {
    takePost: promiseEffect<{ type: 'post.taken' }, undefined>('takePost'),
    checkPost: promiseEffect<CheckFact, { retries: number }>('checkPost'),
    runCommand: promiseEffect<RunFact, { attempts: number }>('runCommand'),
    terminateGroup: promiseEffect<{ type: 'group.gone' }, Pick<WorkerContext, 'cause'>>('terminateGroup'),
    killGroup: promiseEffect<{ type: 'group.gone' }, undefined>('killGroup'),
    postReply: promiseEffect<ReplyFact, undefined>('postReply'),
    confirmPost: promiseEffect<SettleFact, undefined>('confirmPost'),
    parkPost: promiseEffect<SettleFact, undefined>('parkPost'),
    releasePost: promiseEffect<{ type: 'post.released' }, undefined>('releasePost'),
  },
  actions: {
    told: raise(answerOf<WorkerEvent>()),
    faulted: raise(toEffectFailed),
    keepStopping: assign({ isStopping: true }),
    keepCause: assign((_, { cause }: Pick<WorkerContext, 'cause'>) => ({ cause })),
    countPost: assign(({ context: { remaining } }) => ({ remaining: remaining === null ? null : remaining - 1 })),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    countRetry: assign(({ context }) => ({ retries: context.retries + 1 })),
    countFailedPost: assign(({ context }) => ({ streak: context.streak + 1 })),
    forgetStreak: assign({ streak: 0 }),
    forgetRuns: assign({ failures: 0, retries: 0, cause: null }),
    tellRest: (_, _rest: { waitMs: number }) => {},
    tellPause: (_, _pause: { waitMs: number; streak: number }) => {},
  },
  guards: {
    isStopping: ({ context }) => context.isStopping,
    isAtLimit: ({ context }) => context.remaining === 0,
    isSpent: ({ context }) => context.failures >= context.attempts,
    isFailing: ({ context }) => context.streak >= PAUSE_FROM,
    isTimedOut: ({ context }) => context.cause === 'timeout',
  },
  delays: {
    timeout: ({ context }) => context.timeoutMs,
    grace: ({ context }) => context.graceMs,
    rest: ({ context }) => restMs(context),
    askAgain: 1_000,
  },
});

const giveUp = { target: '#worker.Releasing', actions: 'keepStopping' } as const;
const stalled = [{ guard: 'isStopping', target: '#worker.Releasing' }, { target: 'Stalled' }] as const;
const cutShort = (cause: WorkerContext['cause']) =>
  ({ target: 'Ending', actions: { type: 'keepCause', params: { cause } } }) as const;

/** The state in which the effect `id` is asked of the mesh until it answers. */
const asking = <Invoke>(invoke: Invoke) =>
  ({
    initial: 'Asking',
    states: {
      Asking: { invoke: { ...invoke, ...raiseOutcome }, on: { 'mesh.stalled': stalled } },
      Stalled: { after: { askAgain: 'Asking' }, on: { 'stop.requested': giveUp } },
    },
  }) as const;

export const workerMachine = worker.createMachine({
  id: 'worker',
  context: ({ input }) => ({ ...input, failures: 0, retries: 0, streak: 0, cause: null, isStopping: false }),
  initial: 'Waiting',
  on: { ...ignoreLateErrors, 'stop.requested': { actions: 'keepStopping' }, 'effect.failed': giveUp },
  states: {
    Waiting: {
      tags: 'serving',
      invoke: { id: 'takePost', src: 'takePost', ...raiseOutcome },
      on: { 'post.taken': { target: 'Checking', actions: 'countPost' }, 'stop.requested': giveUp },
    },

    Checking: {
      description: 'Before a repeated run: is the post still pending, and is its reply stored already?',
      ...asking({
        id: 'checkPost',
        src: 'checkPost',
        input: ({ context }: { context: WorkerContext }) => ({ retries: context.retries }),
      } as const),
      on: {
        'post.due': [{ guard: not('isStopping'), target: 'Running' }, { target: 'Releasing' }],
        'post.answered': 'Confirming',
        'post.withdrawn': 'Releasing',
      },
    },

    Running: {
      invoke: {
        id: 'runCommand',
        src: 'runCommand',
        input: ({ context }) => ({ attempts: context.failures + 1 }),
        ...raiseOutcome,
      },
      after: { timeout: cutShort('timeout') },
      on: {
        'run.succeeded': 'Replying',
        'run.failed': 'Failed',
        'run.deferred': 'Resting',
        'run.rejected': 'Parking',
        'run.overflowed': cutShort('overflow'),
        'stop.requested': { target: 'Ending', actions: ['keepStopping', cutShort('stop').actions] },
      },
    },

    Ending: {
      initial: 'Terminating',
      states: {
        Terminating: {
          invoke: {
            id: 'terminateGroup',
            src: 'terminateGroup',
            input: ({ context }) => ({ cause: context.cause }),
            ...raiseOutcome,
          },
          after: { grace: 'Killing' },
          on: { 'effect.failed': 'Killing' },
        },
        Killing: { invoke: { id: 'killGroup', src: 'killGroup', ...raiseOutcome } },
      },
      on: {
        'group.gone': [
          { guard: 'isStopping', target: 'Releasing' },
          { guard: 'isTimedOut', target: 'Failed' },
          { target: 'Parking' },
        ],
      },
    },

    Failed: {
      entry: 'countFailure',
      always: [{ guard: 'isSpent', target: 'Parking', actions: 'countFailedPost' }, { target: 'Resting' }],
    },

    Resting: {
      description: 'The post is kept, so that no later one overtakes it.',
      entry: ['countRetry', { type: 'tellRest', params: ({ context }) => ({ waitMs: restMs(context) }) }],
      after: { rest: 'Checking' },
      on: { 'stop.requested': giveUp },
    },

    Replying: {
      ...asking({ id: 'postReply', src: 'postReply' } as const),
      on: {
        'reply.settled': 'Confirming',
        'reply.unfit': 'Parking',
        'reply.denied': { target: 'Parking', actions: 'countFailedPost' },
      },
    },

    Confirming: {
      ...asking({ id: 'confirmPost', src: 'confirmPost' } as const),
      on: { 'post.settled': { target: 'Releasing', actions: 'forgetStreak' } },
    },

    Parking: {
      ...asking({ id: 'parkPost', src: 'parkPost' } as const),
      on: { 'post.settled': 'Releasing' },
    },

    Releasing: {
      description: 'A post that is neither confirmed nor parked goes back.',
      entry: 'forgetRuns',
      invoke: { id: 'releasePost', src: 'releasePost', ...raiseOutcome },
      on: {
        'post.released': [
          { guard: or(['isStopping', 'isAtLimit']), target: 'Stopped' },
          { guard: 'isFailing', target: 'Paused' },
          { target: 'Waiting' },
        ],
        'effect.failed': 'Stopped',
      },
    },

    Paused: {
      entry: { type: 'tellPause', params: ({ context }) => ({ waitMs: restMs(context), streak: context.streak }) },
      after: { rest: 'Waiting' },
      on: { 'stop.requested': 'Stopped' },
    },

    Stopped: { type: 'final' },
  },
});

/**
 * child: keeps one process of `up` running, until it is meant to stay stopped.
 *
 *   U1  `serving` is reported only after the broker itself showed that this very process serves, or stands by for one
 *       that does. It is withdrawn as soon as the process ends
 *   U2  a process that failed is restarted, and reported again only once it serves. After a failed attempt, the next
 *       one follows when the lease allows it
 *   U3  a process that ended cleanly, by a signal, or because it was marked as stopped, stays stopped. This also holds
 *       for a replacement that is still starting, and between two attempts. `stopped` is reported only when the process
 *       is gone; one that survived a stop is reported and still watched
 *   U6  a process that already runs is adopted. If it fails before it has served, it is replaced
 *
 * The mark is read by `spawnProcess` before and after it spawns, by `proveServing` while it asks, and after every exit.
 * When the whole `up` stops, this actor is stopped and the shared stop ends the process.
 */
import { assign, sendParent, setup } from 'xstate';
import { isIntendedExit } from '../../domain/launcher/restart.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
  providedDelay,
} from '../effects.ts';
import { type StopInput, type StopOutcome, stopMachine, type TurnFact } from './stop.machine.ts';

export type LookFact = { type: 'process.running'; pid: number } | { type: 'process.absent' };
export type SpawnFact =
  | { type: 'process.spawned'; pid: number }
  /** The child is marked as stopped: nothing was spawned, or the new process is dead again. */
  | { type: 'process.marked' }
  | { type: 'spawn.refused'; reason: string };
/** `code` and `signal` are null if the system does not tell, because it was not our child process. */
export type ExitFact = { type: 'process.exited'; code: number | null; signal: string | null };
export type ProofFact = { type: 'serving.proved' } | { type: 'process.marked' };
export type ExplainFact = {
  type: 'exit.explained';
  /** Somebody asked it to stop: there is a mark, or its own last message says so. */
  asked: boolean;
  /** For example `exit code 1` or `SIGKILL`. */
  cause: string;
  /** Why it did not serve, in its own words if it left any. */
  reason: string;
  /** Time until the next attempt makes sense. */
  waitMs: number;
};

export type ChildEvent =
  LookFact | SpawnFact | ExitFact | ProofFact | ExplainFact | StopOutcome | TurnFact | EffectFailed;

/** What a child reports to `up`. */
export type ChildReport =
  /** This run started it and must stop it again if the launch fails. */
  | { type: 'child.spawned'; name: ChildName; pid: number }
  | { type: 'child.serving'; name: ChildName; pid: number }
  /** The process runs but does not serve. */
  | { type: 'child.unbound'; name: ChildName; pid: number }
  /** The process has ended, so earlier reports no longer hold. Another report says what happens next. */
  | { type: 'child.lost'; name: ChildName; pid: number }
  /** The process should have been stopped but still runs. It will not be restarted when it ends. */
  | { type: 'child.left'; name: ChildName; pid: number; reason: string }
  | { type: 'child.failed'; name: ChildName; reason: string }
  | { type: 'child.stopped'; name: ChildName; cause: string };

export type ChildName = 'delivery' | 'manager';
export interface Named {
  readonly name: ChildName;
}
export interface ChildInput extends Named {
  /** Pause after an attempt that could not even spawn the process. */
  readonly retryMs: number;
}

export interface ChildContext extends Named {
  readonly pid: number;
  /** Whether this run has started a process. */
  readonly isOwn: boolean;
  readonly code: number | null;
  readonly signal: string | null;
  readonly waitMs: number;
}

const child = setup({
  types: { context: {} as ChildContext, events: {} as ChildEvent, input: {} as ChildInput },
  actors: {
    lookForProcess: promiseEffect<LookFact, Named>('lookForProcess'),
    spawnProcess: promiseEffect<SpawnFact, Named>('spawnProcess'),
    watchProcess: callbackEffect<ExitFact, Named & { pid: number }>('watchProcess'),
    proveServing: callbackEffect<ProofFact, Named & { pid: number }>('proveServing'),
    explainExit: promiseEffect<ExplainFact, Named & { pid: number; code: number | null; signal: string | null }>(
      'explainExit',
    ),
    stop: stopMachine,
    awaitTurn: callbackEffect<TurnFact, StopInput>('awaitTurn'),
  },
  actions: {
    keepPid: assign((_, { pid }: { pid: number }) => ({ pid })),
    keepOwn: assign({ isOwn: true }),
    keepExit: assign((_, { code, signal }: { code: number | null; signal: string | null }) => ({ code, signal })),
    keepWait: assign((_, { waitMs }: { waitMs: number }) => ({ waitMs })),
    report: sendParent((_, report: ChildReport) => report),
    tellRestarting: (_, _facts: { cause: string }) => {},
    tellAgain: (_, _facts: { name: string; pid: number }) => {},
    tellRetry: (_, _facts: { reason: string; waitMs: number }) => {},
  },
  guards: {
    isWanted: ({ context: { code, signal } }, { asked }: { asked: boolean }) => isIntendedExit({ code, signal, asked }),
    isOwn: ({ context }) => context.isOwn,
    isUnderWay: (_, { end }: StopOutcome) => end === 'held',
    isOver: (_, { end }: StopOutcome) => end === 'stopped' || end === 'absent',
  },
  delays: { patience: providedDelay, turnPatience: 18_000, nextAttempt: ({ context }) => context.waitMs },
});

type At = { context: ChildContext };
type With<E> = At & { event: E };

const name = ({ context }: At): Named => ({ name: context.name });
const who = ({ context }: At) => ({ name: context.name, pid: context.pid });
const exit = ({ context: { name, pid, code, signal } }: At) => ({ name, pid, code, signal });

const watch = ongoing('watchProcess', who);
const prove = ongoing('proveServing', who);
const spawn = effect('spawnProcess', name);
const explain = effect('explainExit', exit);

const isServing = {
  type: 'report',
  params: (of: At): ChildReport => ({ type: 'child.serving', ...who(of) }),
} as const;
const isUnbound = {
  type: 'report',
  params: (of: At): ChildReport => ({ type: 'child.unbound', ...who(of) }),
} as const;
const keptPid = (target: string) => ({ target, actions: { type: 'keepPid', params: fact } }) as const;
const keptExit = { target: 'Explaining', actions: { type: 'keepExit', params: fact } } as const;
/** `up` was told that the process runs. It must learn of the exit at once, not only after the exit was explained. */
const lost = {
  target: 'Explaining',
  actions: [
    { type: 'keepExit', params: fact },
    { type: 'report', params: (of: At): ChildReport => ({ type: 'child.lost', ...who(of) }) },
  ],
} as const;

const isStopped = (target: string) =>
  ({
    target,
    actions: {
      type: 'report',
      params: (of: At): ChildReport => ({ type: 'child.stopped', ...name(of), cause: 'asked to stop' }),
    },
  }) as const;
/** The exit was requested: report it and do not restart. */
const wanted = {
  guard: { type: 'isWanted', params: fact },
  target: '#child.Stopped',
  actions: {
    type: 'report',
    params: (of: With<ExplainFact>): ChildReport => ({ type: 'child.stopped', ...name(of), cause: of.event.cause }),
  },
} as const;
const dismiss = effect('stop', ({ context }: At): StopInput => ({ target: context.name }));
const dismissed = [
  { guard: { type: 'isOver', params: fact }, ...isStopped('#child.Stopped') },
  {
    target: '#child.Running.Left',
    actions: {
      type: 'report',
      params: (of: With<StopOutcome>): ChildReport => ({ type: 'child.left', ...who(of), reason: of.event.message }),
    },
  },
] as const;
const failed = {
  target: '#child.Failed',
  actions: {
    type: 'report',
    params: (of: With<{ reason: string }>): ChildReport => ({
      type: 'child.failed',
      ...name(of),
      reason: of.event.reason,
    }),
  },
} as const;

export const childMachine = child.createMachine({
  id: 'child',
  context: ({ input: { name, retryMs } }) => ({
    name,
    pid: 0,
    isOwn: false,
    code: null,
    signal: null,
    waitMs: retryMs,
  }),
  initial: 'Launching',
  on: {
    ...ignoreLateErrors,
    'effect.failed': {
      target: '.Failed',
      actions: {
        type: 'report',
        params: ({ context, event }) => ({
          type: 'child.failed',
          name: context.name,
          reason: `${event.effect} failed: ${event.message}`,
        }),
      },
    },
  },
  states: {
    Launching: {
      initial: 'Looking',
      states: {
        Looking: {
          invoke: effect('lookForProcess', name),
          on: { 'process.running': keptPid('Proving'), 'process.absent': 'Spawning' },
        },
        Spawning: {
          invoke: spawn,
          on: {
            'process.spawned': {
              target: 'Proving',
              actions: [
                { type: 'keepPid', params: fact },
                'keepOwn',
                {
                  type: 'report',
                  params: ({ context, event }) => ({ type: 'child.spawned', name: context.name, pid: event.pid }),
                },
              ],
            },
            'process.marked': isStopped('#child.Stopped'),
            'spawn.refused': failed,
          },
        },
        Proving: {
          invoke: [watch, prove],
          after: { patience: { target: '#child.Running.Unbound', actions: isUnbound } },
          on: {
            'serving.proved': { target: '#child.Running.Serving', actions: isServing },
            'process.marked': '#child.Dismissing',
            'process.exited': keptExit,
          },
        },
        Explaining: {
          description: 'Finds out why the process exited.',
          invoke: explain,
          on: { 'exit.explained': [wanted, { guard: 'isOwn', ...failed }, { target: 'Looking' }] },
        },
      },
    },

    Running: {
      initial: 'Serving',
      states: {
        Serving: { tags: 'serving', invoke: watch, on: { 'process.exited': lost } },
        Unbound: {
          description: 'The process runs, but has not shown that it serves.',
          invoke: [watch, prove],
          on: {
            'serving.proved': { target: 'Serving', actions: isServing },
            'process.marked': '#child.Dismissing',
            'process.exited': lost,
          },
        },
        Left: {
          description: 'The process survived a stop. Nothing more is done to it, except waiting for its exit.',
          invoke: watch,
          on: { 'process.exited': lost },
        },
        Explaining: {
          description: 'Finds out why the process exited.',
          invoke: explain,
          on: {
            'exit.explained': [
              wanted,
              { target: '#child.Restarting', actions: { type: 'tellRestarting', params: fact } },
            ],
          },
        },
      },
    },

    Restarting: {
      initial: 'Spawning',
      states: {
        Spawning: {
          invoke: spawn,
          on: {
            'process.spawned': keptPid('Proving'),
            'process.marked': isStopped('#child.Stopped'),
            'spawn.refused': {
              target: 'Resting',
              actions: {
                type: 'tellRetry',
                params: ({ context, event }) => ({ reason: event.reason, waitMs: context.waitMs }),
              },
            },
          },
        },
        Proving: {
          invoke: [watch, prove],
          initial: 'Due',
          states: {
            Due: {
              description: 'Still within its time to start.',
              after: { patience: { target: 'Overdue', actions: isUnbound } },
            },
            Overdue: {
              description: 'A warning was reported already. The child is still reported as serving once it is.',
            },
          },
          on: {
            'serving.proved': {
              target: '#child.Running.Serving',
              actions: [{ type: 'tellAgain', params: who }, isServing],
            },
            'process.marked': '#child.Dismissing',
            'process.exited': lost,
          },
        },
        Explaining: {
          description: 'Finds out why the process exited.',
          invoke: explain,
          on: {
            'exit.explained': [
              wanted,
              {
                target: 'Resting',
                actions: [
                  { type: 'keepWait', params: fact },
                  { type: 'tellRetry', params: fact },
                ],
              },
            ],
          },
        },
        Resting: { after: { nextAttempt: 'Spawning' } },
      },
    },

    Dismissing: {
      description: 'It was marked as stopped while it started, so it is stopped in the usual way.',
      initial: 'Asking',
      states: {
        Asking: {
          invoke: dismiss,
          on: { 'stop.ended': [{ guard: { type: 'isUnderWay', params: fact }, target: 'Resting' }, ...dismissed] },
        },
        Resting: {
          description:
            'Another stop is in progress. Its owner may die before it signals, so ask again, and a last time ' +
            'later.',
          invoke: ongoing('awaitTurn', ({ context }) => ({ target: context.name })),
          after: { turnPatience: 'AskingLast' },
          on: { 'turn.free': 'Asking' },
        },
        AskingLast: { description: 'The last attempt to stop it.', invoke: dismiss, on: { 'stop.ended': dismissed } },
      },
    },

    Stopped: { type: 'final' },
    Failed: { type: 'final' },
  },
});

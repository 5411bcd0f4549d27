/**
 * stop: stops one process. `cotal down`, Ctrl-C on a foreground `up`, and the exit of its broker all use it.
 *
 *   S1  only one stop at a time: a second stop of the same target is refused with the pid of the first
 *   S2  signals are sent only to the process that was found; its identity is checked again before each signal
 *   S3  the credential is removed only after every process that was found is confirmed dead
 *   S4  a record that names another program is removed without a signal
 *   S6  it works in any state of the target: it looks again until no process is left, and leaves a mark before the
 *       first signal that keeps the target from being restarted
 *
 * S5 (a record is trusted if the system cannot tell) is in `domain/launcher/process-record.ts`.
 */
import { assign, setup } from 'xstate';
import type { RecordedIdentity, RecordedProcess } from '../../domain/launcher/process-record.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';

export type ReserveFact = { type: 'reservation.taken' } | { type: 'reservation.held'; pid: number };
export type DependantsFact = { type: 'dependants.none' } | { type: 'dependants.running'; names: string };
export type FindFact =
  | ({ type: 'process.found' } & RecordedIdentity)
  /** State of the record: there is none, its process is proved dead, or it cannot be read. */
  | { type: 'process.none'; record: 'absent' | 'dead' | 'unreadable' };
export type SignalFact =
  { type: 'signal.sent' } | { type: 'process.gone' } | { type: 'signal.denied'; message: string };

export type StopEvent =
  | ReserveFact
  | DependantsFact
  | { type: 'target.marked' }
  | FindFact
  | SignalFact
  | { type: 'traces.removed' }
  | { type: 'reservation.released' }
  | EffectFailed;

/**
 * How a stop ended. `stopped`: a process was running and is confirmed dead. `absent`: there was none. `held`: another
 * stop is in progress. `needed`: a running process depends on the target. `survived`: it is still running, and its
 * credential was kept.
 */
export type StopEnd = 'stopped' | 'absent' | 'held' | 'needed' | 'survived' | 'failed';

/** No other stop of the target is in progress any more, so a waiting one may try again. */
export type TurnFact = { type: 'turn.free' };

/**
 * Result for the caller. `pid`: of the process that was stopped or survived, or that is already stopping the target.
 */
export interface StopOutcome {
  readonly type: 'stop.ended';
  readonly target: RecordedProcess;
  readonly end: StopEnd;
  readonly pid: number;
  readonly message: string;
}

export interface StopInput {
  readonly target: RecordedProcess;
}

export interface StopContext extends StopInput, RecordedIdentity {
  readonly end: StopEnd;
  readonly message: string;
}

const stop = setup({
  types: {
    context: {} as StopContext,
    events: {} as StopEvent,
    input: {} as StopInput,
    output: {} as StopOutcome,
  },
  actors: {
    reserve: promiseEffect<ReserveFact, StopInput>('reserve'),
    checkDependants: promiseEffect<DependantsFact, StopInput>('checkDependants'),
    mark: promiseEffect<{ type: 'target.marked' }, StopInput>('mark'),
    findProcess: promiseEffect<FindFact, StopInput>('findProcess'),
    terminate: promiseEffect<SignalFact, RecordedIdentity>('terminate'),
    kill: promiseEffect<SignalFact, RecordedIdentity>('kill'),
    awaitDeath: callbackEffect<{ type: 'process.gone' }, RecordedIdentity>('awaitDeath'),
    /** Removes the record and, if the death is confirmed, also the credential. */
    removeTraces: promiseEffect<{ type: 'traces.removed' }, StopInput & { confirmed: boolean }>('removeTraces'),
    release: promiseEffect<{ type: 'reservation.released' }, StopInput>('release'),
  },
  actions: {
    keepProcess: assign((_, { pid, start }: RecordedIdentity) => ({ pid, start })),
    keepEnd: assign((_, { end, message, pid }: { end: StopEnd; message: string; pid?: number }) => ({
      end,
      message,
      ...(pid === undefined ? {} : { pid }),
    })),
    tellKilling: (_, _facts: { target: string; pid: number }) => {},
  },
  guards: { isFirst: ({ context }) => context.pid === 0 },
  delays: { stopGrace: 15_000, stopConfirm: 3_000 },
});

const target = ({ context }: { context: StopContext }): StopInput => ({ target: context.target });
const found = ({ context }: { context: StopContext }): RecordedIdentity => ({ pid: context.pid, start: context.start });
const failed = {
  target: '#stop.Leaving',
  actions: {
    type: 'keepEnd',
    params: ({ event }: { event: { message: string } }) => ({ end: 'failed' as const, message: event.message }),
  },
} as const;

export const stopMachine = stop.createMachine({
  id: 'stop',
  context: ({ input }) => ({ ...input, pid: 0, start: '-', end: 'failed', message: '' }),
  initial: 'Reserving',
  on: { ...ignoreLateErrors },
  states: {
    Reserving: {
      invoke: effect('reserve', target),
      on: {
        'reservation.taken': 'Reserved',
        'reservation.held': {
          target: 'Ended',
          actions: {
            type: 'keepEnd',
            params: ({ event: { pid } }) => ({ end: 'held', message: `process ${pid} is stopping it`, pid }),
          },
        },
        'effect.failed': {
          target: 'Ended',
          actions: { type: 'keepEnd', params: ({ event }) => ({ end: 'failed', message: event.message }) },
        },
      },
    },

    Reserved: {
      description: 'No other process may stop this target meanwhile.',
      initial: 'Checking',
      on: { 'effect.failed': failed, 'signal.denied': failed },
      states: {
        Checking: {
          invoke: effect('checkDependants', target),
          on: {
            'dependants.none': 'Marking',
            'dependants.running': {
              target: '#stop.Leaving',
              actions: {
                type: 'keepEnd',
                params: ({ event: { names } }) => ({ end: 'needed', message: names }),
              },
            },
          },
        },
        Marking: {
          description: 'Notes that the stop is wanted, so that nothing restarts the target.',
          invoke: effect('mark', target),
          on: { 'target.marked': 'Looking' },
        },
        Looking: {
          invoke: effect('findProcess', target),
          on: {
            'process.found': { target: 'Terminating', actions: { type: 'keepProcess', params: fact } },
            'process.none': [
              {
                guard: 'isFirst',
                target: 'Cleaning',
                actions: { type: 'keepEnd', params: { end: 'absent', message: 'it was not running' } },
              },
              {
                target: 'Cleaning',
                actions: { type: 'keepEnd', params: { end: 'stopped', message: 'it is stopped' } },
              },
            ],
          },
        },
        Terminating: {
          invoke: effect('terminate', found),
          on: { 'signal.sent': 'Waiting', 'process.gone': 'Looking' },
        },
        Waiting: {
          invoke: ongoing('awaitDeath', found),
          after: {
            stopGrace: { target: 'Killing', actions: { type: 'tellKilling', params: ({ context }) => context } },
          },
          on: { 'process.gone': 'Looking' },
        },
        Killing: {
          invoke: effect('kill', found),
          on: { 'signal.sent': 'Confirming', 'process.gone': 'Looking' },
        },
        Confirming: {
          invoke: ongoing('awaitDeath', found),
          after: {
            stopConfirm: {
              target: '#stop.Leaving',
              actions: { type: 'keepEnd', params: { end: 'survived', message: 'it is still there after SIGKILL' } },
            },
          },
          on: { 'process.gone': 'Looking' },
        },
        Cleaning: {
          description: 'The credential is removed only if the death is confirmed.',
          invoke: effect('removeTraces', ({ context, event }) => ({
            target: context.target,
            confirmed: isConfirmed(context, event),
          })),
          on: { 'traces.removed': '#stop.Leaving' },
        },
      },
    },

    Leaving: {
      description: 'Releases the reservation.',
      invoke: effect('release', target),
      on: { 'reservation.released': 'Ended', 'effect.failed': 'Ended' },
    },

    Ended: { type: 'final' },
  },
  output: ({ context: { target, end, pid, message } }) => ({ type: 'stop.ended', target, end, pid, message }),
});

/** Confirmed dead: a process that was found is gone, or a recorded one is proved to be gone. */
const isConfirmed = (context: StopContext, event: StopEvent): boolean =>
  event.type === 'process.none' && (event.record === 'dead' || (event.record === 'absent' && context.pid !== 0));

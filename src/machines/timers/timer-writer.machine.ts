/**
 * timer-writer: turns requests for checkpoint timers into schedules of the broker.
 *
 *   T1  it has its own connection, dialled with the newest credential
 *   T4  a failure is logged with the time of the next attempt, and affects nothing else; it dials again with back-off
 *
 * T2 and T3 (what is refused, arming by compare-and-set) are in `domain/timers/timers.ts` and behind the effect `writeTimers`.
 */
import { assign, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import { callbackEffect, type EffectFailed, ignoreLateErrors, ongoing } from '../effects.ts';

export type TimerWriterFact =
  /** Requests are pulled from now on. */
  { type: 'writer.running' } | { type: 'writer.lost'; why: string };
export type TimerWriterEvent = TimerWriterFact | EffectFailed;

const timerWriter = setup({
  types: { context: {} as { failures: number }, events: {} as TimerWriterEvent },
  actors: { writeTimers: callbackEffect<TimerWriterFact, undefined>('writeTimers') },
  actions: {
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
    tellDown: (_, _facts: { why: string; failures: number }) => {},
    tellAgain: () => {},
  },
  guards: { hasFailed: ({ context }) => context.failures > 0 },
  delays: {
    dialLimit: 15_000,
    steady: 5_000,
    dialAgain: ({ context }) => backOff(context.failures, 5_000, 300_000),
  },
});

const down = <E>(why: (event: E) => string) =>
  ({
    target: '#timer-writer.BackingOff',
    actions: [
      'countFailure',
      {
        type: 'tellDown',
        params: ({ context, event }: { context: { failures: number }; event: E }) => ({
          why: why(event),
          failures: context.failures,
        }),
      },
    ],
  }) as const;

export const timerWriterMachine = timerWriter.createMachine({
  id: 'timer-writer',
  context: { failures: 0 },
  initial: 'Working',
  on: { ...ignoreLateErrors },
  states: {
    Working: {
      invoke: ongoing('writeTimers'),
      initial: 'Dialing',
      states: {
        Dialing: {
          after: { dialLimit: down<unknown>(() => 'no answer in time') },
          on: { 'writer.running': [{ guard: 'hasFailed', target: 'Running', actions: 'tellAgain' }, 'Running'] },
        },
        Running: {
          tags: 'serving',
          initial: 'Fresh',
          states: {
            Fresh: {
              description:
                'A connection that is lost again at once does not count as a success, so the back-off keeps growing.',
              after: { steady: { target: 'Steady', actions: 'forgetFailures' } },
            },
            Steady: { description: 'The connection has lasted, so the back-off starts over.' },
          },
        },
      },
      on: {
        'writer.lost': down<{ why: string }>(({ why }) => why),
        'effect.failed': down<EffectFailed>(({ message }) => message),
      },
    },
    BackingOff: { after: { dialAgain: 'Working' } },
  },
});

/**
 * work-stop: what signals and the end of its stdout mean to `cotal work`. The first signal lets no further run begin; this
 * machine says when the runs that are under way are ended.
 *
 *   WS1  without `--drain`, the first signal ends the runs
 *   WS2  with it, the runs have that time to finish
 *   WS3  a second signal ends them earlier, unless it comes so soon that it is the first one again
 *   WS4  once stdout is closed, the runs are ended, because their output would be lost
 */
import { setup } from 'xstate';
import { callbackEffect, type EffectFailed, fact, ignoreLateErrors, ongoing } from '../effects.ts';

export type StopRequested = { type: 'stop.requested'; signal: string };
export type SignalFact = { type: 'signal.repeated'; signal: string };
export type StdoutClosed = { type: 'stdout.closed'; reason: string };
export type WorkStopEvent = StopRequested | SignalFact | StdoutClosed | EffectFailed;

export interface WorkStopContext {
  /** Null without `--drain`. */
  readonly drainMs: number | null;
}

const workStop = setup({
  types: { context: {} as WorkStopContext, input: {} as WorkStopContext, events: {} as WorkStopEvent },
  actors: { hearSignals: callbackEffect<SignalFact, undefined>('hearSignals') },
  actions: {
    tellDraining: (_, _request: StopRequested) => {},
    tellArmed: () => {},
    endRuns: (_, _cause: { why: string }) => {},
  },
  guards: { mayDrain: ({ context }) => context.drainMs !== null },
  // Wrappers such as `timeout` and `npx` pass on a signal that the worker gets directly too.
  delays: { drain: ({ context }) => context.drainMs ?? 0, sameSignal: 250 },
});

export const workStopMachine = workStop.createMachine({
  id: 'work-stop',
  context: ({ input }) => input,
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      initial: 'Working',
      on: {
        'stdout.closed': {
          target: 'Stopped',
          actions: { type: 'endRuns', params: ({ event }) => ({ why: event.reason }) },
        },
      },
      states: {
        Working: {
          tags: 'serving',
          on: {
            'stop.requested': [
              { guard: 'mayDrain', target: 'Draining', actions: { type: 'tellDraining', params: fact } },
              {
                target: '#work-stop.Stopped',
                actions: { type: 'endRuns', params: ({ event }) => ({ why: event.signal }) },
              },
            ],
          },
        },
        Draining: {
          initial: 'Deaf',
          after: {
            drain: {
              target: '#work-stop.Stopped',
              actions: { type: 'endRuns', params: { why: 'the time of --drain is over' } },
            },
          },
          states: {
            Deaf: { after: { sameSignal: { target: 'Armed', actions: 'tellArmed' } } },
            Armed: {
              invoke: ongoing('hearSignals'),
              on: {
                'signal.repeated': {
                  target: '#work-stop.Stopped',
                  actions: { type: 'endRuns', params: ({ event }) => ({ why: `${event.signal}, the second signal` }) },
                },
              },
            },
          },
        },
      },
    },
    Stopped: { type: 'final' },
  },
});

/**
 * broker-watch: decides whether the broker is gone, only from events of the resident connection (B1).
 *
 *   B2  the broker is gone when the time since the disconnect, minus stalls of this process, reaches the window
 *   B3  it is past the backstop by the clock, no matter how long this process was stalled
 *   B4  a reconnect stops the clock
 *   B5  while the credential is expired this clock stands still; the credential machine handles the outage
 *   B6  events of a replaced connection change nothing
 *   B8  a client that closed for good counts as a disconnect
 */
import { assign, sendParent, setup } from 'xstate';
import { backstopLeft, type Outage, windowLeft } from '../../domain/daemon/outage.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

/** `connection` numbers the resident connections of this process, so that events of a replaced one are recognized. */
export type ConnectionFact =
  | { type: 'broker.disconnected'; connection: number; at: number }
  | { type: 'broker.reconnected'; connection: number }
  | { type: 'broker.closed'; connection: number; at: number }
  | { type: 'credential.expired'; connection: number; at: number };

/**
 * The same measurement for two clocks that run in parallel. Each has its own event name, so the other cannot take it.
 */
export type WindowFact = { type: 'window.measured' } & Outage;
export type BackstopFact = { type: 'backstop.measured' } & Outage;

export type BrokerWatchEvent =
  | ConnectionFact
  | WindowFact
  | BackstopFact
  | EffectFailed
  /** The process has a new resident connection. `connected` is false if it could not be dialled yet. */
  | { type: 'connection.replaced'; connection: number; connected: boolean; at: number };

export type BrokerWatchReport = { type: 'broker.gone' } | { type: 'broker.past-backstop' };

export interface BrokerWatchInput {
  readonly connection: number;
  readonly windowMs: number;
  readonly backstopMs: number;
}

export interface BrokerWatchContext extends BrokerWatchInput {
  /** Monotonic time of the disconnect. */
  readonly since: number;
  readonly windowWaitMs: number;
  readonly backstopWaitMs: number;
}

const brokerWatch = setup({
  types: { context: {} as BrokerWatchContext, events: {} as BrokerWatchEvent, input: {} as BrokerWatchInput },
  actors: {
    measureForWindow: promiseEffect<WindowFact, { since: number }>('measureForWindow'),
    measureForBackstop: promiseEffect<BackstopFact, { since: number }>('measureForBackstop'),
  },
  actions: {
    startClock: assign(({ context }, { at }: { at: number }) => ({
      since: at,
      windowWaitMs: context.windowMs,
      backstopWaitMs: context.backstopMs,
    })),
    keepConnection: assign((_, { connection }: { connection: number }) => ({ connection })),
    waitForWindow: assign(({ context }, outage: Outage) => ({ windowWaitMs: windowLeft(outage, context.windowMs) })),
    waitForBackstop: assign(({ context }, outage: Outage) => ({
      backstopWaitMs: backstopLeft(outage, context.backstopMs),
    })),
    report: sendParent((_, report: BrokerWatchReport) => report),
  },
  guards: {
    isResident: ({ context }, { connection }: { connection: number }) => connection === context.connection,
    isGone: ({ context }, outage: Outage) => windowLeft(outage, context.windowMs) <= 0,
    isPastBackstop: ({ context }, outage: Outage) => backstopLeft(outage, context.backstopMs) <= 0,
    isOf: (_, { effect, of }: { effect: string; of: string }) => effect === of,
    isConnected: (_, { connected }: { connected: boolean }) => connected,
  },
  delays: {
    window: ({ context }) => context.windowWaitMs,
    backstop: ({ context }) => context.backstopWaitMs,
  },
});

const resident = { type: 'isResident', params: fact } as const;
const since = ({ context }: { context: BrokerWatchContext }) => ({ since: context.since });
const of =
  (name: string) =>
  ({ event }: { event: EffectFailed }) => ({ effect: event.effect, of: name });
const startsClock = { type: 'startClock', params: fact } as const;

export const brokerWatchMachine = brokerWatch.createMachine({
  id: 'broker-watch',
  context: ({ input }) => ({ ...input, since: 0, windowWaitMs: input.windowMs, backstopWaitMs: input.backstopMs }),
  initial: 'Connected',
  on: {
    ...ignoreLateErrors,
    'connection.replaced': [
      {
        guard: { type: 'isConnected', params: fact },
        target: '.Connected',
        actions: { type: 'keepConnection', params: fact },
      },
      { target: '.Disconnected', actions: [{ type: 'keepConnection', params: fact }, startsClock] },
    ],
    'credential.expired': { guard: resident, target: '.Suspended' },
  },
  states: {
    Connected: {
      tags: 'healthy',
      on: {
        'broker.disconnected': { guard: resident, target: 'Disconnected', actions: startsClock },
        'broker.closed': { guard: resident, target: 'Disconnected', actions: startsClock },
      },
    },

    Disconnected: {
      on: { 'broker.reconnected': { guard: resident, target: 'Connected' } },
      type: 'parallel',
      states: {
        window: {
          description: 'Counts the outage without the time in which this process stalled.',
          initial: 'Waiting',
          states: {
            Waiting: { after: { window: 'Measuring' } },
            Measuring: {
              invoke: effect('measureForWindow', since),
              on: {
                'window.measured': [
                  {
                    guard: { type: 'isGone', params: fact },
                    target: '#broker-watch.Gone',
                    actions: { type: 'report', params: { type: 'broker.gone' } },
                  },
                  { target: 'Waiting', actions: { type: 'waitForWindow', params: fact } },
                ],
                'effect.failed': { guard: { type: 'isOf', params: of('measureForWindow') }, target: 'Waiting' },
              },
            },
          },
        },
        backstop: {
          description: 'Counts the whole outage.',
          initial: 'Waiting',
          states: {
            Waiting: { after: { backstop: 'Measuring' } },
            Measuring: {
              invoke: effect('measureForBackstop', since),
              on: {
                'backstop.measured': [
                  {
                    guard: { type: 'isPastBackstop', params: fact },
                    target: '#broker-watch.PastBackstop',
                    actions: { type: 'report', params: { type: 'broker.past-backstop' } },
                  },
                  { target: 'Waiting', actions: { type: 'waitForBackstop', params: fact } },
                ],
                'effect.failed': { guard: { type: 'isOf', params: of('measureForBackstop') }, target: 'Waiting' },
              },
            },
          },
        },
      },
    },

    Suspended: { description: 'The credential is expired, so events of the connection say nothing about the broker.' },

    Gone: { type: 'final' },
    PastBackstop: { description: 'The outage is too long even if this process stalled.', type: 'final' },
  },
});

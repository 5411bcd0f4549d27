/**
 * door: one loopback port for observing a process: the inspector, or metrics and health.
 *
 *   I1  a port that cannot be opened, or is lost, is retried with back-off forever. The machine reports to nobody, so
 *       nothing waits for it or ends because of it
 *   I2  a refusal is logged once, and again only if the reason changes
 *   I3  after a stop nothing listens
 */
import { assign, raise, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import { callbackEffect, fact, ignoreLateErrors, reasonOf } from '../effects.ts';

export type DoorFact =
  | { type: 'door.opened'; port: number }
  /** `why`: an error code such as EADDRINUSE. */
  | { type: 'door.refused'; why: string }
  | { type: 'door.lost'; why: string };

export type DoorEvent = DoorFact | { type: 'stop.requested' };

export interface DoorInput {
  /** 0 means any free port. */
  readonly port: number;
  readonly backOffMs: number;
  readonly backOffLimitMs: number;
}

export interface DoorContext extends DoorInput {
  /** Consecutive refusals. */
  readonly failures: number;
  /** Reason of the last refusal; empty while the port is open. */
  readonly why: string;
}

const door = setup({
  types: { context: {} as DoorContext, events: {} as DoorEvent, input: {} as DoorInput },
  actors: { keepDoor: callbackEffect<DoorFact, { port: number }>('keepDoor') },
  actions: {
    lost: raise(({ event }): DoorEvent => ({ type: 'door.lost', why: reasonOf({ event }) })),
    countRefusal: assign(({ context }, { why }: { why: string }) => ({ failures: context.failures + 1, why })),
    forgetRefusals: assign({ failures: 0, why: '' }),
    tellOpened: (_, _facts: { port: number }) => {},
    tellRefused: (_, _facts: { port: number; why: string }) => {},
  },
  guards: {
    isKnown: ({ context }, { why }: { why: string }) => why === context.why,
  },
  delays: {
    backOff: ({ context }) => backOff(context.failures, context.backOffMs, context.backOffLimitMs),
  },
});

const why = ({ event }: { event: { why: string } }) => ({ why: event.why });
const told = ({ context, event }: { context: DoorContext; event: { why: string } }) => ({
  port: context.port,
  why: event.why,
});
const refused = [
  {
    guard: { type: 'isKnown', params: why },
    target: 'BackingOff',
    actions: { type: 'countRefusal', params: why },
  },
  {
    target: 'BackingOff',
    actions: [
      { type: 'countRefusal', params: why },
      { type: 'tellRefused', params: told },
    ],
  },
] as const;

export const doorMachine = door.createMachine({
  id: 'door',
  context: ({ input }) => ({ ...input, failures: 0, why: '' }),
  initial: 'Keeping',
  on: { ...ignoreLateErrors, 'stop.requested': '.Closed' },
  states: {
    Keeping: {
      description: 'An HTTP server runs for the port.',
      invoke: {
        id: 'keepDoor',
        src: 'keepDoor',
        input: ({ context }) => ({ port: context.port }),
        onError: { actions: 'lost' },
      },
      initial: 'Opening',
      states: {
        Opening: {
          on: {
            'door.opened': {
              target: 'Open',
              actions: ['forgetRefusals', { type: 'tellOpened', params: fact }],
            },
          },
        },
        Open: { tags: 'serving' },
      },
      on: { 'door.refused': refused, 'door.lost': refused },
    },
    BackingOff: { after: { backOff: 'Keeping' } },
    Closed: { type: 'final' },
  },
});

/**
 * rails: answers requests on `ctl.delivery` and `ctl.delivery-admin`.
 *
 *   K1  bound last and unbound first: the subscriptions end before anything else is stopped
 *   K4  while the fence holds, every accepted request is answered
 *
 * If the subscriptions are lost, that is logged and reported, and they are made again. After a doubt the daemon stops
 * this machine. Callers get no answer then and may try again.
 */
import { assign, raise, sendParent, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import { callbackEffect, fact, ignoreLateErrors, reasonOf } from '../effects.ts';

export type RailsEvent = { type: 'rails.bound' } | { type: 'rails.lost'; why: string };
export type RailsReport = RailsEvent;

const rails = setup({
  types: { context: {} as { failures: number }, events: {} as RailsEvent },
  actors: { serveRails: callbackEffect<RailsEvent, undefined>('serveRails') },
  actions: {
    lost: raise(({ event }): RailsEvent => ({ type: 'rails.lost', why: reasonOf({ event }) })),
    report: sendParent((_, report: RailsReport) => report),
    tellLost: (_, _facts: { why: string }) => {},
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
  },
  delays: { backOff: ({ context }) => backOff(context.failures, 250, 5_000) },
});

export const railsMachine = rails.createMachine({
  id: 'rails',
  context: { failures: 0 },
  initial: 'Serving',
  on: { ...ignoreLateErrors },
  states: {
    Serving: {
      invoke: { id: 'serveRails', src: 'serveRails', onError: { actions: 'lost' } },
      initial: 'Unbound',
      states: {
        Unbound: {
          on: {
            'rails.bound': {
              target: 'Bound',
              actions: ['forgetFailures', { type: 'report', params: { type: 'rails.bound' } }],
            },
          },
        },
        Bound: { tags: 'serving' },
      },
      on: {
        'rails.lost': {
          target: 'BackingOff',
          actions: ['countFailure', { type: 'tellLost', params: fact }, { type: 'report', params: fact }],
        },
      },
    },
    BackingOff: { after: { backOff: 'Serving' } },
  },
});

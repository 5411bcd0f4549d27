/**
 * provider-link: the connection of one provider to one hosted node, on the provider's side.
 *
 *   H1   connected means `Ready`: a register was accepted, with cursors, on this connection
 *   H2   before `Ready` only node.register is sent
 *   H3   a deliver before `Ready` ends the attempt and is not acknowledged
 *   H4   every failure closes the socket; in `BackingOff` there is no socket and nothing is dialled
 *   H5   every failure is logged with its code and counted; only a token that cannot be obtained ends the link
 *   H6   the pause is what the peer asked for, otherwise it doubles with every failure until an inventory is answered
 *   H7   a peer that answers nothing for 120 s counts as gone, even if its socket is open
 *   H8   heartbeat and inventory are sent at once and then at intervals; a refused inventory is requested again
 *   H9   after a 401 the token is read again, up to five times with back-off; then the link gives up
 *   H10  a stop ends the link in every state, and nothing is dialled afterwards
 *   H11  after a gap an inventory is requested at once; if its cursors do not close the gap, the session ends
 *
 * The socket lives exactly as long as the state `Attempt`. Frames are not events of this machine; the session only
 * reports what changes the state.
 */

import { assign, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';

export interface Failure {
  /** A stable code: one from the peer, or a `LinkErrorCode`. */
  readonly code: string;
  readonly message: string;
}

/** Failures that the link itself detects. The peer has codes of its own. */
export type LinkErrorCode =
  | 'connect_timeout'
  | 'register_timeout'
  | 'unauthorized'
  | 'early_deliver'
  | 'cursor_not_accepted'
  | 'transport_closed'
  | 'write_failed'
  | 'no_reply'
  | 'sequence_gap'
  | 'effect_failed';

/** Sent by the socket while an attempt lasts. */
export type SocketFact =
  | { type: 'transport.opened' }
  | ({ type: 'dial.failed' } & Failure)
  /** The upgrade was answered with 401: the token is not valid, or no longer. */
  | { type: 'dial.unauthorized' }
  /** There is no token and there will be none, so reading it again is useless. */
  | ({ type: 'token.refused' } & Failure)
  | { type: 'register.accepted' }
  | ({ type: 'register.refused'; guidanceMs: number | null } & Failure)
  /** A deliver for an identity whose cursor this connection does not have. It was not acknowledged. */
  | { type: 'deliver.uncertified'; agentId: string; seq: number }
  /** A deliver out of sequence. It was not acknowledged. */
  | { type: 'gap.met'; agentId: string; expected: number; seq: number }
  /** The peer answered a request of this connection. Nothing else proves that it is there. */
  | { type: 'reply.came' }
  | { type: 'transport.closed'; code: number; reason: string };

export type WriteFailed = { type: 'write.failed'; message: string };
export type RegisterFact = { type: 'register.written' } | WriteFailed;
export type HeartbeatFact = { type: 'heartbeat.written' } | WriteFailed;
export type InventoryFact =
  /** `gaps`: identities that still miss their next deliver, given the cursors of this reply. */
  | { type: 'inventory.replied'; agents: number; rejected: number; gaps: number }
  | ({ type: 'inventory.refused' } & Failure)
  | WriteFailed;
export type RetryFact = { type: 'retry.planned'; waitMs: number };

export type LinkEvent =
  | SocketFact
  | RegisterFact
  | HeartbeatFact
  | InventoryFact
  | RetryFact
  | EffectFailed
  | { type: 'stop.requested' };

/** How a link ends; every other failure leads to a retry. `failure`: the last one, or the one that ended the link. */
export interface LinkEnd {
  readonly end: 'stopped' | 'refused';
  readonly failure: Failure | null;
}

export interface LinkInput {
  /** How many 401 responses cause the token to be read again before the link gives up. */
  readonly tokenRereads: number;
}

export interface LinkContext extends LinkInput {
  /** Consecutive failures; an inventory reply resets them. */
  readonly failures: number;
  /** Consecutive 401 responses; an open socket resets them. */
  readonly unauthorized: number;
  readonly end: LinkEnd['end'];
  readonly failure: Failure | null;
  /** Pause that the peer asked for with the last failure. */
  readonly guidanceMs: number | null;
  readonly waitMs: number;
}

const link = setup({
  types: {
    context: {} as LinkContext,
    events: {} as LinkEvent,
    input: {} as LinkInput,
    output: {} as LinkEnd,
    tags: {} as 'serving' | 'transport',
  },
  actors: {
    /** The socket of one attempt: reads the token, connects and reports what arrives. Closed when the state is left. */
    holdSocket: callbackEffect<SocketFact, { renewToken: boolean }>('holdSocket'),
    writeRegister: promiseEffect<RegisterFact, undefined>('writeRegister'),
    sendHeartbeat: promiseEffect<HeartbeatFact, undefined>('sendHeartbeat'),
    syncInventory: promiseEffect<InventoryFact, undefined>('syncInventory'),
    planRetry: promiseEffect<RetryFact, { failures: number; guidanceMs: number | null }>('planRetry'),
  },
  actions: {
    keepFailure: assign(
      ({ context }, { code, message, guidanceMs = null }: Failure & { guidanceMs?: number | null }) => ({
        failures: context.failures + 1,
        failure: { code, message },
        guidanceMs,
      }),
    ),
    keepRefusal: assign((_, { code, message }: Failure) => ({ end: 'refused' as const, failure: { code, message } })),
    countUnauthorized: assign(({ context }) => ({ unauthorized: context.unauthorized + 1 })),
    forgetUnauthorized: assign({ unauthorized: 0 }),
    forgetFailures: assign({ failures: 0, guidanceMs: null }),
    keepWait: assign((_, { waitMs }: { waitMs: number }) => ({ waitMs })),
    tellReady: () => {},
    tellRejected: (_, _facts: Failure & { guidanceMs: number | null }) => {},
    tellFailed: (_, _facts: Failure) => {},
    tellRefused: (_, _facts: Failure) => {},
    tellUncertified: (_, _facts: { agentId: string; seq: number }) => {},
    tellGap: (_, _facts: { agentId: string; expected: number; seq: number }) => {},
    tellInventoryRefused: (_, _facts: Failure) => {},
  },
  guards: {
    mayReadTokenAgain: ({ context }) => context.unauthorized < context.tokenRereads,
    leavesGap: (_, { gaps }: { gaps: number }) => gaps > 0,
    isUnregistered: (_, { code }: { code: string }) => code === 'provider_not_registered',
  },
  delays: {
    connectWithin: 15_000,
    registerWithin: 10_000,
    heartbeatEvery: 12_000,
    inventoryEvery: 60_000,
    inventoryAgain: 5_000,
    deadAfter: 120_000,
    retryAfter: ({ context }) => context.waitMs,
  },
});

type With<E> = { context: LinkContext; event: E };
type Told = Failure & { guidanceMs?: number | null };

const known = (code: LinkErrorCode, message: string): Failure => ({ code, message });

/** Ends the attempt with this failure. */
const fails = <E>(params: (of: With<E>) => Told) =>
  ({
    target: '#provider-link.BackingOff',
    actions: [
      { type: 'keepFailure', params },
      { type: 'tellFailed', params },
    ],
  }) as const;
const failsWith = (code: LinkErrorCode, message: string) => fails(() => known(code, message));
const refused = <E>(params: (of: With<E>) => Failure) =>
  ({
    target: '#provider-link.Refused',
    actions: [
      { type: 'keepRefusal', params },
      { type: 'tellRefused', params },
    ],
  }) as const;

const unauthorized = () => known('unauthorized', 'the peer refuses the token of this node');

export const providerLinkMachine = link.createMachine({
  id: 'provider-link',
  description:
    'Goes from Disconnected to Ready, which needs an accepted register. After a conflict or a lost socket, it backs off and dials again.',
  context: ({ input }) => ({
    ...input,
    failures: 0,
    unauthorized: 0,
    end: 'stopped',
    failure: null,
    guidanceMs: null,
    waitMs: 1_000,
  }),
  initial: 'Attempt',
  on: { ...ignoreLateErrors, 'stop.requested': '.Stopped' },
  states: {
    Attempt: {
      description: 'One connection, from the dial to its end.',
      invoke: ongoing('holdSocket', ({ context }) => ({ renewToken: context.unauthorized > 0 })),
      initial: 'Disconnected',
      on: {
        'transport.closed': fails(({ event: { code, reason } }) =>
          known('transport_closed', `the socket closed with ${code}${reason === '' ? '' : ` ${reason}`}`),
        ),
        'write.failed': fails(({ event }) => known('write_failed', event.message)),
        'effect.failed': fails(({ event }) => known('effect_failed', `${event.effect}: ${event.message}`)),
      },
      states: {
        Disconnected: {
          after: { connectWithin: failsWith('connect_timeout', 'no socket within the time for it') },
          on: {
            'transport.opened': { target: 'Unregistered', actions: 'forgetUnauthorized' },
            'dial.failed': fails(fact),
            'dial.unauthorized': [
              {
                guard: 'mayReadTokenAgain',
                ...fails(unauthorized),
                actions: ['countUnauthorized', ...fails(unauthorized).actions],
              },
              refused(unauthorized),
            ],
            'token.refused': refused(fact),
          },
        },

        Unregistered: {
          description: 'One deadline covers both sending the register and its reply.',
          tags: 'transport',
          after: { registerWithin: failsWith('register_timeout', 'the register was not answered within its time') },
          initial: 'TransportConnected',
          states: {
            TransportConnected: {
              invoke: effect('writeRegister'),
              on: { 'register.written': 'Registering' },
            },
            Registering: {},
          },
          on: {
            'register.accepted': { target: 'Ready', actions: 'tellReady' },
            'register.refused': {
              target: '#provider-link.BackingOff',
              actions: [
                { type: 'keepFailure', params: fact },
                { type: 'tellRejected', params: fact },
              ],
            },
            'deliver.uncertified': fails(({ event: { agentId, seq } }) =>
              known('early_deliver', `a deliver of ${agentId}, ${seq}, came before the register was accepted`),
            ),
          },
        },

        Ready: {
          tags: ['transport', 'serving'],
          type: 'parallel',
          states: {
            heartbeat: {
              initial: 'Sending',
              states: {
                Sending: {
                  invoke: effect('sendHeartbeat'),
                  on: { 'heartbeat.written': 'Resting' },
                },
                Resting: { after: { heartbeatEvery: 'Sending' } },
              },
            },
            inventory: {
              initial: 'Asking',
              states: {
                Asking: {
                  invoke: effect('syncInventory'),
                  on: {
                    'inventory.replied': [
                      {
                        guard: { type: 'leavesGap', params: fact },
                        ...failsWith('sequence_gap', 'a deliver is missing and the peer does not send it again'),
                      },
                      { target: 'Resting', actions: 'forgetFailures' },
                    ],
                    'inventory.refused': [
                      { guard: { type: 'isUnregistered', params: fact }, ...fails(fact) },
                      { target: 'Refused', actions: { type: 'tellInventoryRefused', params: fact } },
                    ],
                  },
                },
                Resting: {
                  after: { inventoryEvery: 'Asking' },
                  on: { 'gap.met': { target: 'Asking', actions: { type: 'tellGap', params: fact } } },
                },
                Refused: { after: { inventoryAgain: 'Asking' } },
              },
            },
            proof: {
              initial: 'Awaited',
              states: {
                Awaited: {
                  description: 'Each reply renews the deadline of the connection.',
                  after: { deadAfter: failsWith('no_reply', 'nothing was answered for too long') },
                  on: { 'reply.came': { target: 'Awaited', reenter: true } },
                },
              },
            },
          },
          on: {
            'deliver.uncertified': { actions: { type: 'tellUncertified', params: fact } },
            'gap.met': { actions: { type: 'tellGap', params: fact } },
          },
        },
      },
    },

    BackingOff: {
      initial: 'Planning',
      states: {
        Planning: {
          invoke: effect('planRetry', ({ context: { failures, guidanceMs } }) => ({ failures, guidanceMs })),
          on: {
            'retry.planned': { target: 'Waiting', actions: { type: 'keepWait', params: fact } },
            'effect.failed': 'Waiting',
          },
        },
        Waiting: { after: { retryAfter: '#provider-link.Attempt' } },
      },
    },

    Refused: { description: 'There is no valid token.', type: 'final' },
    Stopped: { type: 'final' },
  },
  output: ({ context: { end, failure } }) => ({ end, failure }),
});

/**
 * provider-link: the client's side of a WebSocket connection to the provider plane, the server that keeps messages for
 * hosted agents. The server knows each connecting machine as a *node*, and each program on it as a *provider*.
 *
 * The *peer* is that server. A *register* is the link's first request on a connection, `node.register`. A *deliver* is
 * the peer's frame with one message for an agent. An *inventory* is the link's request that lists its agents; the reply
 * has each agent's *cursor*, the number of its last acknowledged delivery.
 *
 * The machine keeps these invariants, which its path tests cite by their numbers:
 *
 *   H1   the link counts as connected only in `Ready`: on this connection, the peer has accepted the register while
 *        the link was in `Registering`, and has agreed to use cursors
 *   H2   before `Ready` only node.register is sent
 *   H3   a deliver before `Ready` ends the connection attempt and is not acknowledged
 *   H4   every failure closes the socket; in `BackingOff` there is no socket and no attempt to connect
 *   H5   every failure is logged with its code and counted; the only one that ends the link is having no valid token
 *   H6   the pause before a retry is the peer's `retry_after_ms`; without one, it doubles with each failure
 *        until an inventory is answered
 *   H7   a peer that answers nothing for 120 s counts as gone, even if its socket is open
 *   H8   heartbeat and inventory are sent at once and then at intervals; a refused inventory is requested again
 *   H9   after a 401 the token is read again, up to five times with back-off; then the link gives up
 *   H10  a stop ends the link in every state, and it does not connect again
 *   H11  after a gap in an agent's deliveries, an inventory is requested at once; if the gap stays, the link reconnects
 *
 * The socket lives exactly as long as the state `Attempt`. Frames are not events of this machine: the effect that holds
 * the socket handles them, and reports only what matters to the machine.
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
  /**
   * The failure's stable error code: either the code that the provider plane's server has sent, or a `LinkErrorCode`.
   */
  readonly code: string;
  readonly message: string;
}

/** The codes of failures that the link detects itself, as opposed to those that the server reports. */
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

/** The facts that the effect `holdSocket` sends during one connection attempt. */
export type SocketFact =
  | { type: 'transport.opened' }
  | ({ type: 'dial.failed' } & Failure)
  /** The server answered the WebSocket upgrade with 401: the node's token is wrong, or no longer valid. */
  | { type: 'dial.unauthorized' }
  /** The node's token cannot be obtained, and a retry would not change that. */
  | ({ type: 'token.refused' } & Failure)
  /**
   * The link's request to register was written to the socket. This event always comes before `register.accepted` or
   * `register.refused`. If the server's reply arrives before the socket has reported the write, the reply proves the
   * write, and this event is sent first.
   */
  | { type: 'register.written' }
  | { type: 'register.accepted' }
  | ({ type: 'register.refused'; guidanceMs: number | null } & Failure)
  /**
   * The server has sent a message for an agent, but has not yet told the link on this connection where the agent's
   * cursor (its last acknowledged delivery) stands. The link did not acknowledge the message.
   */
  | { type: 'deliver.uncertified'; agentId: string; seq: number }
  /**
   * The server has sent a message for an agent out of order: its number `seq` is not the `expected` next one. The link
   * did not acknowledge the message.
   */
  | { type: 'gap.met'; agentId: string; expected: number; seq: number }
  /** The server has replied to a request on this connection. Only a reply proves that the server is alive. */
  | { type: 'reply.came' }
  | { type: 'transport.closed'; code: number; reason: string };

export type WriteFailed = { type: 'write.failed'; message: string };
export type RegisterFact = { type: 'register.written' } | WriteFailed;
export type HeartbeatFact = { type: 'heartbeat.written' } | WriteFailed;
export type InventoryFact =
  /**
   * The link has sent the server its list of agents (the *inventory*), and the server has replied. `gaps` counts the
   * agents for which a message arrived out of order, and whose missing message has still not come.
   */
  | { type: 'inventory.replied'; agents: number; rejected: number; gaps: number }
  | ({ type: 'inventory.refused' } & Failure)
  | WriteFailed;
export type RetryFact = { type: 'retry.planned'; waitMs: number };

export type LinkEvent =
  SocketFact | RegisterFact | HeartbeatFact | InventoryFact | RetryFact | EffectFailed | { type: 'stop.requested' };

/**
 * The link's output. It ends only when it is stopped or has no valid token; every other failure leads to a retry.
 * `failure` is the latest failure, if there was one.
 */
export interface LinkEnd {
  readonly end: 'stopped' | 'refused';
  readonly failure: Failure | null;
}

export interface LinkInput {
  /** How many 401 responses cause the token to be read again before the link gives up. */
  readonly tokenRereads: number;
}

export interface LinkContext extends LinkInput {
  /**
   * How many connection attempts in a row have failed. The count is reset once a connection works: the link has sent
   * the server its list of agents, the server has accepted it, and no agent's next message is missing.
   */
  readonly failures: number;
  /** How many 401 responses the link has had since a socket last opened. */
  readonly unauthorized: number;
  readonly end: LinkEnd['end'];
  readonly failure: Failure | null;
  /** How long the server, in its latest refusal, asked the link to wait before the next attempt. */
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
    /**
     * Owns the socket of one connection attempt: reads the node's token, connects, and reports what arrives. The socket
     * is closed when the machine leaves the state `Attempt`.
     */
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
type GuidedFailure = Failure & { guidanceMs?: number | null };

const linkFailure = (code: LinkErrorCode, message: string): Failure => ({ code, message });

/** Builds the transition that ends the connection attempt, logs its failure, and backs off. */
const fails = <E>(params: (of: With<E>) => GuidedFailure) =>
  ({
    target: '#provider-link.BackingOff',
    actions: [
      { type: 'keepFailure', params },
      { type: 'tellFailed', params },
    ],
  }) as const;
const failsWith = (code: LinkErrorCode, message: string) => fails(() => linkFailure(code, message));
const refused = <E>(params: (of: With<E>) => Failure) =>
  ({
    target: '#provider-link.Refused',
    actions: [
      { type: 'keepRefusal', params },
      { type: 'tellRefused', params },
    ],
  }) as const;

const unauthorized = () => linkFailure('unauthorized', 'the peer refuses the token of this node');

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
          linkFailure('transport_closed', `the socket closed with ${code}${reason === '' ? '' : ` ${reason}`}`),
        ),
        'write.failed': fails(({ event }) => linkFailure('write_failed', event.message)),
        'effect.failed': fails(({ event }) => linkFailure('effect_failed', `${event.effect}: ${event.message}`)),
      },
      states: {
        Disconnected: {
          description: 'Reads the token and dials.',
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
            Registering: {
              on: {
                'register.accepted': { target: '#provider-link.Attempt.Ready', actions: 'tellReady' },
                'register.refused': {
                  target: '#provider-link.BackingOff',
                  actions: [
                    { type: 'keepFailure', params: fact },
                    { type: 'tellRejected', params: fact },
                  ],
                },
              },
            },
          },
          on: {
            'deliver.uncertified': fails(({ event: { agentId, seq } }) =>
              linkFailure('early_deliver', `a deliver of ${agentId}, ${seq}, came before the register was accepted`),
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
                Refused: {
                  description: 'The inventory was refused, and is sent again.',
                  after: { inventoryAgain: 'Asking' },
                },
              },
            },
            proof: {
              description: 'Watches that the peer is alive.',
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

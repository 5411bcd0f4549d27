/**
 * provider-socket: decides what one socket of a node may do. The same code runs in Node.js and in workerd, where its
 * snapshot is stored as the socket's attachment. So it has no timers and no effects, and events carry the time.
 *
 *   P1  a socket is deliverable, counts as alive, and may change anything only after node.register was accepted on it
 *   P2  `lastSeen` is the time of the last accepted frame; an open socket or a refused frame is no sign of life
 *   P3  after a failed registration nothing is deliverable, even on a connection that was bound before
 *   P4  a socket that stays unbound too long is reaped, but not while its register is within its own deadline
 *   P5  a bound socket that is silent too long is reaped, even if it is still open
 *   P6  once it is superseded, reaped, overloaded or closed, later events change nothing
 *
 * Every waiting state is bounded by `time.passed`, which the reaper sends when the node's alarm fires. `lastSeen`
 * changes with every frame, so it is stored beside the snapshot and not in it.
 */
import { assign, setup } from 'xstate';
import { hasElapsed } from '../../domain/provider/liveness.ts';
import type { ProviderId } from '../../domain/provider/names.ts';
import { fact } from '../effects.ts';

export interface SocketInput {
  readonly connection: string;
  readonly workspace: string;
  readonly node: string;
  /** Milliseconds, like all times here. */
  readonly openedAt: number;
  readonly bounds: {
    readonly reapMs: number;
    readonly unboundMs: number;
    /** Time for a register. After that, it no longer protects an unbound socket from being reaped. */
    readonly registerMs: number;
  };
}

export interface SocketContext extends SocketInput {
  /** When the socket became unbound. */
  readonly unboundSince: number;
  /** When the current register was requested; 0 if there is none. */
  readonly registerAskedAt: number;
  /** The provider that the connection was last bound to. */
  readonly provider: ProviderId | null;
}

type Accepted = { readonly type: 'register.accepted'; readonly at: number; readonly provider: ProviderId };
export type SocketEvent =
  | { readonly type: 'register.asked'; readonly at: number }
  | (Accepted & { readonly mode: 'immediate' | 'agent_scoped' })
  | { readonly type: 'register.failed'; readonly at: number }
  | { readonly type: 'provider.deregistered'; readonly at: number }
  | { readonly type: 'challenger.accepted'; readonly at: number }
  | { readonly type: 'time.passed'; readonly at: number; readonly lastSeen: number }
  | { readonly type: 'queue.overflowed'; readonly at: number }
  | { readonly type: 'socket.closed'; readonly at: number };

const socket = setup({
  types: { context: {} as SocketContext, events: {} as SocketEvent, input: {} as SocketInput },
  actions: {
    asked: assign((_, { at }: { at: number }) => ({ registerAskedAt: at })),
    bind: assign((_, { provider }: { provider: ProviderId }) => ({ provider, registerAskedAt: 0 })),
    unbind: assign((_, { at }: { at: number }) => ({ provider: null, unboundSince: at, registerAskedAt: 0 })),
    answered: assign({ registerAskedAt: 0 }),
  },
  guards: {
    isAgentScoped: (_, { mode }: { mode: 'immediate' | 'agent_scoped' }) => mode === 'agent_scoped',
    isSilent: ({ context }, { at, lastSeen }: { at: number; lastSeen: number }) =>
      at - lastSeen >= context.bounds.reapMs,
    isOverdue: ({ context: { unboundSince, bounds } }, { at }: { at: number }) =>
      hasElapsed(unboundSince, at, bounds.unboundMs),
    isOverdueAndUnanswered: ({ context: { unboundSince, registerAskedAt, bounds } }, { at }: { at: number }) =>
      hasElapsed(unboundSince, at, bounds.unboundMs) && hasElapsed(registerAskedAt, at, bounds.registerMs),
  },
});

const bound = [
  {
    guard: { type: 'isAgentScoped', params: fact },
    target: '#provider-socket.Bound.AgentScoped',
    actions: { type: 'bind', params: fact },
  },
  { target: '#provider-socket.Bound.Immediate', actions: { type: 'bind', params: fact } },
] as const;

export const providerSocketMachine = socket.createMachine({
  id: 'provider-socket',
  context: ({ input }) => ({
    ...input,
    unboundSince: input.openedAt,
    registerAskedAt: 0,
    provider: null,
  }),
  initial: 'Unbound',
  states: {
    Unbound: {
      initial: 'Waiting',
      states: {
        Waiting: {
          on: {
            'register.asked': { target: 'Registering', actions: { type: 'asked', params: fact } },
            'time.passed': { guard: { type: 'isOverdue', params: fact }, target: '#provider-socket.Reaped' },
          },
        },
        Registering: {
          on: {
            'register.asked': { actions: { type: 'asked', params: fact } },
            'register.accepted': bound,
            'register.failed': { target: 'Waiting', actions: 'answered' },
            'time.passed': {
              guard: { type: 'isOverdueAndUnanswered', params: fact },
              target: '#provider-socket.Reaped',
            },
          },
        },
      },
    },

    Bound: {
      tags: 'bound',
      initial: 'Withdrawn',
      states: {
        Immediate: { description: 'Delivers to every agent at once.', tags: 'deliverable' },
        AgentScoped: { description: 'Delivers only to the agents that are ready.', tags: 'deliverable' },
        Withdrawn: {
          description:
            'A registration on this bound connection failed. It keeps its provider, but nothing is delivered.',
        },
      },
      on: {
        'register.asked': { actions: { type: 'asked', params: fact } },
        'register.accepted': bound,
        'register.failed': { target: '.Withdrawn', actions: 'answered' },
        'provider.deregistered': { target: 'Unbound', actions: { type: 'unbind', params: fact } },
        'challenger.accepted': 'Superseded',
        'time.passed': { guard: { type: 'isSilent', params: fact }, target: 'Reaped' },
      },
    },

    Superseded: { description: 'Another connection took over the provider.', type: 'final' },
    Reaped: { description: 'Silent or unregistered for too long.', type: 'final' },
    Overloaded: { type: 'final' },
    Closed: { type: 'final' },
  },
  on: {
    'queue.overflowed': '.Overloaded',
    'socket.closed': '.Closed',
  },
});

/**
 * provider-agent: the readiness and replay of one agent on one socket (rules 5 and 6). The same code runs in Node.js and
 * in workerd, where it outlasts hibernation, so it has no timers and no effects. The registry reads a page for every
 * agent that is tagged `reading`. Pages and new rows take turns in the node's queue, so no row slips between them.
 *
 *   R1  an agent is ready only after its cursor was written to this socket, and until it is withdrawn
 *   R2  replay starts at that cursor, and starts again only if the cursor has skipped rows: the peer refused all after them
 *   R3  it is live only once the database has shown that no older row waits, and only until one may wait again
 *   R4  while its window is full no page is read for it; then it goes on where it was
 *   R5  `sent` moves back only with a new replay
 */
import { assign, setup } from 'xstate';
import { fact } from '../effects.ts';

export interface AgentContext {
  /** The cursor that the replay started from: nothing at or below it was written here. */
  readonly base: number;
  /** Highest sequence written on this socket, or `base` before the first one. */
  readonly sent: number;
}

export type AgentEvent =
  | { readonly type: 'cursor.sent'; readonly cursor: number; readonly skipped: number }
  /** `seq` is the last of them. */
  | { readonly type: 'frames.written'; readonly seq: number }
  | { readonly type: 'page.empty' }
  /** A queued row may have been missed. */
  | { readonly type: 'rows.queued' }
  /** The row that is being offered is the only queued one. */
  | { readonly type: 'row.alone'; readonly seq: number }
  | { readonly type: 'window.filled' }
  | { readonly type: 'window.freed' }
  | { readonly type: 'agent.withdrawn' };

const agent = setup({
  types: { context: {} as AgentContext, events: {} as AgentEvent },
  actions: {
    keepCursor: assign((_, { cursor }: { cursor: number }) => ({ base: cursor, sent: cursor })),
    keepSent: assign(({ context }, { seq }: { seq: number }) => ({ sent: Math.max(context.sent, seq) })),
    keepSentBelow: assign(({ context }, { seq }: { seq: number }) => ({ sent: Math.max(context.sent, seq - 1) })),
  },
  guards: {
    hasSkipped: (_, { skipped }: { skipped: number }) => skipped > 0,
    hasSkippedNothing: (_, { skipped }: { skipped: number }) => skipped === 0,
  },
});

const paging = {
  initial: 'Reading',
  states: {
    Reading: {
      tags: 'reading',
      on: { 'page.empty': '#provider-agent.Ready.Live', 'window.filled': 'WindowFull' },
    },
    WindowFull: { tags: 'full', on: { 'window.freed': 'Reading' } },
  },
} as const;

export const providerAgentMachine = agent.createMachine({
  id: 'provider-agent',
  context: { base: 0, sent: 0 },
  initial: 'NotReady',
  states: {
    NotReady: {
      on: { 'cursor.sent': { target: 'Ready', actions: { type: 'keepCursor', params: fact } } },
    },

    Ready: {
      tags: 'ready',
      initial: 'Replaying',
      states: {
        Replaying: {
          description: 'Is sent every row above its cursor, also those that were delivered before.',
          tags: 'replaying',
          ...paging,
        },
        Live: {
          description: 'Is sent each new row at once.',
          on: {
            'cursor.sent': { guard: { type: 'hasSkippedNothing', params: fact }, target: 'Draining' },
            'rows.queued': 'Draining',
            'window.filled': 'Draining.WindowFull',
          },
        },
        Draining: {
          description: 'Is sent the queued rows that it has missed. A live agent wakes from hibernation here.',
          tags: 'draining',
          ...paging,
          on: { 'row.alone': { target: 'Live', actions: { type: 'keepSentBelow', params: fact } } },
        },
      },
      on: {
        'cursor.sent': {
          guard: { type: 'hasSkipped', params: fact },
          target: '.Replaying',
          actions: { type: 'keepCursor', params: fact },
        },
        'frames.written': { actions: { type: 'keepSent', params: fact } },
        'agent.withdrawn': 'Withdrawn',
      },
    },

    Withdrawn: {
      description: 'Not listed any more, released, or its connection has lost the provider.',
      type: 'final',
    },
  },
});

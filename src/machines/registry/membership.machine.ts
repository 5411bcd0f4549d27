/**
 * membership: the membership of one lifecycle in one channel, which is one row. Requests are handled in order.
 *
 *   M1  the join cursor is read before the row is written, and the writer uses the row before the catch-up starts
 *   M2  cursors are read here; requests contain none
 *   M3  a join is answered with `durable` only after the posts up to the writer's position were copied
 *   M4  a row that is still pending after a crash is completed by the next daemon (`resume`)
 *   M5  if retention removed part of the catch-up, the generation is closed and the answer says that it is not durable
 *   M6  a repeated request changes nothing
 *   M7  a leave is answered only after the copies were withdrawn and the entries removed
 */
import { assign, sendParent, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import {
  type Ask,
  type JoinAnswer,
  type LeaveAnswer,
  type MembershipPlan,
  planMembership,
  type RowReading,
} from '../../domain/registry/membership.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type ReadFact = { type: 'row.read' } & RowReading;
export type WriteFact =
  | { type: 'row.written'; generation: number; joinCursor: number }
  /** Somebody else wrote the row, or it is unknown whether the write was stored: read it again. */
  | { type: 'write.conflicted' };
export type CatchUpFact =
  | { type: 'copies.complete'; copies: number }
  /** Posts above the join cursor are gone; `first` is the first that is left. */
  | { type: 'retention.ate'; first: number };
export type WithdrawFact = { type: 'member.withdrawn'; dropped: number };

export type MembershipEvent =
  | ReadFact
  | WriteFact
  | CatchUpFact
  | WithdrawFact
  | EffectFailed
  | { type: 'broker.silent' }
  | { type: 'request.asked'; ask: Ask };

export type MembershipReport =
  | { type: 'request.answered'; ticket: string; answer: JoinAnswer | LeaveAnswer }
  /** Nothing is left to do. `asks`: how many requests were handled. */
  | { type: 'membership.quiet'; key: string; asks: number };

export interface MembershipInput {
  /** `<channel>/<owner>.<actor>.<uid>`. */
  readonly key: string;
}

export interface MembershipContext extends MembershipInput {
  readonly asks: readonly Ask[];
  /** How many requests were handled. */
  readonly handled: number;
  readonly generation: number;
  readonly joinCursor: number;
  readonly failures: number;
}

type Row = { key: string };
const row = ({ context }: { context: MembershipContext }): Row => ({ key: context.key });

const membership = setup({
  types: { context: {} as MembershipContext, events: {} as MembershipEvent, input: {} as MembershipInput },
  actors: {
    readRow: promiseEffect<ReadFact | { type: 'broker.silent' }, Row>('readRow'),
    openRow: promiseEffect<WriteFact | { type: 'broker.silent' }, Row & { generation: number }>('openRow'),
    catchUp: promiseEffect<CatchUpFact | { type: 'broker.silent' }, Row & { generation: number; joinCursor: number }>(
      'catchUp',
    ),
    activateRow: promiseEffect<WriteFact | { type: 'broker.silent' }, Row & { generation: number }>('activateRow'),
    closeRow: promiseEffect<WriteFact | { type: 'broker.silent' }, Row & { generation: number }>('closeRow'),
    withdraw: promiseEffect<WithdrawFact | { type: 'broker.silent' }, Row & { generation: number }>('withdraw'),
  },
  actions: {
    queue: assign(({ context }, { ask }: { ask: Ask }) => ({ asks: [...context.asks, ask] })),
    keepRow: assign((_, { generation, joinCursor }: { generation: number; joinCursor: number }) => ({
      generation,
      joinCursor,
      failures: 0,
    })),
    keepReading: assign((_, { row }: RowReading) => ({
      ...(row === null || row === 'unreadable' ? {} : { generation: row.generation, joinCursor: row.joinCursor }),
      failures: 0,
    })),
    answer: sendParent(
      ({ context }, { answer }: { answer: JoinAnswer | LeaveAnswer }): MembershipReport => ({
        type: 'request.answered',
        ticket: ticketOf(context),
        answer,
      }),
    ),
    dropAsk: assign(({ context }) => ({ asks: context.asks.slice(1), handled: context.handled + 1 })),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    reportQuiet: sendParent(
      ({ context }): MembershipReport => ({
        type: 'membership.quiet',
        key: context.key,
        asks: context.handled,
      }),
    ),
    tellLostToRetention: (_, _facts: Row & { first: number; joinCursor: number }) => {},
  },
  guards: {
    hasAsk: ({ context }) => context.asks.length > 0,
    plans: ({ context }, { kind, reading }: { kind: MembershipPlan['kind']; reading: RowReading }) =>
      planOf(context, reading).kind === kind,
  },
  delays: { backOff: ({ context }) => backOff(context.failures, 250, 5_000) },
});

const ticketOf = (context: MembershipContext): string => {
  const ask = context.asks[0];
  return ask === undefined || ask.kind === 'resume' ? '' : ask.ticket;
};
const planOf = (context: MembershipContext, reading: RowReading): MembershipPlan =>
  planMembership(context.asks[0] ?? { kind: 'resume' }, reading);

const generation = ({ context }: { context: MembershipContext }) => ({
  key: context.key,
  generation: context.generation,
});
const plans = (kind: MembershipPlan['kind']) =>
  ({ type: 'plans', params: ({ event }: { event: ReadFact }) => ({ kind, reading: event }) }) as const;
const keeps = { type: 'keepReading', params: fact } as const;
const trouble = {
  'broker.silent': { target: '#membership.Resting', actions: 'countFailure' },
  'effect.failed': { target: '#membership.Resting', actions: 'countFailure' },
} as const;

export const membershipMachine = membership.createMachine({
  id: 'membership',
  context: ({ input }) => ({ ...input, asks: [], handled: 0, generation: 0, joinCursor: 0, failures: 0 }),
  initial: 'Settled',
  on: {
    ...ignoreLateErrors,
    'request.asked': { actions: { type: 'queue', params: fact } },
  },
  states: {
    Settled: {
      description: 'No request is waiting.',
      tags: 'serving',
      entry: 'reportQuiet',
      always: { guard: 'hasAsk', target: 'Reading' },
    },

    Reading: {
      invoke: effect('readRow', row),
      on: {
        'row.read': [
          { guard: plans('open'), target: 'Opening', actions: keeps },
          { guard: plans('catch-up'), target: 'CatchingUp', actions: keeps },
          { guard: plans('stands'), target: 'Durable', actions: keeps },
          { guard: plans('close'), target: 'Closing', actions: keeps },
          { guard: plans('withdraw'), target: 'Withdrawing', actions: keeps },
          {
            target: 'Answered',
            actions: {
              type: 'answer',
              params: ({ context, event }) => ({ answer: refusal(context, planOf(context, event)) }),
            },
          },
        ],
        ...trouble,
      },
    },

    Opening: {
      invoke: effect('openRow', ({ context }) => ({ key: context.key, generation: context.generation + 1 })),
      on: {
        'row.written': { target: 'CatchingUp', actions: { type: 'keepRow', params: fact } },
        'write.conflicted': 'Reading',
        ...trouble,
      },
    },

    CatchingUp: {
      invoke: effect('catchUp', ({ context }) => ({ ...generation({ context }), joinCursor: context.joinCursor })),
      on: {
        'copies.complete': 'Activating',
        'retention.ate': {
          target: 'Abandoning',
          actions: {
            type: 'tellLostToRetention',
            params: ({ context, event }) => ({
              key: context.key,
              first: event.first,
              joinCursor: context.joinCursor,
            }),
          },
        },
        ...trouble,
      },
    },

    Activating: {
      invoke: effect('activateRow', generation),
      on: { 'row.written': 'Durable', 'write.conflicted': 'Reading', ...trouble },
    },

    Durable: {
      always: {
        target: 'Answered',
        actions: {
          type: 'answer',
          params: ({ context }) => ({
            answer: { durable: true, generation: context.generation, joinCursor: context.joinCursor },
          }),
        },
      },
    },

    Abandoning: {
      description: 'The generation cannot be completed, so it is closed, and the answer says why it is not durable.',
      invoke: effect('closeRow', generation),
      on: {
        'row.written': {
          target: 'Answered',
          actions: {
            type: 'answer',
            params: {
              answer: { durable: false, reason: 'retention discarded posts before they were copied; join again' },
            },
          },
        },
        'write.conflicted': 'Reading',
        ...trouble,
      },
    },

    Closing: {
      invoke: effect('closeRow', generation),
      on: { 'row.written': 'Withdrawing', 'write.conflicted': 'Reading', ...trouble },
    },

    Withdrawing: {
      invoke: effect('withdraw', generation),
      on: {
        'member.withdrawn': {
          target: 'Answered',
          actions: {
            type: 'answer',
            params: ({ event }) => ({ answer: { left: true, dropped: event.dropped } }),
          },
        },
        ...trouble,
      },
    },

    Answered: { entry: 'dropAsk', always: [{ guard: 'hasAsk', target: 'Reading' }, { target: 'Settled' }] },

    Resting: {
      description: 'The broker refused or did not answer. Read the row again before answering.',
      after: { backOff: 'Reading' },
    },
  },
});

const refusal = (context: MembershipContext, plan: MembershipPlan): JoinAnswer | LeaveAnswer => {
  const reason = plan.kind === 'refuse' ? plan.reason : '';
  return context.asks[0]?.kind === 'leave' ? { left: false, dropped: 0, reason } : { durable: false, reason };
};

/**
 * registry: runs one membership actor for each row that is being changed, and none for the others.
 *
 *   M4  at the start, every row that is still pending is completed
 *   M6  requests for one row are handled in order, by one actor
 *
 * An actor reports how many requests it has handled. The registry ends it only if that is every request it was sent.
 * If an actor fails, its requests end without an answer, and the next request for the row gets a new actor.
 */
import { assign, enqueueActions, setup } from 'xstate';
import { backOff } from '../../domain/pacing.ts';
import type { Ask, JoinAnswer, LeaveAnswer } from '../../domain/registry/membership.ts';
import { type EffectFailed, effect, fact, failuresOf, ignoreLateErrors, promiseEffect } from '../effects.ts';
import { type MembershipReport, membershipMachine } from './membership.machine.ts';

export type PendingFact = { type: 'rows.pending'; keys: string[] } | { type: 'broker.silent' };

export type RegistryEvent =
  PendingFact | MembershipReport | EffectFailed | { type: 'membership.asked'; key: string; ask: Ask };

export interface RegistryContext {
  /** Actors by row key: the child's id and how many requests it was sent. */
  readonly rows: Readonly<Record<string, { id: string; sent: number }>>;
  readonly started: number;
  readonly failures: number;
}

type Asked = { key: string; ask: Ask };

const registry = setup({
  types: { context: {} as RegistryContext, events: {} as RegistryEvent },
  actors: {
    listPending: promiseEffect<PendingFact, undefined>('listPending'),
    membership: membershipMachine,
  },
  actions: {
    ask: enqueueActions(({ context, enqueue }, { asks }: { asks: readonly Asked[] }) => {
      const rows = { ...context.rows };
      let { started } = context;
      for (const { key, ask } of asks) {
        const known = rows[key];
        const id = known?.id ?? `membership.${key}.${started++}`;
        if (known === undefined) enqueue.spawnChild('membership', { id, input: { key } });
        rows[key] = { id, sent: (known?.sent ?? 0) + 1 };
        enqueue.sendTo(id, { type: 'request.asked', ask });
      }
      enqueue.assign({ rows, started });
    }),
    letGo: enqueueActions(({ context, enqueue }, { key }: { key: string }) => {
      const { [key]: row, ...rows } = context.rows;
      if (row !== undefined) enqueue.stopChild(row.id);
      enqueue.assign({ rows });
    }),
    /** Bound by the services: passes the answer to the caller that holds the ticket. */
    answer: (_, _answered: { ticket: string; answer: JoinAnswer | LeaveAnswer }) => {},
    /** Bound by the services: ends the requests for this row that wait for an answer. */
    endRequests: (_, _row: { key: string }) => {},
    tellFailed: (_, _facts: { effect: string; message: string }) => {},
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
  },
  guards: {
    isOwn: (_, { effect }: { effect: string }) => effect === 'listPending',
    hasMetAll: ({ context }, { key, asks }: { key: string; asks: number }) => context.rows[key]?.sent === asks,
  },
  delays: { backOff: ({ context }) => backOff(context.failures, 250, 30_000) },
});

const failedRow = ({ context, event }: { context: RegistryContext; event: EffectFailed }) => ({
  key: Object.keys(context.rows).find((key) => context.rows[key]?.id === event.effect) ?? '',
});

export const registryMachine = registry.createMachine({
  id: 'registry',
  context: { rows: {}, started: 0, failures: 0 },
  initial: 'Resuming',
  on: {
    ...ignoreLateErrors,
    ...failuresOf('membership'),
    'effect.failed': {
      actions: [
        { type: 'tellFailed', params: fact },
        { type: 'endRequests', params: failedRow },
        { type: 'letGo', params: failedRow },
      ],
    },
    'membership.asked': { actions: { type: 'ask', params: ({ event }) => ({ asks: [event] }) } },
    'membership.quiet': { guard: { type: 'hasMetAll', params: fact }, actions: { type: 'letGo', params: fact } },
    'request.answered': { actions: { type: 'answer', params: fact } },
  },
  states: {
    Resuming: {
      invoke: effect('listPending'),
      on: {
        'rows.pending': {
          target: 'Registering',
          actions: {
            type: 'ask',
            params: ({ event }) => ({ asks: event.keys.map((key): Asked => ({ key, ask: { kind: 'resume' } })) }),
          },
        },
        'broker.silent': { target: 'BackingOff', actions: 'countFailure' },
        'effect.failed': { guard: { type: 'isOwn', params: fact }, target: 'BackingOff', actions: 'countFailure' },
      },
    },
    Registering: { tags: 'serving' },
    BackingOff: { after: { backOff: 'Resuming' } },
  },
});

/**
 * shared-lane: does for all members that are up to date at once what a lane does for one, with the same work.
 *
 *   U1  members are authorized after they and their entries were chosen; their hand-off follows immediately, and then
 *       their marks (R3)
 *   U2  a removal never delays a hand-off
 *   U3  nothing is retried here: a member that is behind, or whose work failed, is reported and gets a lane of its own
 *   U4  after an unexpected failure nothing more is done, and the daemon starts again from the store
 *
 * As in a lane, nudges are counted, and an effect answers with how many it handled. Who is due stays in the services.
 */
import { assign, enqueueActions, raise, sendParent, setup } from 'xstate';
import {
  answerOf,
  callbackEffect,
  type EffectFailed,
  fact,
  ignoreLateErrors,
  promiseEffect,
  raiseOutcome,
  toEffectFailed,
} from '../effects.ts';

export type SharedNudge = { type: 'entries.arrived' } | { type: 'copies.confirmed' };
/** The members that need a lane of their own. */
type Behind = { behind: string[] };
/** `count`: the members that have a batch. `met`: 0 if more members are due than one step takes. */
export type ChosenFact = { type: 'batches.authorized'; count: number; met: number } & Behind;
export type HandedFact = { type: 'copies.stored' } & Behind;
export type MarkedFact = { type: 'marks.stored' } & Behind;
export type RemovedFact = { type: 'entries.removed'; met: number } & Behind;

export type SharedLaneEvent = SharedNudge | ChosenFact | HandedFact | MarkedFact | RemovedFact | EffectFailed;
export type SharedLaneReport = { type: 'members.owed'; members: string[] } | { type: 'stores.lost'; why: string };

export interface SharedLaneContext {
  /** Above 0 while there may be entries to hand off. */
  readonly waiting: number;
  /** Above 0 while there may be entries to remove. */
  readonly settled: number;
}

const sharedLane = setup({
  types: { context: {} as SharedLaneContext, events: {} as SharedLaneEvent },
  actors: {
    hearDue: callbackEffect<SharedNudge, undefined>('hearDue'),
    authorizeAll: promiseEffect<ChosenFact, { waiting: number }>('authorizeAll'),
    handOffAll: promiseEffect<HandedFact, undefined>('handOffAll'),
    markAll: promiseEffect<MarkedFact, undefined>('markAll'),
    removeAll: promiseEffect<RemovedFact, { settled: number }>('removeAll'),
  },
  actions: {
    told: raise(answerOf<SharedLaneEvent>()),
    faulted: raise(toEffectFailed),
    countArrived: assign(({ context }) => ({ waiting: context.waiting + 1 })),
    countConfirmed: assign(({ context }) => ({ settled: context.settled + 1 })),
    countChosen: assign(({ context }, { met }: { met: number }) => ({ waiting: Math.max(0, context.waiting - met) })),
    countRemoved: assign(({ context }, { met }: { met: number }) => ({ settled: Math.max(0, context.settled - met) })),
    reportBehind: enqueueActions(({ enqueue }, { behind }: Behind) => {
      if (behind.length > 0) enqueue.sendParent({ type: 'members.owed', members: behind } satisfies SharedLaneReport);
    }),
    reportFailed: sendParent(
      (_, { effect, message }: EffectFailed): SharedLaneReport => ({
        type: 'stores.lost',
        why: `${effect} failed: ${message}`,
      }),
    ),
  },
  guards: {
    hasWaiting: ({ context }) => context.waiting > 0,
    hasSettled: ({ context }) => context.settled > 0,
    hasBatches: (_, { count }: { count: number }) => count > 0,
  },
});

const behind = { type: 'reportBehind', params: fact } as const;
const chosen = [{ type: 'countChosen', params: fact }, behind] as const;

export const sharedLaneMachine = sharedLane.createMachine({
  id: 'shared-lane',
  context: { waiting: 0, settled: 0 },
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      type: 'parallel',
      tags: 'serving',
      invoke: { id: 'hearDue', src: 'hearDue', onError: { actions: 'faulted' } },
      states: {
        Copies: {
          initial: 'Idle',
          states: {
            Idle: { always: { guard: 'hasWaiting', target: 'Authorizing' } },
            Authorizing: {
              description: 'Chooses members until one batch is full, and reads their permissions together.',
              invoke: {
                id: 'authorizeAll',
                src: 'authorizeAll',
                input: ({ context }) => ({ waiting: context.waiting }),
                ...raiseOutcome,
              },
              on: {
                'batches.authorized': [
                  { guard: { type: 'hasBatches', params: fact }, target: 'HandingOff', actions: chosen },
                  { target: 'Idle', actions: chosen },
                ],
              },
            },
            HandingOff: {
              invoke: { id: 'handOffAll', src: 'handOffAll', ...raiseOutcome },
              on: { 'copies.stored': { target: 'Marking', actions: behind } },
            },
            Marking: {
              invoke: { id: 'markAll', src: 'markAll', ...raiseOutcome },
              on: { 'marks.stored': { target: 'Idle', actions: behind } },
            },
          },
        },
        Entries: {
          initial: 'Idle',
          states: {
            Idle: { always: { guard: 'hasSettled', target: 'Removing' } },
            Removing: {
              invoke: {
                id: 'removeAll',
                src: 'removeAll',
                input: ({ context }) => ({ settled: context.settled }),
                ...raiseOutcome,
              },
              on: { 'entries.removed': { target: 'Idle', actions: [{ type: 'countRemoved', params: fact }, behind] } },
            },
          },
        },
      },
      on: {
        'entries.arrived': { actions: 'countArrived' },
        'copies.confirmed': { actions: 'countConfirmed' },
        'effect.failed': { target: 'Failed', actions: { type: 'reportFailed', params: fact } },
      },
    },
    Failed: { description: 'It is unknown what was stored. The daemon ends the serving period.' },
  },
});

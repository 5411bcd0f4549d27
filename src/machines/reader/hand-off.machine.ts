/**
 * hand-off: the way from an entry to its first copy, and from a settled copy to the removal of its entry. Each step serves
 * all members that are due, side by side, so that their reads and writes share requests.
 *
 *   H1  members are authorized after they and their entries were chosen. Their copies are stored right after that, and
 *       then their marks (R3). One step runs at a time
 *   H2  removals run beside the steps
 *   H3  a step loads no entries and retries nothing: a member whose work fails leaves it for its lane (R5)
 *   H4  after an unexpected failure nothing more is done, and the daemon starts again from the store
 *
 * Who is due, and with what, stays in the services (`src/services/reader/members.ts`).
 */
import { assign, sendParent, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';

export type DueFact = { type: 'copies.due' } | { type: 'removals.due' };
/** `count`: the members that are still in the step. */
export type StepFact<Type extends string> = { type: Type; count: number };
/** `collecting`: the members that still have settled entries. */
export type RemovedFact = { type: 'entries.removed'; collecting: number };

export type HandOffEvent =
  | DueFact
  | StepFact<'batches.authorized'>
  | StepFact<'copies.stored'>
  | { type: 'marks.stored' }
  | RemovedFact
  | EffectFailed;
export type HandOffReport = { type: 'stores.lost'; why: string };

/** What has become due since the last step or removal began. */
export interface HandOffContext {
  readonly areCopiesDue: boolean;
  readonly areRemovalsDue: boolean;
}

const handOff = setup({
  types: { context: {} as HandOffContext, events: {} as HandOffEvent },
  actors: {
    hearDue: callbackEffect<DueFact, undefined>('hearDue'),
    authorizeBatches: promiseEffect<StepFact<'batches.authorized'>, undefined>('authorizeBatches'),
    storeCopies: promiseEffect<StepFact<'copies.stored'>, undefined>('storeCopies'),
    storeMarks: promiseEffect<{ type: 'marks.stored' }, undefined>('storeMarks'),
    removeSettled: promiseEffect<RemovedFact, undefined>('removeSettled'),
  },
  actions: {
    keepCopiesDue: assign({ areCopiesDue: true }),
    forgetCopiesDue: assign({ areCopiesDue: false }),
    keepRemovalsDue: assign({ areRemovalsDue: true }),
    forgetRemovalsDue: assign({ areRemovalsDue: false }),
    reportFailed: sendParent(
      (_, { effect, message }: EffectFailed): HandOffReport => ({
        type: 'stores.lost',
        why: `${effect} failed: ${message}`,
      }),
    ),
  },
  guards: {
    areCopiesDue: ({ context }) => context.areCopiesDue,
    areRemovalsDue: ({ context }) => context.areRemovalsDue,
    hasMembers: (_, { count }: { count: number }) => count > 0,
    isCollecting: (_, { collecting }: RemovedFact) => collecting > 0,
  },
  delays: { collectFor: 250 },
});

const whileAny = <T extends string>(target: T) =>
  [{ guard: { type: 'hasMembers', params: fact }, target }, { target: 'Idle' }] as const;

export const handOffMachine = handOff.createMachine({
  id: 'hand-off',
  context: { areCopiesDue: false, areRemovalsDue: false },
  initial: 'Running',
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      type: 'parallel',
      tags: 'serving',
      invoke: ongoing('hearDue'),
      states: {
        Copies: {
          initial: 'Idle',
          states: {
            Idle: { always: { guard: 'areCopiesDue', target: 'Authorizing' } },
            Authorizing: {
              description: 'Chooses members until one batch is full, and reads their permissions together.',
              entry: 'forgetCopiesDue',
              invoke: effect('authorizeBatches'),
              on: { 'batches.authorized': whileAny('Storing') },
            },
            Storing: {
              invoke: effect('storeCopies'),
              on: { 'copies.stored': whileAny('Marking') },
            },
            Marking: {
              invoke: effect('storeMarks'),
              on: { 'marks.stored': 'Idle' },
            },
          },
        },
        Entries: {
          initial: 'Idle',
          states: {
            Idle: { always: { guard: 'areRemovalsDue', target: 'Removing' } },
            Removing: {
              entry: 'forgetRemovalsDue',
              invoke: effect('removeSettled'),
              on: {
                'entries.removed': [
                  { guard: { type: 'isCollecting', params: fact }, target: 'Collecting' },
                  { target: 'Idle' },
                ],
              },
            },
            Collecting: {
              description: 'More confirmations are likely to follow, and one write can remove many entries.',
              always: { guard: 'areRemovalsDue', target: 'Removing' },
              after: { collectFor: 'Removing' },
            },
          },
        },
      },
      on: {
        'copies.due': { actions: 'keepCopiesDue' },
        'removals.due': { actions: 'keepRemovalsDue' },
        'effect.failed': { target: 'Failed', actions: { type: 'reportFailed', params: fact } },
      },
    },
    Failed: { description: 'It is unknown what was stored. The daemon ends the serving period.' },
  },
});

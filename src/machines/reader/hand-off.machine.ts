/**
 * hand-off: turns members' entries into copies that they can read, and removes the entries of confirmed copies.
 *
 * A member is *due* when it has entries in memory and capacity for more copies. One *step* serves the due members
 * concurrently, so that their reads and writes share requests.
 *
 *   H1  a step chooses members and entries, authorizes them, stores their copies, and then stores each member's mark,
 *       which names its last entry that was handed off. One step runs at a time. (This is the step's part of R3; the
 *       machine `lane` has the other part.)
 *   H2  removals run in parallel with the steps
 *   H3  a step loads no entries and retries nothing: if its work for a member fails, that member's lane takes over
 *       (R5 of the machine `reader`)
 *   H4  after an unexpected failure the machine does nothing more, and the daemon starts again from the store
 *
 * The due members and their entries are not in the context, but in `src/services/reader/members/members.ts`.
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
/**
 * The result of authorizing a step's entries, or of storing their copies. `count` is the number of members for which
 * the step goes on.
 */
export type StepFact<Type extends string> = { type: Type; count: number };
/**
 * A removal has ended. `collecting` is the number of members whose confirmed entries still wait for a later removal.
 */
export type RemovedFact = { type: 'entries.removed'; collecting: number };

export type HandOffEvent =
  | DueFact
  | StepFact<'batches.authorized'>
  | StepFact<'copies.stored'>
  | { type: 'marks.stored' }
  | RemovedFact
  | EffectFailed;
export type HandOffReport = { type: 'stores.lost'; why: string };

/** Whether new work has arrived since the last step, or the last removal, began. */
export interface HandOffContext {
  readonly areCopiesDue: boolean;
  readonly areRemovalsDue: boolean;
}

const handOff = setup({
  types: { context: {} as HandOffContext, events: {} as HandOffEvent, tags: {} as 'serving' },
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
              description: 'Records how far each member was handed off.',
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

/**
 * inventory: reads INBOX and DLV once for all members whose lanes recover their state at a start, instead of once for
 * each lane. It works in rounds.
 *
 *   V1  every counted member is read once, in order. A round has as many members as there is room for, and at least one
 *   V2  members are reported only after their round was read. The next round starts when the lanes have taken this one
 *   V3  if a round cannot be read or is no longer valid, all members that are left are reported at once, and their
 *       lanes read for themselves
 *   V4  a new count replaces the previous one, including work in progress
 *
 * Members are reported as `members.owed`, as the writer does after it stored entries.
 */
import { assign, raise, sendParent, setup } from 'xstate';
import {
  answerOf,
  type EffectFailed,
  fact,
  ignoreLateErrors,
  promiseEffect,
  raiseOutcome,
  toEffectFailed,
} from '../effects.ts';

/** A member, and how many messages may have to be kept in memory for it. */
export interface Counted {
  readonly key: string;
  readonly messages: number;
}

/** `members`: those of the round whose lanes have not read for themselves meanwhile. */
export type RoundFact = { type: 'round.read'; members: string[] } | { type: 'round.unread'; members: string[] };
/** Every lane has taken its part of the round, or what was read is no longer valid. */
export type HandedFact = { type: 'round.taken' } | { type: 'round.void'; members: string[] };

export type InventoryEvent =
  | RoundFact
  | HandedFact
  | EffectFailed
  | { type: 'members.counted'; members: readonly Counted[] };

/** What the inventory reports to the reader. */
export type InventoryReport = { type: 'members.owed'; members: string[] };

export interface InventoryInput {
  /** How many messages one round may have. */
  readonly room: number;
}

export interface InventoryContext extends InventoryInput {
  readonly round: readonly string[];
  /** Members of later rounds, in order. */
  readonly later: readonly Counted[];
}

const inventory = setup({
  types: { context: {} as InventoryContext, events: {} as InventoryEvent, input: {} as InventoryInput },
  actors: {
    readRound: promiseEffect<RoundFact, { members: readonly string[] }>('readRound'),
    handOut: promiseEffect<HandedFact, undefined>('handOut'),
  },
  actions: {
    told: raise(answerOf<InventoryEvent>()),
    faulted: raise(toEffectFailed),
    beginAnew: assign((_, { members }: { members: readonly Counted[] }) => ({ later: members })),
    nextRound: assign(({ context: { later, room } }) => {
      let left = room;
      const beyond = later.findIndex(({ messages }, i) => {
        left -= messages;
        return i > 0 && left < 0;
      });
      const end = beyond < 0 ? later.length : beyond;
      return { round: later.slice(0, end).map(({ key }) => key), later: later.slice(end) };
    }),
    report: sendParent(
      (_, { members }: { members: readonly string[] }): InventoryReport => ({
        type: 'members.owed',
        members: [...members],
      }),
    ),
    forgetAll: assign({ round: [], later: [] }),
  },
  guards: { isMoreLater: ({ context }) => context.later.length > 0 },
});

/** These members of the round, and all members of later rounds. */
const left = (members: readonly string[], { later }: InventoryContext) => ({
  members: [...members, ...later.map(({ key }) => key)],
});
const givesUp = {
  target: 'Idle',
  actions: [
    {
      type: 'report',
      params: ({ context, event }: { context: InventoryContext; event: { members: string[] } }) =>
        left(event.members, context),
    },
    'forgetAll',
  ],
} as const;

export const inventoryMachine = inventory.createMachine({
  id: 'inventory',
  context: ({ input }) => ({ ...input, round: [], later: [] }),
  initial: 'Idle',
  on: {
    ...ignoreLateErrors,
    'members.counted': { target: '.Reading', actions: { type: 'beginAnew', params: fact } },
    'effect.failed': {
      target: '.Idle',
      actions: [{ type: 'report', params: ({ context }) => left(context.round, context) }, 'forgetAll'],
    },
  },
  states: {
    Idle: {},
    Reading: {
      entry: 'nextRound',
      invoke: {
        id: 'readRound',
        src: 'readRound',
        input: ({ context }) => ({ members: context.round }),
        ...raiseOutcome,
      },
      on: {
        'round.read': { target: 'HandingOut', actions: { type: 'report', params: fact } },
        'round.unread': givesUp,
      },
    },
    HandingOut: {
      invoke: { id: 'handOut', src: 'handOut', ...raiseOutcome },
      on: {
        'round.taken': [
          { guard: 'isMoreLater', target: 'Reading' },
          { target: 'Idle', actions: 'forgetAll' },
        ],
        'round.void': givesUp,
      },
    },
  },
});

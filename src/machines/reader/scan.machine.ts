/**
 * scan: reads INBOX and DLV once for all members whose lanes recover their state at a start, instead of once for
 * each lane. It works in rounds.
 *
 *   V1  every counted member is read once, in order. A round has as many members as there is room for, and at least one
 *   V2  members get their lanes only after their round was read. The next round starts when the lanes have taken this one
 *   V3  if a round cannot be read or is no longer valid, all members that are left get their lanes at once, which
 *       read for themselves
 *   V4  a new count replaces the previous one, including work in progress
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

/** A member, and how many messages may have to be kept in memory for it. */
export interface Counted {
  readonly key: string;
  readonly messages: number;
}

/** `members`: those of the round whose lanes have not read for themselves meanwhile. */
export type RoundFact = { type: 'round.read'; members: string[] } | { type: 'round.unread'; members: string[] };
/** Every lane has taken its part of the round, or what was read is no longer valid. */
export type TakenFact = { type: 'round.taken' } | { type: 'round.invalid'; members: string[] };

export type ScanEvent = RoundFact | TakenFact | EffectFailed | { type: 'members.counted'; members: readonly Counted[] };

export interface ScanInput {
  /** How many messages one round may have. */
  readonly room: number;
}

export interface ScanContext extends ScanInput {
  readonly round: readonly string[];
  /** Members of later rounds, in order. */
  readonly later: readonly Counted[];
}

const scan = setup({
  types: { context: {} as ScanContext, events: {} as ScanEvent, input: {} as ScanInput },
  actors: {
    readRound: promiseEffect<RoundFact, { members: readonly string[] }>('readRound'),
    handOut: promiseEffect<TakenFact, undefined>('handOut'),
  },
  actions: {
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
    /** Bound by the services: these members ask for their lanes. */
    recoverAll: (_, _facts: { members: readonly string[] }) => {},
    forgetAll: assign({ round: [], later: [] }),
  },
  guards: { isMoreLater: ({ context }) => context.later.length > 0 },
});

/** These members of the round, and all members of later rounds. */
const left = (members: readonly string[], { later }: ScanContext) => ({
  members: [...members, ...later.map(({ key }) => key)],
});
const givesUp = {
  target: 'Idle',
  actions: [
    {
      type: 'recoverAll',
      params: ({ context, event }: { context: ScanContext; event: { members: string[] } }) =>
        left(event.members, context),
    },
    'forgetAll',
  ],
} as const;

export const scanMachine = scan.createMachine({
  id: 'scan',
  context: ({ input }) => ({ ...input, round: [], later: [] }),
  initial: 'Idle',
  on: {
    ...ignoreLateErrors,
    'members.counted': { target: '.Reading', actions: { type: 'beginAnew', params: fact } },
    'effect.failed': {
      target: '.Idle',
      actions: [{ type: 'recoverAll', params: ({ context }) => left(context.round, context) }, 'forgetAll'],
    },
  },
  states: {
    Idle: {},
    Reading: {
      entry: 'nextRound',
      invoke: effect('readRound', ({ context }) => ({ members: context.round })),
      on: {
        'round.read': { target: 'HandingOut', actions: { type: 'recoverAll', params: fact } },
        'round.unread': givesUp,
      },
    },
    HandingOut: {
      invoke: effect('handOut'),
      on: {
        'round.taken': [
          { guard: 'isMoreLater', target: 'Reading' },
          { target: 'Idle', actions: 'forgetAll' },
        ],
        'round.invalid': givesUp,
      },
    },
  },
});

/**
 * store-limit: keeps the limit of CHAT at the room that is left, and trims and ages out the history.
 *
 *   SL1  it measures again and again, and changes the store only on the word of the measurement just before
 *   SL2  the limit comes before the history: a trim or an ageing that fails never keeps a limit from being set
 *   SL3  it measures more often while the room could be used up between two measurements
 *   SL4  a change of the level is logged once, and so is each reason for a failure; no failure ends it
 */
import { assign, setup } from 'xstate';
import type { RoomLevel } from '../../domain/storage/room.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

/** `isDue`: the limit of CHAT has to change. `isTight`: posts could use up the room or the history's slack within a second. */
export type Measured = { type: 'store.measured'; level: RoomLevel; message: string; isDue: boolean; isTight: boolean };
export type StoreFailed = { type: 'store.failed'; message: string };
export type LimitFact = { type: 'limit.set' } | StoreFailed;
export type TrimFact = { type: 'history.trimmed' } | StoreFailed;
export type AgeFact = { type: 'history.aged' } | StoreFailed;
export type StoreLimitEvent = Measured | LimitFact | TrimFact | AgeFact | EffectFailed;

export interface StoreLimitContext {
  readonly level: RoomLevel;
  readonly isTight: boolean;
  /** Why the last round failed; null if it did not. */
  readonly why: string | null;
}

const storeLimit = setup({
  types: { context: {} as StoreLimitContext, events: {} as StoreLimitEvent },
  actors: {
    measureStore: promiseEffect<Measured | StoreFailed, undefined>('measureStore'),
    setLimit: promiseEffect<LimitFact, undefined>('setLimit'),
    trimHistory: promiseEffect<TrimFact, undefined>('trimHistory'),
    ageHistory: promiseEffect<AgeFact, undefined>('ageHistory'),
  },
  actions: {
    keepMeasured: assign((_, { level, isTight }: Measured) => ({ level, isTight })),
    keepWhy: assign((_, { message }: { message: string }) => ({ why: message })),
    forgetWhy: assign({ why: null }),
    tellLevel: (_, _facts: Measured) => {},
    tellFailure: (_, _facts: { message: string }) => {},
  },
  guards: {
    isOtherLevel: ({ context }, { level }: Measured) => level !== context.level,
    isDue: (_, { isDue }: Measured) => isDue,
    isNews: ({ context }, { message }: { message: string }) => message !== context.why,
    isTight: ({ context }) => context.isTight,
  },
  delays: { soon: 200, later: 1_000 },
});

const kept = { type: 'keepMeasured', params: fact } as const;
const due = { type: 'isDue', params: fact } as const;
const failed = [
  {
    guard: { type: 'isNews', params: fact },
    target: 'Resting',
    actions: [
      { type: 'keepWhy', params: fact },
      { type: 'tellFailure', params: fact },
    ],
  },
  { target: 'Resting' },
] as const;

export const storeLimitMachine = storeLimit.createMachine({
  id: 'store-limit',
  context: { level: 'ok', isTight: false, why: null },
  initial: 'Working',
  on: { ...ignoreLateErrors },
  states: {
    Working: {
      initial: 'Measuring',
      on: { 'store.failed': failed, 'effect.failed': failed },
      states: {
        Measuring: {
          invoke: effect('measureStore'),
          on: {
            'store.measured': [
              {
                guard: { type: 'isOtherLevel', params: fact },
                target: 'Limiting',
                actions: [kept, { type: 'tellLevel', params: fact }],
              },
              { guard: due, target: 'Limiting', actions: kept },
              { target: 'Trimming', actions: kept },
            ],
          },
        },
        Limiting: {
          invoke: effect('setLimit'),
          on: { 'limit.set': 'Trimming' },
        },
        Trimming: {
          description: 'Removes posts beyond --history that the writer does not have to see any more.',
          invoke: effect('trimHistory'),
          on: { 'history.trimmed': 'Ageing' },
        },
        Ageing: {
          description: 'Removes posts that are older than --retain and copied, if there are any.',
          invoke: effect('ageHistory'),
          on: {
            'history.aged': [
              { guard: 'isTight', target: '#store-limit.Watching', actions: 'forgetWhy' },
              { target: '#store-limit.Resting', actions: 'forgetWhy' },
            ],
          },
        },
      },
    },
    Watching: { description: 'Little room is left.', tags: 'serving', after: { soon: 'Working' } },
    Resting: { tags: 'serving', after: { later: 'Working' } },
  },
});

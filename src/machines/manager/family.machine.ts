/**
 * family: revokes every credential of a frozen family, then verifies that every holder is gone.
 *
 *   FA1  before anybody is evicted, the broker has the revocations and every row is marked: nobody can reconnect
 *   FA2  `cleared` means that the eviction of exactly the listed holders was verified
 *   FA3  an unreadable row, or a refusal by store or broker, ends the machine with that reason; nobody is evicted
 *
 * If the store does not answer, the machine starts again with the list, for as long as the caller waits.
 */
import { assign, setup } from 'xstate';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect, traced } from '../effects.ts';
import { type EvictionOutcome, evictionMachine, type Freeze, freezeOf } from './eviction.machine.ts';

export type StoreTrouble = { type: 'store.unanswered' } | { type: 'store.refused'; reason: string };
export type ListFact =
  /** `holders`: of all rows, sorted. `credentials`: of the rows that are not marked as revoked. */
  | { type: 'family.listed'; holders: readonly string[]; credentials: readonly string[] }
  | { type: 'row.unreadable'; key: string }
  | StoreTrouble;
export type RevokeFact = { type: 'family.revoked' } | StoreTrouble;

/**
 * The result of `evictFamily`, which revokes all credentials of one agent or manager. The end `cleared` means that all
 * are revoked and their connections closed, and `raced` that another process is doing the same eviction. `requests`
 * counts the eviction requests that a daemon answered.
 */
export interface FamilyOutcome {
  readonly type: 'family.ended';
  readonly end: 'cleared' | 'unverified' | 'raced';
  readonly reason: string;
  readonly holders: number;
  readonly requests: number;
}

export interface FamilyInput extends Freeze {
  readonly rail: string;
  readonly batch: number;
  readonly wait: RailWaitBounds;
}

export interface FamilyContext extends FamilyInput {
  readonly holders: readonly string[];
  readonly credentials: readonly string[];
  readonly requests: number;
  readonly end: FamilyOutcome['end'];
  readonly reason: string;
}

const family = setup({
  types: {
    context: {} as FamilyContext,
    events: {} as ListFact | RevokeFact | EvictionOutcome | EffectFailed,
    input: {} as FamilyInput,
    output: {} as FamilyOutcome,
  },
  actors: {
    listFamily: promiseEffect<ListFact, Freeze>('listFamily'),
    revokeFamily: promiseEffect<RevokeFact, Freeze & { credentials: readonly string[] }>('revokeFamily'),
    eviction: evictionMachine,
  },
  actions: {
    keepFamily: assign((_, of: { holders: readonly string[]; credentials: readonly string[] }) => ({
      holders: of.holders,
      credentials: of.credentials,
    })),
    keepReason: assign((_, { reason }: { reason: string }) => ({ end: 'unverified' as const, reason })),
    keepEviction: assign(
      (_, { end, reason, requests }: { end: FamilyOutcome['end']; reason: string; requests: number }) => ({
        end,
        reason,
        requests,
      }),
    ),
  },
  guards: {
    isVerified: (_, { end }: { end: string }) => end === 'verified',
    isRaced: (_, { end }: { end: string }) => end === 'raced',
  },
  delays: { askAgain: 500 },
});

const unverified = <E>(reason: (event: E) => string) =>
  ({
    target: '#family.Unverified',
    actions: { type: 'keepReason', params: ({ event }: { event: E }) => ({ reason: reason(event) }) },
  }) as const;
const keptAs = (end: FamilyOutcome['end']) =>
  ({
    type: 'keepEviction',
    params: ({ event: { reason, requests } }: { event: EvictionOutcome }) => ({ end, reason, requests }),
  }) as const;

/** The state machine that `evictFamily` runs, without implementations of its effects. */
export const familyMachine = family.createMachine({
  id: 'family',
  context: ({ input }) => ({
    ...input,
    holders: [],
    credentials: [],
    requests: 0,
    end: 'unverified',
    reason: 'it has not ended',
  }),
  initial: 'Listing',
  output: ({ context: { end, reason, holders, requests } }) => ({
    type: 'family.ended',
    end,
    reason,
    holders: holders.length,
    requests,
  }),
  on: {
    ...ignoreLateErrors,
    'effect.failed': unverified(({ effect, message }) => `${effect} failed: ${message}`),
    'store.refused': unverified(({ reason }) => reason),
  },
  states: {
    Listing: {
      invoke: effect(
        'listFamily',
        traced(({ context }) => freezeOf(context)),
      ),
      on: {
        'family.listed': { target: 'Revoking', actions: { type: 'keepFamily', params: fact } },
        'row.unreadable': unverified(({ key }) => `the ledger row ${key} cannot be read`),
        'store.unanswered': 'Resting',
      },
    },
    Resting: { after: { askAgain: 'Listing' } },
    Revoking: {
      invoke: effect(
        'revokeFamily',
        traced(({ context }) => ({ ...freezeOf(context), credentials: context.credentials })),
      ),
      on: { 'family.revoked': 'Evicting', 'store.unanswered': 'Resting' },
    },
    Evicting: {
      invoke: effect('eviction', ({ context }) => ({
        ...freezeOf(context),
        rail: context.rail,
        holders: context.holders,
        batch: context.batch,
        wait: context.wait,
      })),
      on: {
        'eviction.ended': [
          { guard: { type: 'isVerified', params: fact }, target: 'Cleared', actions: keptAs('cleared') },
          { guard: { type: 'isRaced', params: fact }, target: 'Raced', actions: keptAs('raced') },
          { target: 'Unverified', actions: keptAs('unverified') },
        ],
      },
    },
    Cleared: { description: 'Every holder is revoked and proved gone.', type: 'final' },
    Unverified: { description: 'Not every holder is proved gone.', type: 'final' },
    Raced: { description: 'Another process is evicting them.', type: 'final' },
  },
});

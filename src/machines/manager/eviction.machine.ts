/**
 * eviction: has the daemon disconnect the holders of revoked credentials, at most 256 in a request, and verify that
 * none is left.
 *
 * A *family* is a set of credentials that are revoked together, and a *holder* is an agent, manager or session that was
 * issued one. During a *freeze*, the family gets no new credentials. The *cursor* is a stored row that records which
 * holders are verified as gone, so that another process can resume the eviction.
 *
 *   E1  the holders that a request verified are recorded, by compare-and-set, before the next request is sent
 *   E2  the eviction resumes from the cursor of this freeze. After an unanswered write, the cursor is read again
 *   E3  the eviction ends as unverified, with the reason, if the daemon refuses the request, does not answer, answers
 *       for other holders, or finds a holder still connected. Its progress stays recorded
 *   E4  a cursor that belongs to another freeze, or cannot be read, is not changed
 *
 * Unanswered reads and writes of the cursor are retried for as long as the caller waits.
 */
import { assign, setup } from 'xstate';
import { type EvictionJudgement, readEviction } from '../../domain/manager/eviction.ts';
import type { RailWaitBounds } from '../../domain/manager/manager-numbers.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect, traced } from '../effects.ts';
import { type RailWaitOutcome, railWaitMachine } from './rail-wait.machine.ts';

/**
 * Identifies one revocation: `endpoint` and `instance` name the agent or manager whose credentials are revoked, and the
 * other fields the operation that does it.
 */
export interface Freeze {
  readonly endpoint: string;
  readonly instance: string;
  readonly opId: string;
  readonly freezeToken: string;
}

export type CursorFact =
  /** `remaining` lists the holders that are not yet verified as disconnected, sorted. */
  | { type: 'cursor.opened'; revision: number; remaining: readonly string[]; verified: number }
  | { type: 'cursor.foreign'; opId: string }
  | { type: 'cursor.unreadable' }
  | { type: 'store.unanswered' }
  | { type: 'store.refused'; reason: string };
export type RecordFact =
  | { type: 'cursor.recorded'; revision: number }
  | { type: 'cursor.conflicted' }
  | { type: 'store.unanswered' }
  | { type: 'store.refused'; reason: string };

/**
 * The eviction's output. The end `raced` means that another process has written the row with its progress. `verified`
 * counts the holders that are disconnected, and `requests` the requests that the daemon answered.
 */
export interface EvictionOutcome {
  readonly type: 'eviction.ended';
  readonly end: 'verified' | 'unverified' | 'raced';
  readonly reason: string;
  readonly verified: number;
  readonly requests: number;
}

export interface EvictionInput extends Freeze {
  readonly rail: string;
  readonly holders: readonly string[];
  readonly batch: number;
  readonly wait: RailWaitBounds;
}

export interface EvictionContext extends EvictionInput {
  readonly revision: number;
  readonly remaining: readonly string[];
  readonly verified: number;
  readonly requests: number;
  readonly judged: EvictionJudgement;
  readonly end: EvictionOutcome['end'];
  readonly reason: string;
}

const nextBatch = ({ remaining, batch }: Pick<EvictionContext, 'remaining' | 'batch'>): readonly string[] =>
  remaining.slice(0, batch);

const NOBODY: EvictionJudgement = { verified: [] };

const eviction = setup({
  types: {
    context: {} as EvictionContext,
    events: {} as CursorFact | RecordFact | RailWaitOutcome | EffectFailed,
    input: {} as EvictionInput,
    output: {} as EvictionOutcome,
  },
  actors: {
    openCursor: promiseEffect<CursorFact, Freeze & { holders: readonly string[] }>('openCursor'),
    railWait: railWaitMachine,
    recordVerified: promiseEffect<RecordFact, Freeze & { revision: number; verified: readonly string[] }>(
      'recordVerified',
    ),
  },
  actions: {
    keepCursor: assign((_, of: { revision: number; remaining: readonly string[]; verified: number }) => ({
      revision: of.revision,
      remaining: of.remaining,
      verified: of.verified,
      judged: NOBODY,
    })),
    keepJudgement: assign(({ context }, { data }: { data: unknown }) => ({
      requests: context.requests + 1,
      judged: readEviction(nextBatch(context), data),
    })),
    keepRecorded: assign(({ context }, { revision }: { revision: number }) => {
      const gone = new Set(context.judged.verified);
      return {
        revision,
        remaining: context.remaining.filter((holder) => !gone.has(holder)),
        verified: context.verified + gone.size,
      };
    }),
    keepReason: assign((_, { reason }: { reason: string }) => ({ end: 'unverified' as const, reason })),
    keepJudgedReason: assign(({ context }) => ({ end: 'unverified' as const, reason: context.judged.why ?? '' })),
    keepRaced: assign({ end: 'raced', reason: 'somebody else wrote the repair cursor' }),
    keepVerified: assign({ end: 'verified', reason: '' }),
  },
  guards: {
    isAllGone: ({ context }) => context.remaining.length === 0,
    isNobodyVerified: ({ context }, { data }: { data: unknown }) =>
      readEviction(nextBatch(context), data).verified.length === 0,
    isBatchUnverified: ({ context }) => context.judged.why !== undefined,
  },
  delays: { askAgain: 500 },
});

export const freezeOf = ({ endpoint, instance, opId, freezeToken }: Freeze): Freeze => ({
  endpoint,
  instance,
  opId,
  freezeToken,
});
const unverified = <E>(reason: (event: E) => string) =>
  ({
    target: '#eviction.Unverified',
    actions: { type: 'keepReason', params: ({ event }: { event: E }) => ({ reason: reason(event) }) },
  }) as const;
const withItsMessage = ({ message }: { message: string }): string => message;
const withItsReason = ({ reason }: { reason: string }): string => reason;

export const evictionMachine = eviction.createMachine({
  id: 'eviction',
  description:
    'Evicts the holders of revoked credentials in batches of 256, and records each verified batch before it asks for the next.',
  context: ({ input }) => ({
    ...input,
    revision: 0,
    remaining: [],
    verified: 0,
    requests: 0,
    judged: NOBODY,
    end: 'unverified',
    reason: 'it has not ended',
  }),
  initial: 'Opening',
  output: ({ context: { end, reason, verified, requests } }) => ({
    type: 'eviction.ended',
    end,
    reason,
    verified,
    requests,
  }),
  on: {
    ...ignoreLateErrors,
    'effect.failed': unverified(({ effect, message }) => `${effect} failed: ${message}`),
  },
  states: {
    Opening: {
      description: 'Reads the cursor, or creates it.',
      invoke: effect(
        'openCursor',
        traced(({ context }) => ({ ...freezeOf(context), holders: context.holders })),
      ),
      on: {
        'cursor.opened': { target: 'Choosing', actions: { type: 'keepCursor', params: fact } },
        'cursor.foreign': unverified(({ opId }) => `the repair cursor belongs to another freeze (operation ${opId})`),
        'cursor.unreadable': unverified(() => 'the repair cursor cannot be read'),
        'store.refused': unverified(withItsReason),
        'store.unanswered': 'Resting',
      },
    },
    Resting: { description: 'The store did not answer.', after: { askAgain: 'Opening' } },
    Choosing: {
      description: 'Checks who is left to evict.',
      always: [{ guard: 'isAllGone', target: 'Verified', actions: 'keepVerified' }, { target: 'Requesting' }],
    },
    Requesting: {
      invoke: effect('railWait', ({ context }) => ({
        ...context.wait,
        rail: context.rail,
        op: 'evictPrincipals',
        args: { principals: nextBatch(context) },
      })),
      on: {
        'wait.answered': [
          {
            guard: { type: 'isNobodyVerified', params: fact },
            target: 'Unverified',
            actions: [{ type: 'keepJudgement', params: fact }, 'keepJudgedReason'],
          },
          { target: 'Recording', actions: { type: 'keepJudgement', params: fact } },
        ],
        'wait.refused': unverified(withItsMessage),
        'wait.unreadable': unverified(withItsMessage),
        'wait.denied': unverified(withItsMessage),
        'wait.silent': unverified(withItsMessage),
        'wait.failed': unverified(withItsMessage),
      },
    },
    Recording: {
      invoke: effect(
        'recordVerified',
        traced(({ context }) => ({
          ...freezeOf(context),
          revision: context.revision,
          verified: context.judged.verified,
        })),
      ),
      on: {
        'cursor.recorded': [
          {
            guard: 'isBatchUnverified',
            target: 'Unverified',
            actions: [{ type: 'keepRecorded', params: fact }, 'keepJudgedReason'],
          },
          { target: 'Choosing', actions: { type: 'keepRecorded', params: fact } },
        ],
        'cursor.conflicted': { target: 'Raced', actions: 'keepRaced' },
        'store.refused': unverified(withItsReason),
        /** The unanswered write may have been stored, so the recorded progress is read again. */
        'store.unanswered': 'Resting',
      },
    },
    Verified: { type: 'final' },
    Unverified: { description: 'Not everybody is proved gone.', type: 'final' },
    Raced: { description: 'Another process wrote the cursor.', type: 'final' },
  },
});

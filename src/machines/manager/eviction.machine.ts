/**
 * eviction: asks the daemon to disconnect the holders of revoked credentials, and to verify that none is still
 * connected. One request names at most 256 holders.
 *
 * A *family* is a set of credentials that are revoked together, and a *holder* is an agent, manager or session that was
 * issued one. During a *freeze*, the family gets no new credentials. The *cursor* is a stored row that records which
 * holders are verified as gone, so that another process can resume the eviction.
 *
 *   E1  the holders that a request has verified as disconnected are recorded in the cursor, by compare-and-set, before
 *       the next request is sent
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
 * Identifies one revocation. While it runs, the agent or manager whose credentials are revoked is *frozen*: a lock in
 * the store keeps it from getting new ones. `endpoint` and `instance` name that agent or manager. `opId` identifies the
 * operation that has taken the lock, and `freezeToken` is the revision of the lock's row.
 */
export interface Freeze {
  readonly endpoint: string;
  readonly instance: string;
  readonly opId: string;
  readonly freezeToken: string;
}

export type CursorFact =
  /**
   * `remaining` lists, in sorted order, the holders of revoked credentials that are not yet verified as disconnected.
   */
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

/** The result of an eviction, which disconnects the holders of revoked credentials. */
export interface EvictionOutcome {
  readonly type: 'eviction.ended';
  /**
   * `verified` means that all holders of the revoked credentials are proved to be disconnected, and `unverified` that
   * some are not. `raced` means that another process has written the row in which the eviction records its progress.
   */
  readonly end: 'verified' | 'unverified' | 'raced';
  /** Why the eviction did not end as `verified`. It is empty if it did. */
  readonly reason: string;
  /** How many holders of revoked credentials are recorded as disconnected. */
  readonly verified: number;
  /** How many requests to disconnect clients the daemon has answered. */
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

/** The state machine that `evictHolders` runs, without implementations of its effects. */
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

/**
 * Rules of the membership registry: what to do about a request for one row (one lifecycle, one channel). A leave is
 * final: a closed generation is never opened again.
 */
import { sizeText } from '../sizes.ts';
import type { MemberRow } from '../wire/rows.ts';
import { ROW_BYTES_MAX } from './row-budget.ts';

/** What was read before deciding on a request. `class`: the channel's effective class. */
export interface RowReading {
  readonly row: Pick<MemberRow, 'state' | 'generation' | 'joinCursor'> | null | 'unreadable';
  /** Whether the member's effective read ACL covers the channel; `unknown` if there is no row that says so. */
  readonly covered: 'yes' | 'no' | 'unknown' | 'retired';
  readonly class: 'durable' | 'live';
  /** There is no row, and the member's other rows leave no room for one. */
  readonly isOverBudget?: true;
}

export type Ask =
  | { readonly kind: 'join'; readonly ticket: string }
  | { readonly kind: 'leave'; readonly ticket: string; readonly generation: number }
  /** A new daemon completes what the previous one left pending. */
  | { readonly kind: 'resume' };

export type MembershipPlan =
  | { kind: 'refuse'; reason: string }
  /** Nothing to do: the membership is as requested. */
  | { kind: 'stands' }
  /** Write a pending row of this generation. */
  | { kind: 'open'; generation: number }
  | { kind: 'catch-up' }
  | { kind: 'close' }
  /** Already closed. Withdraw again, in case something is left. */
  | { kind: 'withdraw' };

const OVER_BUDGET =
  `the agent's memberships, including those it has left, have reached their limit of ${sizeText(ROW_BYTES_MAX)}; ` +
  'it can join only channels that it has joined before, until it is retired and added anew';

export function planMembership(ask: Ask, reading: RowReading): MembershipPlan {
  const { row, covered, class: deliveryClass } = reading;
  // An unreadable row is never overwritten, so the request cannot be carried out.
  if (row === 'unreadable') return { kind: 'refuse', reason: 'the row of this membership cannot be read' };
  if (ask.kind === 'leave') return planLeave(ask.generation, row);
  if (ask.kind === 'resume') return row?.state === 'pending' ? { kind: 'catch-up' } : { kind: 'stands' };
  if (covered === 'retired') return { kind: 'refuse', reason: 'the lifecycle is retired' };
  if (covered === 'unknown') return { kind: 'refuse', reason: 'the read ACL of this lifecycle is unknown' };
  if (covered === 'no') return { kind: 'refuse', reason: 'the read ACL does not cover this channel' };
  if (deliveryClass === 'live') return { kind: 'refuse', reason: 'the channel is live: it has no durable backstop' };
  if (row?.state === 'active') return { kind: 'stands' };
  if (row?.state === 'pending') return { kind: 'catch-up' };
  if (reading.isOverBudget === true) return { kind: 'refuse', reason: OVER_BUDGET };
  return { kind: 'open', generation: (row?.generation ?? 0) + 1 };
}

function planLeave(generation: number, row: Exclude<RowReading['row'], 'unreadable'>): MembershipPlan {
  if (row === null) return { kind: 'refuse', reason: 'there is no membership of this channel' };
  if (generation > row.generation) {
    return { kind: 'refuse', reason: `generation ${generation} does not exist, the last one is ${row.generation}` };
  }
  if (generation < row.generation) {
    return {
      kind: 'refuse',
      reason: `generation ${generation} was closed before, ${row.generation} is the current one`,
    };
  }
  return row.state === 'left' ? { kind: 'withdraw' } : { kind: 'close' };
}

/** Answer to a join. `reason` says why it is not durable. */
export interface JoinAnswer {
  readonly durable: boolean;
  readonly generation?: number;
  readonly joinCursor?: number;
  readonly reason?: string;
}
/** Answer to a leave. `dropped`: number of entries that were withdrawn. */
export interface LeaveAnswer {
  readonly left: boolean;
  readonly dropped: number;
  readonly reason?: string;
}

/**
 * The defaults of the manager's settings. Times are in milliseconds. Environment variables override most of them, such as
 * `COTAL_MANAGER_RAIL_WAIT_MS` for `railWaitMs`.
 */
export const managerNumbers = {
  /** The manager's lease: it expires this long after a write, is renewed this often, and is trusted by us this long. */
  leaseTtlMs: 10_000,
  leaseRenewMs: 3_000,
  leaseFenceMs: 8_000,
  /** Longest time that a start, or a narrower grant, waits for an answer on the rail. */
  railWaitMs: 60_000,
  /** Pauses between these attempts: the first one; doubles each time … */
  railFirstGapMs: 1_000,
  /** … up to this limit, and to at most half of the remaining time … */
  railGapLimitMs: 5_000,
  /** … but is never shorter than this. The last attempt has at least this long to be answered. */
  railGapFloorMs: 50,
  /** Longest duration of one attempt; it never goes past the deadline. */
  railAttemptMs: 15_000,
  /** Replaces `railWaitMs` for a command that a person is waiting for. */
  commandWaitMs: 10_000,
  /** Most holders in one request; this is also the rail's own limit. */
  evictionBatch: 256,
  /** How many ledger rows are marked as revoked in parallel. */
  revokeAtOnce: 16,
  /** Longest duration of one attempt at a registration. Its progress is kept. */
  executorWindowMs: 300_000,
  /** Pause before a request is repeated that the store did not answer. */
  askAgainMs: 500,
  /** Longest pause before an unsuccessful renewal is repeated; the first is 2 s. */
  renewalRetryMs: 60_000,
  /** If the broker's host name does not resolve at the start: first pause, which doubles up to the limit … */
  nameRetryMs: 500,
  nameRetryLimitMs: 5_000,
  /** … and the total time for this. */
  nameWaitMs: 60_000,
  /** Longest time for a request to the broker before it counts as unanswered. */
  effectTimeoutMs: 5_000,
  /** Posts beyond `--history` that CHAT takes of a sender on a channel before it refuses; at least `--history`. */
  historySlack: 50_000,
  /** Interval of pings on the rail's connection, and how many of them may be unanswered. */
  pingIntervalMs: 2_500,
  maxPingOut: 2,
  /**
   * Longest duration of a stop. On a slow broker the lease is released late, if a renewal is in progress. A lease that
   * was not released would keep out the next manager for as long as this.
   */
  drainMs: 10_000,
} as const;

/** The manager's settings. */
export type ManagerNumbers = { readonly [K in keyof typeof managerNumbers]: number };

/**
 * The time limits for repeating a request until the daemon answers, in milliseconds. `waitMs` limits the whole wait,
 * and `attemptMs` one attempt. The pause between attempts begins at `firstGapMs`, and stays between `gapFloorMs` and
 * `gapLimitMs`.
 */
export interface RailWaitBounds {
  readonly waitMs: number;
  readonly firstGapMs: number;
  readonly gapLimitMs: number;
  readonly gapFloorMs: number;
  readonly attemptMs: number;
}

export const railWaitBounds = (numbers: ManagerNumbers, waitMs: number = numbers.railWaitMs): RailWaitBounds => ({
  waitMs,
  firstGapMs: numbers.railFirstGapMs,
  gapLimitMs: numbers.railGapLimitMs,
  gapFloorMs: numbers.railGapFloorMs,
  attemptMs: numbers.railAttemptMs,
});

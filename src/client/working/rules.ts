/** The settings that `agent.work()` and `cotal work` share, with their defaults and bounds. */

export interface WorkRules {
  /** How many posts run at a time, at most 256. Default: 1, which keeps their order. */
  readonly concurrency: number;
  /** A post is parked after this many failed runs. Default: 3. */
  readonly attempts: number;
  /** A run that takes longer than this counts as failed. Default: 30 minutes. */
  readonly timeoutMs: number;
  /** The first wait before a run is repeated. It doubles each time, up to 5 minutes. Default: 1 s. */
  readonly backoffMs: number;
  /**
   * When three posts in a row have failed, the worker pauses before the next. This is its first such pause. Default: 1 minute.
   */
  readonly pauseMs: number;
  /** How long runs may go on once the worker is asked to stop. Default: 0. */
  readonly drainMs: number;
  /**
   * How long a run may continue after it was told to end. After that a command is killed, and a handler is
   * logged as stuck. Default: 5 s.
   */
  readonly graceMs: number;
  /** The longest chain of replies between workers. Default: 8. */
  readonly maxHops: number;
  /** A post is parked once it has been delivered this many times without any worker finishing it. Default: no limit. */
  readonly maxDeliveries: number;
  /** The worker ends after this many posts. Default: no limit. */
  readonly limit: number;
  /**
   * If true, the worker skips replies, and posts that mention only other agents: it confirms them without a run. Default: false.
   */
  readonly onlyMine: boolean;
  /**
   * If true, only direct questions and posts that mention the agent are run, including those in a thread. All other posts are
   * confirmed without a run, as are the replies of workers and the answers to the agent's own `ask`. It cannot be combined with
   * `onlyMine`. Default: false.
   */
  readonly addressed: boolean;
}

export type GivenRules = { readonly [Name in keyof WorkRules]?: WorkRules[Name] | undefined };

/** The highest `concurrency`, because a member cannot have more unconfirmed posts than this. */
export const MAX_CONCURRENCY = 256;
/** The upper limit for each duration in `WorkRules`: one day. */
export const LONGEST_MS = 86_400_000;

export function withDefaults(given: GivenRules): WorkRules {
  return {
    concurrency: given.concurrency ?? 1,
    attempts: given.attempts ?? 3,
    timeoutMs: given.timeoutMs ?? 30 * 60_000,
    backoffMs: given.backoffMs ?? 1_000,
    pauseMs: given.pauseMs ?? 60_000,
    drainMs: given.drainMs ?? 0,
    graceMs: given.graceMs ?? 5_000,
    maxHops: given.maxHops ?? 8,
    maxDeliveries: given.maxDeliveries ?? Number.POSITIVE_INFINITY,
    limit: given.limit ?? Number.POSITIVE_INFINITY,
    onlyMine: given.onlyMine ?? false,
    addressed: given.addressed ?? false,
  };
}

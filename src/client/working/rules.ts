/** The settings that `agent.work()` and `cotal work` share, with their defaults and bounds. */

export interface WorkRules {
  /** How many posts run at a time, at most 256. Default: 1, which keeps their order. */
  readonly concurrency: number;
  /** A post is parked after this many failed runs. Default: 3. */
  readonly attempts: number;
  /** A run that takes longer has failed. Default: 30 minutes. */
  readonly timeoutMs: number;
  /** The first wait before a run is repeated. It doubles each time, up to 5 minutes. Default: 1 s. */
  readonly backoffMs: number;
  /** How long the worker first pauses once three posts in a row have failed. Default: 1 minute. */
  readonly pauseMs: number;
  /** How long runs may go on once the worker is asked to stop. Default: 0. */
  readonly drainMs: number;
  /**
   * How long a run may take to end once it is told to. After that a command is killed, and a handler is logged
   * as stuck. Default: 5 s.
   */
  readonly graceMs: number;
  /** The longest chain of replies between workers. Default: 8. */
  readonly maxHops: number;
  /** A post that workers have taken this often without finishing it is parked. Default: no limit. */
  readonly maxDeliveries: number;
  /** The worker ends after this many posts. Default: no limit. */
  readonly limit: number;
  /** If true, replies are confirmed without a run, and so are posts that mention only other agents. Default: false. */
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
/** The largest value of any duration in the rules: one day. */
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

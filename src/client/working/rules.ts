/** The settings that `agent.work()` and `cotal work` share, with their defaults and bounds. */

export interface WorkRules {
  /** How many posts run at a time, at most 256. Default: 1, which keeps their order. */
  readonly concurrency: number;
  /** A post is parked after this many failed runs. Default: 3. */
  readonly attempts: number;
  /** The time limit of one run, in milliseconds. A run that takes longer counts as failed. Default: 30 minutes. */
  readonly timeoutMs: number;
  /** The wait before the first retry, in milliseconds. It doubles with each retry, up to 5 minutes. Default: 1 s. */
  readonly backoffMs: number;
  /**
   * How long the worker pauses after three posts in a row have used up their attempts, in milliseconds. The pause
   * doubles while runs keep failing, up to 15 times this value. Default: 1 minute.
   */
  readonly pauseMs: number;
  /** How long runs may go on once the worker is asked to stop, in milliseconds. Default: 0. */
  readonly drainMs: number;
  /**
   * How long a run may take to end after it was aborted, in milliseconds. After that a command is killed, and a handler
   * is logged as stuck. Default: 5 s.
   */
  readonly graceMs: number;
  /** The maximum length of a chain in which workers reply to each other's replies. Default: 8. */
  readonly maxHops: number;
  /**
   * A post is parked once it has been delivered this many times without any worker finishing it. Default: no limit, but from
   * its tenth delivery on, a post is parked if the worker is stopped during its run.
   */
  readonly maxDeliveries: number;
  /** The worker ends after this many posts. Default: no limit. */
  readonly limit: number;
  /**
   * If true, the worker skips replies, and posts that are only for other agents: it confirms them without a run. Default: false.
   */
  readonly onlyMine: boolean;
  /**
   * If true, the worker runs only direct posts, posts that mention the agent (also within a thread), and questions that
   * name it. It confirms all other posts without a run, and also direct replies, the replies of workers and the answers
   * to the agent's own questions. It cannot be combined with `onlyMine`. Default: false.
   */
  readonly addressed: boolean;
}

/** The settings that `agent.work()` shares with `cotal work`. */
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

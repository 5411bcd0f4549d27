/** The numbers of the delivery daemon. Times are milliseconds. Each can be set in the environment, see `config.ts`. */
export const numbers = {
  /** The lease: it expires this long after the last write … */
  leaseTtlMs: 30_000,
  /** … is renewed this often … */
  leaseRenewMs: 10_000,
  /** … and is trusted by us this long after the last successful renewal was sent. */
  leaseFenceMs: 25_000,
  /** How often a standby tries to claim the lease. */
  standbyProbeMs: 1_000,
  /** The broker counts as gone after this long, not counting stalls of this process … */
  brokerGoneMs: 15_000,
  /** … or after this long by the clock, including stalls. Default: four times `brokerGoneMs`; never less than once. */
  brokerGoneBackstopMs: 60_000,
  pingIntervalMs: 2_500,
  maxPingOut: 2,
  /** Longest time to read and prove a renewed credential, so that the caller gets the result before its own timeout. */
  credentialFlightMs: 4_000,
  /** If it was not renewed at 75 % of its lifetime: first pause until it is read again, doubling up to the limit … */
  credentialRetryMs: 1_000,
  credentialRetryLimitMs: 300_000,
  /** … and the same once it has expired. */
  renewalRetryMs: 500,
  renewalRetryLimitMs: 5_000,
  /** If the broker's host name does not resolve at the start: first pause, which doubles up to the limit … */
  nameRetryMs: 500,
  nameRetryLimitMs: 5_000,
  /** … and the total time for this. */
  nameWaitMs: 60_000,
  /** Longest time to connect to the broker, and for the one request that a start makes before it has the lease. */
  dialTimeoutMs: 5_000,
  /** Longest time for a request to the broker before it counts as unanswered. */
  effectTimeoutMs: 5_000,
  /** Most unconfirmed copies of one member. */
  windowSize: 256,
  /** Most messages in one atomic batch; this is also the broker's own limit. */
  batchSize: 1_000,
  /** Most pending entries of one member. Beyond it, new posts are not copied. */
  quota: 100_000,
  /** How many retries before a member's entries without an ACL row, or a removal, are given up. */
  giveUpRetries: 10,
  giveUpSpacingMs: 2_000,
  /**
   * Remove settled entries once there are this many, even if other copies are unconfirmed: one write removes several.
   */
  removalBatch: 64,
  /** Fewer are removed after this long without a confirmation. */
  removalDelayMs: 1_000,
  /** A member that has confirmed nothing for this long is away: posts beyond its window are not kept in memory. */
  laneRestMs: 5_000,
  /** Most lanes at a time; other members wait. */
  laneLimit: 2_000,
  /** Most lanes that read the stores at a time, because the broker searches a stream for each. */
  placingLimit: 4,
  /** If this many members wait at the start, INBOX and DLV are read once for all of them instead of once for each. */
  inventoryFrom: 100,
  /** Most messages of the members in one such round: about 32 MiB if all of them must be kept. */
  inventoryRoom: 500_000,
  /** Once the daemon remembers half a million copies, it keeps the states of this many further members. */
  restingLimit: 128,
  /** Interval of the survey, which compares entries with copies. */
  surveyMs: 60_000,
  /** If the broker refuses a hand-off: first pause before it is retried, doubling up to the limit. Retried forever. */
  backOffMs: 250,
  backOffLimitMs: 30_000,
  /** If the timer writer failed: first pause before it is restarted, doubling up to the limit. */
  timerRetryMs: 5_000,
  timerRetryLimitMs: 300_000,
  /** Longest time for closing everything during a stop. Releasing the lease has its own limit, see `releaseLimit`. */
  drainMs: 2_000,
  /** Time between SIGTERM and SIGKILL … */
  stopGraceMs: 15_000,
  /** … and until a process counts as unstoppable after SIGKILL. */
  stopConfirmMs: 3_000,
  /** `up` warns if the daemon's responder is not bound after this long. */
  launchPatienceMs: 20_000,
  /** If a restart failed: pause until the lease that prevented it can expire, at most this long. */
  restartWaitMs: 30_000,
} as const;

export type Numbers = { readonly [K in keyof typeof numbers]: number } & {
  /** `leaseTtlMs`, if its variable is set. Otherwise the lease of an existing space lives as long as its bucket says. */
  readonly chosenLeaseTtlMs?: number;
};

/** Calls to D1 that an invocation has on Cloudflare's free plan. */
export const FREE_CALLS = 50;

/** What the worker under test has asked of D1 since it started. */
export interface Usage {
  calls: number;
  /** In one invocation. */
  mostCalls: number;
  rowsRead: number;
  rowsWritten: number;
}

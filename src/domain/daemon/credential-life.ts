/**
 * When the daemon reads its credential again: at 75 % of the lifetime. It checks the clock at intervals of at most a
 * tenth of the lifetime, so even a timer that takes twice as long still fires before the credential expires.
 */
import type { Life } from '../auth/credential-plan.ts';

/** Share of the lifetime after which the credential is read again. */
const REREAD_AT = 0.75;
const TICK = 0.1;
/** Longest interval between checks. Timers do not count the time during which the machine was suspended. */
const LONGEST_TICK_MS = 600_000;
const SHORTEST_TICK_MS = 50;

export const isExpired = ({ exp }: Life, nowMs: number): boolean => exp !== undefined && exp * 1000 <= nowMs;

/** `isDue`: read it now. Otherwise `waitMs` is the time until the next check of the clock. */
export function nextLook({ iat, exp }: Life, nowMs: number): { isDue: boolean; waitMs: number } {
  if (exp === undefined) return { isDue: false, waitMs: LONGEST_TICK_MS };
  const lifeMs = (exp - iat) * 1000;
  const dueInMs = iat * 1000 + lifeMs * REREAD_AT - nowMs;
  if (dueInMs <= 0) return { isDue: true, waitMs: 0 };
  return { isDue: false, waitMs: Math.max(SHORTEST_TICK_MS, Math.min(dueInMs, lifeMs * TICK, LONGEST_TICK_MS)) };
}

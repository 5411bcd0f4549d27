/**
 * When standing credentials are signed again: at half of their lifetime. They are checked at intervals of at most a
 * tenth of the lifetime, even while renewals fail. So even if every timer takes twice as long, one check falls between
 * 75 % of the lifetime and its end.
 */
import type { Life } from '../auth/credential-plan.ts';
import { backOff } from '../pacing.ts';

const TICK = 0.1;
/**
 * Longest interval between checks. Timers do not count the time during which the machine was suspended, and a daemon
 * whose credential expired meanwhile waits for a renewal for only a minute.
 */
const LONGEST_MS = 30_000;
const SHORTEST_MS = 1_000;
/** Pause after the first pass without a visible result. */
const FIRST_REST_MS = 2_000;

/** Milliseconds until half of the lifetime is over; 0 if it is. A credential that does not expire is never due. */
export function untilHalf({ iat, exp }: Life, nowMs: number): number {
  if (exp === undefined) return Number.POSITIVE_INFINITY;
  return Math.max(0, ((iat + exp) / 2) * 1000 - nowMs);
}

const tickOf = ({ iat, exp }: Life): number =>
  exp === undefined ? LONGEST_MS : Math.max(SHORTEST_MS, (exp - iat) * 1000 * TICK);

/**
 * Which credentials are due, and the longest time until the next check.
 * @param delay The share of its lifetime by which each is due later.
 */
export function duePlan(
  standing: readonly { readonly name: string; readonly claims: Life }[],
  nowMs: number,
  delay = 0,
): { due: string[]; waitMs: number } {
  const waits = standing.map(({ name, claims }) => {
    const delayMs = ((claims.exp ?? claims.iat) - claims.iat) * 1000 * delay;
    return { name, ms: untilHalf(claims, nowMs - delayMs), tick: tickOf(claims) };
  });
  const looks = waits.map(({ ms, tick }) => (ms > 0 ? Math.min(ms, tick) : tick));
  return {
    due: waits.filter(({ ms }) => ms === 0).map(({ name }) => name),
    waitMs: Math.max(SHORTEST_MS, Math.min(LONGEST_MS, ...looks)),
  };
}

/** Pause after pass number `passes` since nothing was due. It gets longer, but never goes past the next check. */
export const restAfter = (of: { passes: number; limitMs: number; waitMs: number }): number =>
  Math.min(backOff(of.passes, FIRST_REST_MS, of.limitMs), of.waitMs);

/** A manager signs its own credentials at this age, so that nearly their whole lifetime is left for a suspension. */
const OWN_AGE_MS = 6 * 3_600_000;

export const isOwnDue = (life: Life, nowMs: number): boolean =>
  nowMs - life.iat * 1000 >= OWN_AGE_MS || untilHalf(life, nowMs) === 0;

/** The interval at which a manager checks one of its own credentials. */
export const ownCheckMs = (life: Life): number => Math.min(LONGEST_MS, tickOf(life));

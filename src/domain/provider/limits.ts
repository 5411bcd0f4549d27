/**
 * The configurable limits of the provider plane (rules 2, 3, 6, 7 and 8). Times are in milliseconds.
 *
 * `attachMs` must be below `reapMs`. Otherwise an incumbent would be reaped before a challenger could be told how long
 * to wait for it.
 */
import { Plane3Error } from '../errors/catalogue.ts';
import { type NumbersOf, readSettings } from './settings.ts';

const settings = {
  /** After an incumbent was silent for this long, another instance may take its place. */
  attachMs: ['HOSTED_ATTACH_MS', 35_000],
  /** After a bound socket was silent for this long, it is reaped. */
  reapMs: ['HOSTED_REAP_MS', 45_000],
  /** How long a socket may stay open without being bound. */
  unboundMs: ['HOSTED_UNBOUND_MS', 15_000],
  /** How long a register may take before its socket counts as unbound again. */
  registerMs: ['HOSTED_REGISTER_MS', 10_000],
  /** Wait before a failed step that must still be done is tried again. */
  againMs: ['HOSTED_AGAIN_MS', 5_000],
  /** Limit for the database work of one frame. */
  storageMs: ['HOSTED_STORAGE_MS', 8_000],
  /** Minimum time between two writes of liveness to the database. */
  projectMs: ['HOSTED_PROJECT_MS', 20_000],
  /** Time between two attempts to send the queued rows of live identities. */
  retryMs: ['HOSTED_RETRY_MS', 30_000],
  /** After a connected provider's agent has not acknowledged its next delivery for this long, its cursor counts as stuck. */
  stuckMs: ['HOSTED_STUCK_MS', 60_000],
  /** Smallest wait suggested on a conflict; the largest is `attachMs`. */
  guidanceLeastMs: ['HOSTED_GUIDANCE_LEAST_MS', 250],
  /** Minimum delay of the next alarm. */
  alarmLeastMs: ['HOSTED_ALARM_LEAST_MS', 250],
  queueFrames: ['HOSTED_QUEUE_FRAMES', 256],
  queueBytes: ['HOSTED_QUEUE_BYTES', 4 * 1024 * 1024],
  frameBytes: ['HOSTED_FRAME_BYTES', 1024 * 1024],
  /** Limits for what was written to one socket and is not acknowledged yet. */
  windowFrames: ['HOSTED_WINDOW_FRAMES', 1_000],
  windowBytes: ['HOSTED_WINDOW_BYTES', 8 * 1024 * 1024],
  /** Rows and bytes per page, and the pages that one frame or alarm sets off. */
  pageRows: ['HOSTED_PAGE_ROWS', 50],
  pageBytes: ['HOSTED_PAGE_BYTES', 2 * 1024 * 1024],
  pagesPerWake: ['HOSTED_PAGES_PER_WAKE', 30],
  /** Age in days at which acknowledged messages are removed. Unset, it is 0: they are kept. */
  retainDays: ['HOSTED_RETAIN_DAYS', 0],
} as const;
export type ProviderLimits = NumbersOf<typeof settings>;

/** Names of the environment variables. */
export const limitVariables: readonly string[] = Object.values(settings).map(([variable]) => variable);

/**
 * @throws Plane3Error `hosted.limit` naming the invalid variable; `hosted.limits-crossed` if `attachMs` is not below
 * `reapMs`.
 */
export function parseLimits(env: Readonly<Record<string, unknown>>): ProviderLimits {
  const limits = readSettings(settings, env, 'hosted.limit');
  if (limits.attachMs >= limits.reapMs)
    throw new Plane3Error('hosted.limits-crossed', { attach: limits.attachMs, reap: limits.reapMs });
  return limits;
}

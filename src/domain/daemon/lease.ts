import { variableOf } from '../config.ts';
import type { LeaseRow } from '../wire/rows.ts';
import type { Numbers } from './numbers.ts';

/** Rules of the lease: only one daemon serves a space. */

/** Our identity on the lease row. The row is ours only if holder and incarnation both match. */
export interface Claimant {
  readonly holder: string;
  readonly incarnation: string;
}

export const isOurs = (row: Pick<LeaseRow, 'holder' | 'incarnation'>, us: Claimant): boolean =>
  row.holder === us.holder && row.incarnation === us.incarnation;

/**
 * A moment by the monotonic clock and by the wall clock. Both are needed: the monotonic one stops while the computer is
 * suspended, and the wall clock can be changed.
 */
export interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** Age of an instant: the larger value of both clocks, so that neither a suspend nor a changed clock hides time. */
export const ageOf = (then: Instant, now: Instant): number =>
  Math.max(now.monotonicMs - then.monotonicMs, now.wallMs - then.wallMs);

/**
 * The local fence: whether effects may still be sent. It counts from the moment when the last successful renewal was
 * *sent*, so it always ends before the broker lets another daemon have the lease.
 */
export const fenceHolds = (renewalSentAt: Instant | undefined, now: Instant, fenceMs: number): boolean =>
  renewalSentAt !== undefined && ageOf(renewalSentAt, now) < fenceMs;

/** One write of another holder's row, and since when a standby has seen it. */
export interface Sighting {
  /** Differs with the row's revision, incarnation or stored time, and after a reconnect. */
  readonly write: string;
  /** When the first answer came, by the monotonic clock. A step of the wall clock must not shorten the wait. */
  readonly since: number;
}

export const sighted = (before: Sighting | undefined, write: string, now: Instant): Sighting =>
  before?.write === write ? before : { write, since: now.monotonicMs };

/**
 * Whether a row has gone without a renewal for its whole lifetime, so that its holder's fence has ended. The broker keeps
 * such a row if its clock was set back.
 * @param maxAgeMs How long the bucket keeps a row; 0: forever.
 */
export const isAbandoned = ({ since }: Sighting, now: Instant, maxAgeMs: number): boolean =>
  maxAgeMs > 0 && now.monotonicMs - since >= maxAgeMs;

/**
 * How long a stop may wait until the lease is released: the time until SIGKILL, minus twice the rest of the stop. This
 * is shorter than the TTL for which a lease that was not released would keep out the next daemon.
 */
export const releaseLimit = ({
  stopGraceMs,
  drainMs,
}: {
  readonly stopGraceMs: number;
  readonly drainMs: number;
}): number => Math.max(drainMs, stopGraceMs - 2 * drainMs);

const seconds = (ms: number): string => `${ms / 1000} s`;

/**
 * Checks the bucket's TTL against these numbers; returns the problem, or undefined if it fits. Without a TTL, a crash
 * would lock out every later daemon. If the TTL ends before the holder's own fence, a second daemon could serve at the
 * same time.
 * @param maxAgeMs How long the bucket keeps a row after its last write; 0: forever.
 */
export function unfitForLease(
  maxAgeMs: number,
  { chosenLeaseTtlMs = maxAgeMs, leaseFenceMs }: Pick<Numbers, 'chosenLeaseTtlMs' | 'leaseFenceMs'>,
): string | undefined {
  if (maxAgeMs === 0) return 'its rows never end';
  const rows = `its rows end after ${seconds(maxAgeMs)}`;
  if (maxAgeMs > chosenLeaseTtlMs) {
    return `${rows}, and a lease lives ${seconds(chosenLeaseTtlMs)}: unset ${variableOf('leaseTtlMs')}`;
  }
  if (maxAgeMs <= leaseFenceMs) {
    const advice = `set ${variableOf('leaseFenceMs')} below ${maxAgeMs}, and ${variableOf('leaseRenewMs')} below that`;
    return `${rows}, and a holder goes by its lease for ${seconds(leaseFenceMs)}: ${advice}`;
  }
  return undefined;
}

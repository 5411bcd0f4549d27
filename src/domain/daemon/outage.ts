/** Decides when an outage of the broker ends the daemon. Times are milliseconds since the disconnect. */
export interface Outage {
  /** Time since the disconnect, by the monotonic clock: it stands still while the machine is suspended. */
  readonly elapsedMs: number;
  /** Part of it during which this process was stalled: the union of the spans by which its own timers were late. */
  readonly stalledMs: number;
}

/** Time until the broker counts as gone; it is gone at 0 or less. Stalls of this process do not count. */
export const windowLeft = ({ elapsedMs, stalledMs }: Outage, windowMs: number): number =>
  windowMs - (elapsedMs - Math.min(stalledMs, elapsedMs));

/** Time until the backstop, which ignores stalls. */
export const backstopLeft = ({ elapsedMs }: Outage, backstopMs: number): number => backstopMs - elapsedMs;

/** Total length of the spans within [from, to], counting overlaps once. */
export function unionWithin(spans: readonly { from: number; to: number }[], from: number, to: number): number {
  let covered = 0;
  let end = from;
  for (const span of [...spans].sort((a, b) => a.from - b.from)) {
    const start = Math.max(span.from, end);
    const stop = Math.min(span.to, to);
    if (stop <= start) continue;
    covered += stop - start;
    end = stop;
  }
  return covered;
}

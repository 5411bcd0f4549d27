/** What signals mean to `cotal work`. */
import { STOP_SIGNALS } from '../../services/local/signals.ts';
import type { Call } from '../shared/frame.ts';

export interface Stops {
  /** No further run begins. */
  readonly drain: AbortSignal;
  /** The runs are ended. */
  readonly stop: AbortSignal;
}

/** Wrappers such as `timeout` and `npx` pass on a signal that the worker gets directly too. */
const SAME_SIGNAL_MS = 250;

export function stopsOf({ out, stopped }: Call, drainMs: number | undefined): Stops {
  const drain = stopped();
  const stop = new AbortController();
  const stopNow = (why: string): void => {
    if (!stop.signal.aborted) out.remark(`• stopping (${why})`);
    stop.abort();
  };
  drain.addEventListener('abort', () => {
    if (drain.reason === 'stdout') return stopNow('nobody reads the output');
    if (drainMs === undefined) return stopNow(drain.reason);
    out.remark(`• stopping (${drain.reason}): no new post is taken, and runs have ${drainMs / 1_000} s to finish`);
    setTimeout(() => stopNow('the time of --drain is over'), drainMs).unref();
    setTimeout(() => {
      for (const signal of STOP_SIGNALS) process.on(signal, () => stopNow(`${signal}, the second signal`));
      if (!stop.signal.aborted) out.remark('• a second signal ends the runs now');
    }, SAME_SIGNAL_MS).unref();
  });
  return { drain, stop: stop.signal };
}

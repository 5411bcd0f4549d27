/** What signals and the end of its stdout mean to `cotal work`. */
import { STOP_SIGNALS } from '../../services/local/signals.ts';
import { recordLine } from '../../services/log/record-line.ts';
import { Outlet, type OutletSetting } from '../../work/outlet.ts';
import type { Call } from '../shared/frame.ts';
import type { LineFacts } from '../shared/output.ts';

export interface Stops {
  /** No further run begins. */
  readonly drain: AbortSignal;
  /** The runs are ended. */
  readonly stop: AbortSignal;
  readonly stdout: Outlet;
  readonly stderr: Outlet;
  say(line: string, facts?: LineFacts): void;
  /** Waits for the last output. @throws why stdout could not be written, unless its reader has left. */
  end(): Promise<void>;
}

/** Wrappers such as `timeout` and `npx` pass on a signal that the worker gets directly too. */
const SAME_SIGNAL_MS = 250;
/** EIO: the terminal was closed. */
const UNREAD = ['EPIPE', 'ECONNRESET', 'EIO'];

export function stopsOf({ out, stopped }: Call, drainMs: number | undefined): Stops {
  const drain = stopped();
  const stop = new AbortController();
  const asRecords = (stream: string): Pick<OutletSetting, 'record'> =>
    out.isLog ? { record: (msg) => recordLine('info', { process: 'worker', event: 'work.output', stream, msg }) } : {};
  const stderr = new Outlet({ fd: process.stderr.fd, stop: stop.signal, ...asRecords('stderr') });
  const say: Stops['say'] = (line, facts) => void stderr.write(out.remarkText(line, facts));
  const stopNow = (why: string): void => {
    if (!stop.signal.aborted) say(`• stopping (${why})`);
    stop.abort();
  };
  drain.addEventListener('abort', () => {
    if (drainMs === undefined) return stopNow(drain.reason);
    say(`• stopping (${drain.reason}): no new post is taken, and runs have ${drainMs / 1_000} s to finish`);
    // This also ends the waits for stdout and stderr, which may outlast the runs.
    setTimeout(() => stopNow('the time of --drain is over'), drainMs).unref();
    setTimeout(() => {
      for (const signal of STOP_SIGNALS) process.on(signal, () => stopNow(`${signal}, the second signal`));
      if (!stop.signal.aborted) say('• a second signal ends the runs now');
    }, SAME_SIGNAL_MS).unref();
  });
  let fault: Error | undefined;
  const owner = {
    stalled: (why: string) => say(`! the worker waits for its stdout: ${why}`),
    closed: (error: NodeJS.ErrnoException) => {
      if (!stop.signal.aborted && !UNREAD.includes(error.code ?? '')) fault = error;
      stopNow(fault ? 'stdout cannot be written' : 'nobody reads the output');
    },
  };
  const stdout = new Outlet({ fd: process.stdout.fd, stop: stop.signal, owner, ...asRecords('stdout') });
  const end = async (): Promise<void> => {
    await stdout.write();
    await stderr.write();
    if (fault !== undefined) throw fault;
  };
  return { drain, stop: stop.signal, stdout, stderr, say, end };
}

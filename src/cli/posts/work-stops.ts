/** Runs the machine `work-stop` for `cotal work`, and gives the worker its signals and its output. */
import { createActor } from 'xstate';
import { Outlet, type OutletOptions } from '../../connectors/work/outlet.ts';
import { type SignalFact, type WorkStopEvent, workStopMachine } from '../../machines/work/work-stop.machine.ts';
import { listen } from '../../services/bind-effects.ts';
import { STOP_SIGNALS } from '../../services/local/processes/signals.ts';
import { recordLine } from '../../services/log/record-line.ts';
import type { Stoppable } from '../../services/ports.ts';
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

/** The time of a drain also ends the waits for stdout and stderr, so its timer outlasts the runs. It keeps no process alive. */
const UNREFERENCED = { setTimeout: (run: () => void, ms: number) => setTimeout(run, ms).unref(), clearTimeout };
/** EIO: the terminal was closed. */
const UNREAD = ['EPIPE', 'ECONNRESET', 'EIO'];

export function stopsOf({ out, stopped }: Call, drainMs: number | undefined): Stops {
  const drain = stopped();
  const stop = new AbortController();
  const asRecords = (stream: string): Pick<OutletOptions, 'record'> =>
    out.isLog ? { record: (msg) => recordLine('info', { process: 'worker', event: 'work.output', stream, msg }) } : {};
  const stderr = new Outlet({ fd: process.stderr.fd, stop: stop.signal, ...asRecords('stderr') });
  const say: Stops['say'] = (line, facts) => void stderr.write(out.remarkText(line, facts));
  const machine = workStopMachine.provide({
    actors: { hearSignals: listen(hearSignals) },
    actions: {
      tellDraining: (_, { signal }) =>
        say(`• stopping (${signal}): no new post is taken, and runs have ${Number(drainMs) / 1_000} s to finish`),
      tellArmed: () => say('• a second signal ends the runs now'),
      endRuns: (_, { why }) => {
        say(`• stopping (${why})`);
        stop.abort();
      },
    },
  });
  const actor = createActor(machine, { input: { drainMs: drainMs ?? null }, clock: UNREFERENCED }).start();
  const tell = (event: WorkStopEvent): void => {
    if (actor.getSnapshot().status === 'active') actor.send(event);
  };
  drain.addEventListener('abort', () => tell({ type: 'stop.requested', signal: drain.reason }));
  let fault: Error | undefined;
  const owner = {
    stalled: (why: string) => say(`! the worker waits for its stdout: ${why}`),
    closed: (error: NodeJS.ErrnoException) => {
      if (!stop.signal.aborted && !UNREAD.includes(error.code ?? '')) fault = error;
      tell({ type: 'stdout.closed', reason: fault ? 'stdout cannot be written' : 'nobody reads the output' });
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

function hearSignals(tell: (fact: SignalFact) => void): Stoppable {
  const hear = (signal: string): void => tell({ type: 'signal.repeated', signal });
  for (const signal of STOP_SIGNALS) process.on(signal, hear);
  return {
    stop: async () => {
      for (const signal of STOP_SIGNALS) process.off(signal, hear);
    },
  };
}

/** Daemons and managers that an earlier `up`, or somebody else, has left running. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { optionOf, type RecordedIdentity } from '../domain/launcher/process-record.ts';
import { areAmong } from '../domain/servers.ts';
import { knownProcesses, type ProcessName, restoreRecord } from '../services/local/processes/process-record.ts';
import { inspectProcess } from '../services/local/processes/processes.ts';
import { type StopperOptions, stopOf } from './stopper.ts';

export interface Survivor extends RecordedIdentity {
  /** Undefined if the system does not tell. */
  readonly argv: readonly string[] | undefined;
}

export interface BrokerAddress {
  readonly url: string;
  readonly tls: boolean;
}

/** The process that serves, or else one that is starting or stands by. */
export function survivorOf(name: ProcessName): Survivor | undefined {
  restoreRecord(name);
  const { record, starting } = knownProcesses(name);
  const found = record.kind === 'running' ? record : starting[0];
  if (found === undefined) return undefined;
  const seen = inspectProcess(found.pid);
  return { pid: found.pid, start: found.start, argv: seen.kind === 'alive' ? seen.argv : undefined };
}

/**
 * Stops a survivor that dials another address than the broker has now, because it would do so for ever. Returns whether
 * it did. `before` is what a process dials whose command line names no server.
 * @throws Plane3Error `down.failed`
 */
export async function stopIfMisdirected(
  options: StopperOptions,
  what: 'delivery' | 'manager',
  { now, before }: { now: BrokerAddress; before: BrokerAddress | undefined },
): Promise<boolean> {
  const survivor = survivorOf({ ...options, what });
  if (survivor === undefined) return false;
  const { pid, argv = [] } = survivor;
  const url = optionOf(argv, '--server') ?? before?.url ?? now.url;
  const tls = argv.includes('--tls') || (!argv.includes('--launched') && (before ?? now).tls);
  const isLaunchedElsewhere = argv.includes('--launched') && !areAmong(url, now.url);
  const hasMoved = before !== undefined && !areAmong(before.url, now.url) && !areAmong(url, now.url);
  if (!isLaunchedElsewhere && !hasMoved && (tls || !now.tls)) return false;
  options.journal.tell('up.replacing', { what, pid, url });
  const { end, message } = await stopOf(options, what, { staysStopped: false });
  if (end !== 'stopped' && end !== 'absent') throw new Plane3Error('down.failed', { target: what, reason: message });
  return true;
}

/** The check of a daemon or manager that runs inside another program. */
import {
  hasLostHost,
  hostOf,
  type ProcessName,
  type RecordReading,
} from '../../services/local/processes/process-record.ts';
import { type Fact, fact } from './fact.ts';

/** Undefined if no program embeds the part, or if a command serves in its place. */
export function embeddedFact(
  name: ProcessName & { what: 'delivery' | 'manager' },
  record: RecordReading,
): Fact | undefined {
  const pid = record.kind === 'running' ? undefined : hostOf(name);
  if (pid === undefined) {
    const value = { record: 'stale', starting: [], reason: 'its program has ended', embedded: true };
    const words = 'not running: the program that embeds it has ended; start that program again';
    return hasLostHost(name) ? fact(`${name.what}.process`, false, value, words) : undefined;
  }
  const isWaiting = record.kind !== 'embedded';
  const reason = `process ${pid} is another program`;
  return fact(
    `${name.what}.process`,
    true,
    { pid, embedded: true, reason, ...(isWaiting && { standby: true }) },
    `embedded in process ${pid}, which "cotal down" does not stop${isWaiting ? '; waiting to serve' : ''}`,
  );
}

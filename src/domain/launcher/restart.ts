/** When `up` restarts a process, and when the process stays stopped. */

export interface Exit {
  /** Null if a signal ended the process, or if the system does not tell. */
  readonly code: number | null;
  readonly signal: string | null;
}

/** Signals that ask a process to stop. */
const STOP_SIGNALS: ReadonlySet<string> = new Set(['SIGTERM', 'SIGINT']);

/** Whether the exit was wanted: exit code 0, a signal that asks to stop, or any exit of a process marked as stopped. */
export const isIntendedExit = ({ code, signal, asked }: Exit & { asked: boolean }): boolean =>
  asked || code === 0 || (signal !== null && STOP_SIGNALS.has(signal));

/** Text for `<cause>` in the log line about the restart. */
export function causeOf({ code, signal }: Exit): string {
  if (signal !== null) return signal;
  return code === null ? 'cause unknown' : `exit code ${code}`;
}

/** Pause before the next restart: until the lease that prevented the last one can expire, at most `most`. */
export const restartWait = ({ expiresInMs, most }: { expiresInMs: number | undefined; most: number }): number =>
  Math.max(0, Math.min(expiresInMs ?? most, most));

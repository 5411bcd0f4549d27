/**
 * The processes of a run: all in the session that its command leads, whatever groups they have made. Without `/proc`,
 * only the command's own group is known.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { hasProc, PROC } from '../../services/local/processes/processes.ts';

const POLL_MS = 50;

/** The groups that have a process which is no zombie. */
function groupsOf(session: number): number[] {
  if (!hasProc()) return [session];
  const groups = readdirSync(PROC).flatMap((pid) => {
    try {
      const stat = /^\d/.test(pid) ? readFileSync(`${PROC}/${pid}/stat`, 'utf8') : '';
      const [state, , group, own] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return Number(own) === session && state !== 'Z' ? [Number(group)] : [];
    } catch {
      return [];
    }
  });
  return [...new Set(groups)];
}

/** False if the session has no process that we may signal. */
function signalSession(session: number, signal: NodeJS.Signals | 0): boolean {
  const reached = groupsOf(session).filter((group) => {
    try {
      return process.kill(-group, signal);
    } catch {
      return false;
    }
  });
  return reached.length > 0;
}

/** Sends TERM once, and resolves when no process is left, or at the abort. */
export async function terminateSession(session: number, abort: AbortSignal): Promise<void> {
  if (!signalSession(session, 'SIGTERM')) return;
  do await pause(POLL_MS);
  while (!abort.aborted && signalSession(session, 0));
}

/** A process may make a new group between the look and the signal. One that hangs in the kernel is not waited for. */
export async function killSession(session: number): Promise<void> {
  for (let round = 0; round < 20 && signalSession(session, 'SIGKILL'); round++) await pause(POLL_MS);
}

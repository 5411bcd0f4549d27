/**
 * The processes of a run: all in the session that its command leads, whatever groups they have made. Without `/proc`,
 * only the command's own group is known.
 */
import { readdirSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { hasProc, PROC, readOr } from '../../services/local/processes/processes.ts';

const POLL_MS = 50;
/** Name, state, parent, group and session. The name may contain anything, also a parenthesis. */
const STAT = /^\d+ \((.*)\) (\S) \d+ (\d+) (\d+) /s;

/** Undefined if the process is gone, or a zombie. */
function statOf(pid: string): { pid: number; name: string; group: number; session: number } | undefined {
  const [, name = '', state = 'Z', group, session] = STAT.exec(readOr(`${PROC}/${pid}/stat`) ?? '') ?? [];
  return state === 'Z' ? undefined : { pid: Number(pid), name, group: Number(group), session: Number(session) };
}

export const ownSession = (): number | undefined => statOf(String(process.pid))?.session;

/** The session's processes, as `/proc` lists them. */
export const processesOf = (session: number | undefined) =>
  readdirSync(PROC)
    .flatMap((pid) => (/^\d/.test(pid) ? (statOf(pid) ?? []) : []))
    .filter((each) => each.session === session);

/** False if there is no such process, or we may not signal it. */
export function signalled(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

/** False if the session has no process that we may signal. */
function signalSession(session: number, signal: NodeJS.Signals | 0): boolean {
  const groups = new Set(hasProc() ? processesOf(session).map(({ group }) => group) : [session]);
  return [...groups].filter((group) => signalled(-group, signal)).length > 0;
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

/**
 * Ends a run from within. The worker kills only the session of its command, so it misses a script that has a session of its own.
 * That script would go on without its answer as soon as its `cotal ask` ended.
 */
import { existsSync } from 'node:fs';
import { environmentOf, hasProc } from '../../services/local/processes/processes.ts';
import { ownSession, processesOf, signalled } from './session.ts';

const POLL_MS = 250;
/** A worker ends a suspended run within about 5 s. One that has not done so by now is gone, or stands still. */
const WORKER_MS = 10_000;
/** Calls with this title leave each other alone, because two that stopped each other would stay for ever. Linux keeps 15 bytes. */
const TITLE = 'cotal suspended';

/** From now on this process never returns to its caller. It ends with the run, once the worker has removed the run's file. */
export function endWithRun(askLog: string): void {
  const until = performance.now() + WORKER_MS;
  process.title = TITLE;
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => {});
  process.once('exit', () => killRun(askLog));
  setInterval(() => (existsSync(askLog) && performance.now() < until) || killRun(askLog), POLL_MS);
}

/**
 * Kills this process, and those of its session that were started with the run's file in their environment. Others, such as a
 * server that runs commands for many, are spared. All are stopped first, so that none sees another one end.
 */
function killRun(askLog: string): void {
  if (!hasProc()) process.kill(0, 'SIGKILL');
  const stopped = new Set<number>();
  for (let count = -1; count < stopped.size;) {
    count = stopped.size;
    for (const { pid, name } of processesOf(ownSession())) {
      const isOfRun = pid !== process.pid && name !== TITLE && environmentOf(pid).includes(`COTAL_ASK_LOG=${askLog}`);
      if (isOfRun && signalled(pid, 'SIGSTOP')) stopped.add(pid);
    }
  }
  for (const pid of [...stopped, process.pid]) signalled(pid, 'SIGKILL');
}

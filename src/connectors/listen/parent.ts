/** Notices the end of the process that started this one. A parent that is killed sends no signal. */

export const LOOK_MS = 500;

/**
 * Aborts when the parent has ended.
 * @param starter The parent that `bin/cotal` saw. It may end while Node.js is still starting.
 */
export function parentEnded(starter = Number(process.env.COTAL_PARENT)): AbortSignal {
  const [parent, ended] = [process.ppid, new AbortController()];
  const look = (): void => {
    if (process.ppid !== parent || (starter > 0 && isGone(starter))) ended.abort('parent');
  };
  setInterval(look, LOOK_MS).unref();
  return ended.signal;
}

function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}

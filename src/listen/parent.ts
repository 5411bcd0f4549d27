/** Notices the end of the process that started this one. A parent that is killed sends no signal. */

const LOOK_MS = 500;

/** Aborts when this process has got another parent. */
export function parentEnded(): AbortSignal {
  const [parent, ended] = [process.ppid, new AbortController()];
  setInterval(() => process.ppid !== parent && ended.abort('parent'), LOOK_MS).unref();
  return ended.signal;
}

/** Ends the runs of a worker that is killed. A shell waits for the end of a pipe that only the worker holds. */
import { spawn } from 'node:child_process';
import type { Writable } from 'node:stream';

/** Each line lists the sessions that are running. */
const WAIT = 'while read -r line; do runs=$line; done; [ -z "$runs" ] || exec "$@" $runs';
const END = `import(${JSON.stringify(import.meta.url.replace(/orphans(\.\w+)$/, 'session$1'))}).then((session) => {
  const [graceMs, ...runs] = process.argv.slice(1).map(Number);
  for (const run of runs) session.terminateSession(run, AbortSignal.timeout(graceMs)).then(() => session.killSession(run));
})`;

export class Orphans {
  readonly #sessions = new Set<number>();
  readonly #pipe: Writable | undefined;

  constructor(graceMs: number) {
    const words = ['-c', WAIT, 'cotal-work', process.execPath, '-e', END, String(graceMs)];
    const keeper = spawn('/bin/sh', words, { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
    keeper.on('error', () => {}).unref();
    this.#pipe = keeper.stdin?.on('error', () => {});
  }

  /** Until the result is called, this session ends with the worker. */
  guard(session: number): () => void {
    const tell = (): void => void this.#pipe?.write(`${[...this.#sessions].join(' ')}\n`);
    this.#sessions.add(session);
    tell();
    return () => void (this.#sessions.delete(session) && tell());
  }

  close(): void {
    this.#pipe?.end();
  }
}

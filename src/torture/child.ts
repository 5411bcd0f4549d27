/** The processes of a fault run. Each logs to a file and is killed when the run ends, at the latest. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const running = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

const isSource = import.meta.url.endsWith('.ts');
/** Resolves a file of this build by its relative path without the ending, such as `../cli/cotal`. */
export const ownFile = (path: string): string =>
  fileURLToPath(new URL(`${path}${isSource ? '.ts' : '.js'}`, import.meta.url));

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class Child {
  readonly process: ChildProcess;
  readonly ended: Promise<Ended>;
  hasEnded = false;

  constructor(of: {
    file: string;
    words: readonly string[];
    log: string;
    env?: Readonly<Record<string, string>>;
    /** Modules to load first. */
    preload?: readonly string[];
    /** Gets each line of its stdout, which otherwise goes to the log. */
    printed?: (line: string) => void;
  }) {
    const log = openSync(of.log, 'a', 0o600);
    const preload = (of.preload ?? []).flatMap((file) => ['--import', file]);
    this.process = spawn(
      process.execPath,
      [...(isSource ? ['--conditions=plane3-source'] : []), ...preload, of.file, ...of.words],
      { stdio: ['pipe', of.printed ? 'pipe' : log, log, 'pipe'], env: { ...process.env, ...of.env }, detached: true },
    );
    closeSync(log);
    if (of.printed && this.process.stdout) createInterface({ input: this.process.stdout }).on('line', of.printed);
    running.add(this.process);
    this.process.stdin?.on('error', () => {});
    this.ended = new Promise((resolve) => {
      // A process that could not be started counts as ended.
      this.process.once('error', () => this.#end(resolve, { code: null, signal: null }));
      // Not `exit`: what the process wrote last may not have been read then.
      this.process.once('close', (code, signal) => this.#end(resolve, { code, signal }));
    });
  }

  #end(resolve: (ended: Ended) => void, ended: Ended): void {
    running.delete(this.process);
    this.hasEnded = true;
    resolve(ended);
  }

  signal(signal: NodeJS.Signals): void {
    if (!this.hasEnded) this.process.kill(signal);
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL');
    await this.ended;
  }
}

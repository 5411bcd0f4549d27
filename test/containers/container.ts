/** A container without an engine: a shell script as the first process of new pid, mount and host name namespaces. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { until } from '../support/until.ts';

export const quoted = (words: readonly string[]) => words.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');

/** A process whose output is collected. */
export class Run {
  stdout = '';
  stderr = '';
  readonly child: ChildProcess;
  readonly ended: Promise<number | null>;

  constructor([program, ...words]: readonly string[], env = process.env) {
    this.child = spawn(program, words, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    this.child.stdout.on('data', (bytes) => (this.stdout += bytes));
    this.child.stderr.on('data', (bytes) => (this.stderr += bytes));
    this.ended = once(this.child, 'close').then(([code]) => code);
  }

  get output() {
    return this.stdout + this.stderr;
  }

  get isRunning() {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  async said(text: string) {
    await until(
      () => this.output.includes(text) || !this.isRunning,
      () => `not said: ${text}\n${this.output}`,
      120_000,
    );
    if (!this.isRunning) await this.ended;
    if (!this.output.includes(text)) throw new Error(`ended without saying: ${text}\n${this.output}`);
  }

  /** Its stdout. Rejects unless it exits with 0. */
  async succeeded() {
    const code = await this.ended;
    if (code !== 0) throw new Error(`${this.child.spawnargs.join(' ')} exited with ${code}:\n${this.output}`);
    return this.stdout;
  }
}

const all = new Set<Container>();

export class Container extends Run {
  /** `flags` are further options of `unshare`. */
  constructor(host: string, script: string, { flags = [] as string[], env = process.env } = {}) {
    const unshare = ['unshare', '--pid', '--fork', '--mount-proc', '--uts', '--kill-child', ...flags];
    super([...unshare, 'sh', '-ec', `hostname ${host}\n${script}`], env);
    all.add(this);
  }

  /** The pid of its first process, as the test sees it. */
  pid(): Promise<number> {
    return until(() => childrenOf(this.child.pid)[0], 'the container has no process');
  }

  /** As `docker stop` and `docker kill` do. Resolves with the exit code when all its processes have ended. */
  async signal(signal: NodeJS.Signals) {
    process.kill(await this.pid(), signal);
    return this.ended;
  }

  static async killAll() {
    for (const each of all) each.child.kill('SIGKILL');
    await Promise.all([...all].map(({ ended }) => ended));
    all.clear();
  }
}

function childrenOf(parent: number): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/status`, 'utf8').includes(`\nPPid:\t${parent}\n`);
      } catch {
        return false;
      }
    });
}

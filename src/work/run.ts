/** One run of a command, in a process group of its own. It is over when the command exits, whoever holds its pipes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';

export interface RunSetting {
  readonly command: readonly string[];
  readonly stdin: string;
  readonly variables: Readonly<Record<string, string>>;
  /** A file descriptor of ours, or how many bytes of it to keep. */
  readonly stdout: number | { readonly most: number };
}

export type RunEnd = { kind: 'exited'; code: number | null; signal: string | null } | { kind: 'overflowed' };

const STDERR_BYTES = 2_000;
/** What the command wrote before its exit is read within one turn. Pipes that stay open are those of its children. */
const PIPES_MS = 100;
const POLL_MS = 20;

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** @throws Plane3Error `work.command` unless the system would find a program of this name. */
export function mustExist(name: string): void {
  const isPath = name.includes('/');
  const folders = isPath ? [''] : (process.env.PATH ?? '/usr/bin:/bin').split(delimiter);
  if (folders.some((folder) => isProgram(resolve(folder, name)))) return;
  throw new Plane3Error('work.command', { name, reason: isPath ? 'it is no executable file' : 'it is not on PATH' });
}

export class Run {
  /** Rejects with `work.command` if the command could not be started. */
  readonly ended: Promise<RunEnd>;
  readonly #child: ChildProcess;
  readonly #exited: Promise<RunEnd>;
  readonly #stdout: Buffer[] = [];
  #stderr = Buffer.alloc(0);

  constructor({ command: [name = '', ...args], stdin, variables, stdout }: RunSetting) {
    const child = spawn(name, args, {
      detached: true,
      env: { ...process.env, ...variables },
      stdio: ['pipe', typeof stdout === 'number' ? stdout : 'pipe', 'pipe'],
    });
    this.#child = child;
    // A command need not read its input.
    child.stdin?.on('error', () => {}).end(stdin);
    child.stderr?.on('data', (chunk: Buffer) => {
      process.stderr.write(chunk);
      this.#stderr = Buffer.concat([this.#stderr, chunk]).subarray(-STDERR_BYTES);
    });
    const overflowed = new Promise<RunEnd>((end) => {
      let room = typeof stdout === 'number' ? 0 : stdout.most;
      child.stdout?.on('data', (chunk: Buffer) => {
        room -= chunk.length;
        if (room >= 0) this.#stdout.push(chunk);
        else end({ kind: 'overflowed' });
      });
    });
    this.#exited = this.#exit(name);
    this.ended = Promise.race([overflowed, this.#exited]);
  }

  async #exit(name: string): Promise<RunEnd> {
    const child = this.#child;
    const closed = new Promise((done) => child.once('close', done));
    const [code, signal] = await once(child, 'exit').catch((error: unknown) => {
      throw new Plane3Error('work.command', { name, reason: messageOf(error) }, { cause: error });
    });
    await Promise.race([closed, pause(PIPES_MS).then(() => nextTurn())]);
    for (const pipe of child.stdio) pipe?.destroy();
    return { kind: 'exited', code, signal };
  }

  get stdout(): Buffer {
    return Buffer.concat(this.#stdout);
  }

  /** Its end. */
  get stderr(): string {
    return this.#stderr.toString().trim();
  }

  /** Resolves when no process of the group is left. */
  async terminate(abort: AbortSignal): Promise<void> {
    this.#signal('SIGTERM');
    await this.#exited;
    while (!abort.aborted && this.#signal(0)) await pause(POLL_MS);
  }

  async kill(): Promise<void> {
    this.#signal('SIGKILL');
    await this.#exited;
  }

  /** False if the group has no process that we may signal. */
  #signal(signal: NodeJS.Signals | 0): boolean {
    try {
      return this.#child.pid !== undefined && process.kill(-this.#child.pid, signal);
    } catch {
      return false;
    }
  }
}

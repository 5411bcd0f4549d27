/** The process of a command, in a session of its own. It is over when the command exits, whoever holds its pipes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { inspectProcess } from '../../services/local/processes/processes.ts';
import type { Outlet } from './outlet.ts';
import type { Pipes } from './pipes.ts';
import { keepOpen, Relay } from './relay.ts';
import { killSession, terminateSession } from './session.ts';

export interface SubprocessOptions {
  readonly command: readonly string[];
  readonly stdin: string;
  /** One that is undefined is not inherited either. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Where it goes, or how many bytes of it to keep. */
  readonly stdout: Outlet | { readonly most: number };
  readonly stderr: Outlet;
  /** Without them, the command gets sockets. */
  readonly pipes: Pipes | undefined;
}

export type SubprocessEnd = { kind: 'exited'; code: number | null; signal: string | null } | { kind: 'overflowed' };

const STDERR_BYTES = 2_000;
/** What the command wrote before its exit is read within one turn. Pipes that stay open are those of its children. */
const PIPES_MS = 100;
const HUNG_UP = Object.assign(new Error('the terminal is closed'), { code: 'EIO' });

export class Subprocess {
  /** Rejects with `work.command` if the command could not be started. */
  readonly ended: Promise<SubprocessEnd>;
  /** Undefined if the command could not be started. */
  readonly session: number | undefined;
  readonly #exited: Promise<SubprocessEnd>;
  readonly #stdout: Buffer[] = [];
  readonly #relay = new Relay();
  #stderr = Buffer.alloc(0);
  #hasExited = false;

  constructor({ command: [name = '', ...args], stdin, variables, stdout, stderr, pipes }: SubprocessOptions) {
    // A command prints differently to a terminal, so it gets that itself.
    const terminal = 'fd' in stdout && !stdout.isLog && !stdout.writesRecords && isatty(stdout.fd) ? stdout : undefined;
    const [input, output, errors] = pipes?.theirs ?? (['pipe', 'pipe', 'pipe'] as const);
    const child = spawn(name, args, {
      detached: true,
      env: { ...process.env, ...variables },
      stdio: [input, terminal?.fd ?? output, errors],
    });
    pipes?.handedOver();
    this.session = child.pid;
    const streams = pipes ?? child;
    // A command need not read its input.
    streams.stdin?.on('error', () => {}).end(stdin, () => streams.stdin?.destroy());
    if (streams.stdout && 'fd' in stdout) this.#relay.pass(streams.stdout, stdout);
    if (streams.stderr) this.#relay.pass(streams.stderr, stderr);
    streams.stderr?.on('data', (chunk: Buffer) => {
      this.#stderr = Buffer.concat([this.#stderr, chunk]).subarray(-STDERR_BYTES);
    });
    const overflowed = new Promise<SubprocessEnd>((end) => {
      if ('fd' in stdout) return;
      let bytes = 0;
      streams.stdout?.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes <= stdout.most) this.#stdout.push(chunk);
        else end({ kind: 'overflowed' });
      });
    });
    child.once('exit', (code) => {
      this.#hasExited = true;
      this.#relay.readRest();
      if (code !== 0 && terminal && !isatty(terminal.fd)) terminal.close(HUNG_UP);
    });
    const outputs = [streams.stdout, streams.stderr].flatMap((stream) => stream ?? []);
    this.#exited = exitOf(child, name, outputs).finally(() => {
      pipes?.close();
      // What its children write to the worker's own output still gets there.
      if (!('fd' in stdout)) streams.stdout?.destroy();
      else if (streams.stdout && child.exitCode === 0) keepOpen(streams.stdout, stdout);
    });
    this.ended = Promise.race([overflowed, this.#exited]);
  }

  /** Resolves when the command has run for so long. Its waits for the worker's own output do not count. */
  async outlasts(ms: number, signal: AbortSignal): Promise<void> {
    do await pause(Math.max(ms - this.#relay.ranMs, Math.min(ms, PIPES_MS)), undefined, { signal });
    while (this.#hasExited || this.#relay.ranMs < ms);
  }

  /** Asks the system too, because the command's last output can be read before its exit is reported. */
  get hasExited(): boolean {
    return this.#hasExited || (this.session !== undefined && inspectProcess(this.session).kind === 'gone');
  }

  get stdout(): Buffer {
    return Buffer.concat(this.#stdout);
  }

  /** Its end. */
  get stderr(): string {
    return this.#stderr.toString().trim();
  }

  /** Resolves when none of its processes is left. */
  async terminate(abort: AbortSignal): Promise<void> {
    if (this.session !== undefined) await Promise.all([terminateSession(this.session, abort), this.#exited]);
  }

  async kill(): Promise<void> {
    if (this.session !== undefined) await Promise.all([killSession(this.session), this.#exited]);
  }
}

async function exitOf(child: ChildProcess, name: string, outputs: readonly Readable[]): Promise<SubprocessEnd> {
  const closed = Promise.allSettled(outputs.map((stream) => once(stream, 'close')));
  const [code, signal] = await once(child, 'exit').catch((error: unknown) => {
    throw new Plane3Error('work.command', { name, reason: messageOf(error) }, { cause: error });
  });
  await Promise.race([closed, pause(PIPES_MS).then(() => nextTurn())]);
  return { kind: 'exited', code, signal };
}

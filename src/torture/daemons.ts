/** The daemons of a fault run: `cotal deliver --standby`, each behind its own proxy, restarted when they end. */

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { variableOf } from '../domain/config.ts';
import type { Numbers } from '../domain/daemon/numbers.ts';
import { readJson } from '../domain/wire/message.ts';
import { Child, ownFile } from './child.ts';
import type { HistoryFile } from './history-file.ts';
import { SPACE, type TortureMesh } from './mesh.ts';
import { TcpProxy } from './proxy.ts';
import type { StepOf } from './schedule.ts';

export interface DaemonsOptions {
  readonly mesh: TortureMesh;
  readonly folder: string;
  readonly file: HistoryFile;
  readonly numbers: Partial<Numbers>;
  /** Modules to load into every daemon, for planted faults. */
  readonly preload: readonly string[];
}

/** How to start a daemon: optionally without a right, with a credential that expires, or with a wrong clock. */
interface StartOptions {
  readonly without?: StepOf<'deny'>['right'];
  readonly lifeS?: number;
  /** Its clock is off by `byMs` from the start, and by twice as much once the process is `jumpMs` old. */
  readonly skew?: { readonly byMs: number; readonly jumpMs: number };
}

const RESTART_DELAY_MS = 1_000;

export class Daemon {
  readonly name: string;
  readonly proxy: TcpProxy;
  incarnation = '';
  readonly #options: DaemonsOptions;
  #child: Child | undefined;
  #startOptions: StartOptions = {};
  #wanted = true;
  #again: NodeJS.Timeout | undefined;
  #starting: Promise<void> | undefined;

  private constructor(name: string, proxy: TcpProxy, options: DaemonsOptions) {
    this.name = name;
    this.proxy = proxy;
    this.#options = options;
  }

  static async make(name: string, options: DaemonsOptions): Promise<Daemon> {
    const daemon = new Daemon(name, await TcpProxy.to(() => options.mesh.brokers.url()), options);
    await daemon.start();
    return daemon;
  }

  get isRunning(): boolean {
    return this.#child?.hasEnded === false;
  }
  get pid(): number {
    return this.#child?.process.pid ?? 0;
  }

  /** Starts the daemon unless it is running. */
  start(): Promise<void> {
    clearTimeout(this.#again);
    this.#wanted = true;
    this.#starting ??= this.#start().finally(() => {
      this.#starting = undefined;
    });
    return this.#starting;
  }

  async #start(): Promise<void> {
    if (this.isRunning) return;
    const { mesh, folder, file, numbers, preload } = this.#options;
    const { skew, ...creds } = this.#startOptions;
    const path = await mesh.deliveryCreds({ daemon: this.name, ...creds });
    const incarnation = randomBytes(12).toString('hex');
    this.incarnation = incarnation;
    const child = new Child({
      file: ownFile('../cli/cotal'),
      words: [
        ...['deliver', '--space', SPACE, '--root', mesh.root, '--server', this.proxy.url],
        ...['--creds', path, '--standby', '--launched', incarnation],
      ],
      log: join(folder, `${this.name}.log`),
      env: {
        COTAL_HOME: join(folder, 'home'),
        COTAL_LOG_LEVEL: 'info',
        ...Object.fromEntries(Object.entries(numbers).map(([name, value]) => [variableOf(name), String(value)])),
        ...(skew === undefined
          ? {}
          : { TORTURE_SKEW_MS: String(skew.byMs), TORTURE_SKEW_JUMP_MS: String(skew.jumpMs) }),
      },
      preload: [...preload, ...(skew === undefined ? [] : [ownFile('./skew')])],
    });
    this.#child = child;
    let said = '';
    child.process.stdio[3]?.on('data', (bytes: Buffer) => {
      said += bytes.toString();
    });
    file.write({ kind: 'daemon', at: Date.now(), daemon: this.name, incarnation });
    void child.ended.then(({ code, signal }) => {
      file.write({
        kind: 'daemon-ended',
        at: Date.now(),
        daemon: this.name,
        incarnation,
        code,
        signal,
        said: endIn(said),
      });
      if (this.#wanted) this.#again = setTimeout(() => void this.start(), RESTART_DELAY_MS);
    });
  }

  /** Ends the daemon. It stays down until `start` is called. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#wanted = false;
    clearTimeout(this.#again);
    await this.#starting;
    this.#child?.signal('SIGCONT');
    this.#child?.signal(signal);
    await this.#child?.ended;
  }

  /** Ends the daemon with SIGTERM and starts it with other options, which apply until the next restart. */
  async restart(manner: StartOptions): Promise<void> {
    await this.end('SIGTERM');
    this.#startOptions = manner;
    await this.start();
  }

  /** Replaces its credential file with one that has all rights and a normal life. */
  async renew(): Promise<void> {
    this.#startOptions = {};
    await this.#options.mesh.deliveryCreds({ daemon: this.name });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.signal(signal);
  }

  log(): string {
    return readFileSync(join(this.#options.folder, `${this.name}.log`), 'utf8');
  }

  async dispose(): Promise<void> {
    await this.end('SIGKILL');
    await this.proxy.close();
  }
}

/** Reads what a daemon reported about its end to its launcher. */
function endIn(said: string): string {
  const { end = '', message = '' } = (readJson(Buffer.from(said)) ?? {}) as { end?: string; message?: string };
  return end === '' ? '' : `${end}: ${message}`;
}

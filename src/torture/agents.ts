/**
 * The agents of a fault run: processes that use `plane3/client`, each behind its own proxy, which take orders on stdin.
 */
import { join } from 'node:path';
import type { Member } from '../domain/names.ts';
import { Child, ownFile } from './child.ts';
import type { HistoryFile } from './history-file.ts';
import type { TortureMesh } from './mesh.ts';
import { TcpProxy } from './proxy.ts';

/** An order to an agent process; one JSON object per line. */
export type Order =
  | { do: 'post'; channel: string; id: string; mentions: readonly string[] }
  | { do: 'join' | 'leave'; channel: string }
  | { do: 'careless' | 'throwing'; forMs: number }
  | { do: 'busy'; forMs: number; postMs: number }
  | { do: 'reopen' | 'end' };

/** The settings that an agent process is started with. */
export interface FaultAgentOptions {
  readonly agent: string;
  readonly uid: string;
  readonly life: number;
  readonly url: string;
  readonly creds: string;
  readonly histories: string;
  /** Posts that it requests at a time. */
  readonly limit: number;
  readonly timeoutMs: number;
}

const RESTART_DELAY_MS = 500;

export interface AgentsOptions {
  readonly mesh: TortureMesh;
  readonly folder: string;
  readonly histories: string;
  readonly file: HistoryFile;
  readonly timeoutMs: number;
  /** Modules to load first. */
  readonly preload: readonly string[];
}

export class TortureAgent {
  readonly name: string;
  readonly member: Member;
  readonly proxy: TcpProxy;
  /** Number of its last grant. */
  turn = 0;
  isRetired = false;
  /** Whether one of its processes has been connected. */
  wasThere = false;
  readonly #options: AgentsOptions;
  readonly #creds: string;
  readonly #limit: number;
  #child: Child | undefined;
  #life = 0;
  #wanted = true;
  #again: NodeJS.Timeout | undefined;

  private constructor(of: {
    name: string;
    member: Member;
    proxy: TcpProxy;
    creds: string;
    limit: number;
    options: AgentsOptions;
  }) {
    this.name = of.name;
    this.member = of.member;
    this.proxy = of.proxy;
    this.#creds = of.creds;
    this.#limit = of.limit;
    this.#options = of.options;
  }

  static async make(
    options: AgentsOptions,
    of: { name: string; limit: number; read: string[]; post: string[] },
  ): Promise<TortureAgent> {
    const { mesh, file } = options;
    const { name, limit, read, post } = of;
    const { member, principal, creds } = await mesh.addAgent(name, { read, post });
    file.write({ kind: 'added', at: Date.now(), agent: name, uid: member.uid, principal, read, post });
    const proxy = await TcpProxy.to(() => mesh.brokers.url());
    const agent = new TortureAgent({ name, member, proxy, creds, limit, options });
    agent.start();
    return agent;
  }

  get isRunning(): boolean {
    return this.#child?.hasEnded === false;
  }

  start(): void {
    clearTimeout(this.#again);
    if (this.isRunning || this.isRetired) return;
    this.#wanted = true;
    const { folder, histories, timeoutMs, preload } = this.#options;
    const setting: FaultAgentOptions = {
      agent: this.name,
      uid: this.member.uid,
      life: ++this.#life,
      url: this.proxy.url,
      creds: this.#creds,
      histories,
      limit: this.#limit,
      timeoutMs,
    };
    const child = new Child({
      file: ownFile('./agent-process'),
      words: [JSON.stringify(setting)],
      preload,
      log: join(folder, `${this.name}.log`),
    });
    this.#child = child;
    child.process.stdio[3]?.once('data', () => {
      this.wasThere = true;
    });
    void child.ended.then(() => {
      if (this.#wanted && !this.isRetired) this.#again = setTimeout(() => this.start(), RESTART_DELAY_MS);
    });
  }

  /** Sends an order to the process. Does nothing if the process is not running. */
  tell(order: Order): void {
    if (this.isRunning) this.#child?.process.stdin?.write(`${JSON.stringify(order)}\n`);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.signal(signal);
  }

  async kill(): Promise<void> {
    this.#wanted = false;
    clearTimeout(this.#again);
    await this.#child?.kill();
  }

  async end(): Promise<void> {
    this.#wanted = false;
    clearTimeout(this.#again);
    this.tell({ do: 'end' });
    this.signal('SIGCONT');
    await this.#child?.ended;
  }

  async dispose(): Promise<void> {
    await this.kill();
    await this.proxy.close();
  }
}

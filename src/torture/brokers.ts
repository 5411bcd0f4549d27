/**
 * The broker of a fault run: one nats-server or three nodes as `cotal cluster init` configures them. Each keeps its
 * port when it restarts. Nodes reach each other through a proxy for each direction, so that any of them can be cut off.
 */
import type { ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { type HostPort, parseAddress } from '../domain/servers.ts';
import { type BrokerOutcome, startBroker, stopBroker } from '../services/local/broker/broker.ts';
import type { Durability } from '../services/local/broker/broker-config.ts';
import type { NatsServer } from '../services/local/broker/nats-binary.ts';
import { type ClusterNode, initCluster, NODE_CONFIG, ROUTE_OFFSET } from '../services/local/broker/node-folders.ts';
import type { OperatorKeys, SpaceKeys } from '../services/local/keys/auth-store.ts';
import { brokerFolder } from '../services/local/workspace/workspace.ts';
import { Disk } from './disk.ts';
import { TcpProxy } from './proxy.ts';

export interface BrokersOptions {
  readonly folder: string;
  /** The workspace that has the keys. */
  readonly workspace: { readonly root: string; readonly space: string };
  readonly servers: number;
  readonly durability: Durability;
  readonly binary: NatsServer;
  readonly auth: { readonly operator: OperatorKeys; readonly spaces: readonly SpaceKeys[] };
  /** Whether clients are told about all servers. Otherwise each stays with the server that it was sent to. */
  readonly clientsMove?: boolean;
  /** Size in MiB of a separate disk for each server. If undefined, the store is in the server's folder. */
  readonly diskMiB?: number;
  dial(url: string): Promise<{ close(): Promise<void> }>;
}

/** How long a server that was just started may take to answer. */
const TIMEOUT_MS = 60_000;
/** Wait before a server that could not start is started again. */
const RETRY_MS = 200;

export class BrokerServer {
  readonly name: string;
  readonly root: string;
  readonly #options: BrokersOptions;
  readonly #config: string | undefined;
  #child: ChildProcess | undefined;
  #url = '';
  #port = 0;
  #starting: Promise<void> | undefined;
  /** The separate disk for its store, if there is one. */
  readonly disk: Disk | undefined;

  constructor(options: BrokersOptions, name: string, node?: { folder: string; url: string }) {
    this.name = name;
    this.#options = options;
    this.root = join(options.folder, name);
    mkdirSync(this.root, { recursive: true });
    if (node !== undefined) {
      cpSync(node.folder, brokerFolder(this.root), { recursive: true });
      this.#config = join(brokerFolder(this.root), NODE_CONFIG);
      this.#port = parseAddress(node.url).port;
    }
    if (options.diskMiB === undefined) return;
    const folder = join(brokerFolder(this.root), 'store');
    this.disk = Disk.mount({ folder, image: join(this.root, 'disk'), sizeMiB: options.diskMiB });
  }

  get url(): string {
    return this.#url;
  }
  get isUp(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }
  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  /** Starts the server unless it is up. Faults overlap, so two of them may bring back the same server. */
  start(): Promise<void> {
    this.#starting ??= this.#start().finally(() => {
      this.#starting = undefined;
    });
    return this.#starting;
  }

  async #start(): Promise<void> {
    if (this.isUp) return;
    let outcome = await this.#startOn(this.#port === 0 ? await freePort() : this.#port);
    // Another run may take a free port before this server does, so try another one. A server that had a port keeps it.
    while (outcome.kind === 'port-in-use' && this.#port === 0) outcome = await this.#startOn(await freePort());
    // A port that it had before may be taken for a moment, for example by another run that looks for a free one.
    for (const end = Date.now() + TIMEOUT_MS; outcome.kind === 'port-in-use' && Date.now() < end;) {
      await pause(RETRY_MS);
      outcome = await this.#startOn(this.#port);
    }
    // A server does not start on a full disk, so try again until there is room.
    for (let wasFull = true; outcome.kind === 'exited' && wasFull;) {
      await pause(RETRY_MS);
      wasFull = this.disk?.isFilled === true;
      outcome = await this.#startOn(this.#port);
    }
    if (outcome.kind !== 'started') throw new Error(`${this.name} did not start: ${JSON.stringify(outcome)}`);
    this.#port = Number(new URL(outcome.url).port);
    this.#child = outcome.child;
    // Keep this process alive until the server has ended, so that no server outlives the run.
    this.#child.ref();
    this.#url = outcome.url;
  }

  #startOn(port: number): Promise<BrokerOutcome> {
    const { durability, binary, auth, dial } = this.#options;
    return startBroker({
      root: this.root,
      port,
      durability,
      binary,
      auth,
      log: join(this.root, 'broker.log'),
      dial,
      timeoutMs: TIMEOUT_MS,
      ...(this.#config === undefined ? {} : { config: this.#config }),
    });
  }

  async stop(): Promise<void> {
    await this.#starting;
    if (this.#child !== undefined) await stopBroker(this.#child);
  }

  async kill(): Promise<void> {
    await this.#starting;
    await this.#kill();
  }
  async #kill(): Promise<void> {
    if (!this.isUp || this.#child === undefined) return;
    const gone = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await gone;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    if (this.isUp) this.#child?.kill(signal);
  }

  /**
   * Cuts the server's power and restores it. Everything that was not synced is lost, and the server is down afterwards.
   */
  async cutPower(): Promise<void> {
    await this.#starting;
    // A start that is requested meanwhile only waits for this. The caller that cut the power starts the server again.
    this.#starting = this.#losePower().finally(() => {
      this.#starting = undefined;
    });
    return this.#starting;
  }
  async #losePower(): Promise<void> {
    this.disk?.cutPower();
    await this.#kill();
    this.disk?.powerUp();
  }

  async dispose(): Promise<void> {
    // Whoever asked for a start hears of its failure.
    await this.#starting?.catch(() => {});
    this.signal('SIGCONT');
    await this.#kill();
    this.disk?.dispose();
  }
}

export class Brokers {
  readonly servers: readonly BrokerServer[];
  /** Proxies between the servers; the key is `from to`. */
  readonly #ways: ReadonlyMap<string, TcpProxy>;
  #last = 0;

  private constructor(servers: readonly BrokerServer[], ways: ReadonlyMap<string, TcpProxy>) {
    this.servers = servers;
    this.#ways = ways;
  }

  static async start(options: BrokersOptions): Promise<Brokers> {
    if (options.servers === 1) {
      const alone = new BrokerServer(options, 'broker');
      const brokers = new Brokers([alone], new Map());
      try {
        await alone.start();
      } catch (error) {
        await brokers.dispose();
        throw error;
      }
      return brokers;
    }
    const names = Array.from({ length: options.servers }, (_, n) => `broker.${n + 1}`);
    const ports = await freeNodePorts(names.length);
    const ways = new Map<string, TcpProxy>();
    const nodes: ClusterNode[] = [];
    for (const [n, from] of names.entries()) {
      const via: HostPort[] = [];
      for (const [m, port] of ports.entries()) {
        if (m === n) continue;
        const proxy = await TcpProxy.to(`nats://127.0.0.1:${port + ROUTE_OFFSET}`);
        ways.set(`${from} ${names[m]}`, proxy);
        via.push(parseAddress(proxy.url));
      }
      nodes.push({ name: from.replace('.', '-'), host: '127.0.0.1', port: ports[n] ?? 0, via });
    }
    const { workspace, folder, durability, clientsMove = false } = options;
    const written = await initCluster({
      ...workspace,
      out: join(folder, 'nodes'),
      nodes,
      durability,
      tls: false,
      clientsMove,
    });
    const servers: BrokerServer[] = [];
    const brokers = new Brokers(servers, ways);
    try {
      for (const [n, name] of names.entries()) servers.push(new BrokerServer(options, name, written[n]));
      await Promise.all(servers.map((server) => server.start()));
    } catch (error) {
      await brokers.dispose();
      throw error;
    }
    return brokers;
  }

  find(name: string): BrokerServer {
    const server = this.servers.find((each) => each.name === name);
    if (server === undefined) throw new Error(`there is no server "${name}"`);
    return server;
  }

  /** The URL of a running server; a different one on each call. */
  url(): string {
    for (let i = 0; i < this.servers.length; i++) {
      const server = this.servers[this.#last++ % this.servers.length];
      if (server?.isUp === true) return server.url;
    }
    return this.servers[0]?.url ?? '';
  }

  /** Cuts a server off from the others, or reconnects it. */
  partition(name: string, cut: boolean): void {
    for (const [way, proxy] of this.#ways) {
      if (!way.split(' ').includes(name)) continue;
      proxy.refuse(cut);
      if (cut) proxy.cut();
    }
  }

  async dispose(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.dispose()));
    await Promise.all([...this.#ways.values()].map((proxy) => proxy.close()));
  }
}

/**
 * Picks a free port below the range that the system uses for outgoing connections, so that a server that is down for a
 * moment gets its port back.
 */
async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(10_000, 30_000);
    if (await isFree(port)) return port;
  }
}

/** Ports for the nodes of a cluster, whose route ports are free as well. */
export async function freeNodePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = await freePort();
    if (ports.every((other) => (other - port) % ROUTE_OFFSET !== 0) && (await isFree(port + ROUTE_OFFSET)))
      ports.push(port);
  }
  return ports;
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });

/** A real mesh from `cotal up` with its running agents: what the operations act on. */
import { readFileSync } from 'node:fs';
import { type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import type { Agent } from '../../src/client/client.ts';
import { spaceKeys } from '../../src/services/local/keys/auth-store.ts';
import { readProcess } from '../../src/services/local/processes/process-record.ts';
import { connectAsAnybody } from '../support/lease-history.ts';
import { until } from '../support/until.ts';
import { type Ran, runs, Workstation } from '../support/workstation.ts';
import { type AgentModel, type Name, type Sender, SMALL } from './model.ts';
import { COTAL, client, manager } from './product.ts';
import { type Party, Questions } from './questions.ts';
import { RunningAgent } from './running-agent.ts';

/** An agent whose consumer is lost waits this long for a confirmation, and again to return copies. */
const TIMEOUT_MS = 15_000;
/** The default of the product, in nanoseconds. */
const ACK_WAIT = 60e9;

export class Mesh {
  readonly ws = new Workstation({ COTAL_MANAGER_HISTORY_SLACK: `${SMALL.slack}` }, { manager: true, cotal: COTAL });
  readonly running = new Map<Name, RunningAgent>();
  /** What the agents have seen and should not have. */
  readonly faults: string[] = [];
  /** The steps, and what the agents logged. */
  readonly log: string[] = [];
  readonly questions = new Questions(this);
  readonly #patienceMs: number;
  readonly #creds = new Map<string, string>();
  #url = '';

  /** @param patienceMs How long to wait for what has to happen. */
  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  get url(): string {
    return this.#url;
  }

  credsOf(name: string): string | undefined {
    return this.#creds.get(name);
  }

  note(line: string): void {
    this.log.push(`${new Date().toISOString()} ${line}`);
  }

  async cotal(...words: string[]): Promise<Ran> {
    const ran = await this.ws.run(words);
    if (ran.code !== 0) throw new Error(`cotal ${words.join(' ')} failed: ${ran.stdout}${ran.stderr}`);
    return ran;
  }

  /** Starts whatever does not run, always at the first address. */
  async up(...flags: string[]): Promise<void> {
    const port = this.#url === '' ? '0' : new URL(this.#url).port;
    const ran = await this.cotal('up', '--detach', '--port', port, '--durability', 'relaxed', '--json', ...flags);
    this.#url = ran.json<{ broker: { url: string } }>().broker.url;
  }

  /** Ends a part without `cotal down`, as a service manager or a lack of memory would. */
  async signal(what: 'broker' | 'delivery' | 'manager', signal: NodeJS.Signals): Promise<void> {
    const record = readProcess({ root: this.ws.root, space: 'main', what });
    if (record.kind !== 'running') throw new Error(`no ${what} runs`);
    process.kill(record.pid, signal);
    await this.until(() => (runs(record.pid) ? `the ${what} does not stop` : undefined));
  }

  /** Spares the wait for the lease of a part that was killed. */
  async expireLease(part: 'delivery' | 'manager'): Promise<void> {
    const bucket = `cotal_${part}_main`;
    await this.atBroker(({ streams }) => streams.purge(`KV_${bucket}`, { filter: `$KV.${bucket}.lease.>` }));
  }

  async add(name: Name | Sender | Party, grant: object = { read: ['>'], post: ['>'] }): Promise<void> {
    const station = await manager.openWorkstation({ root: this.ws.root, space: 'main', url: this.#url });
    const added = manager.addAgent(station, { name, ...grant });
    this.#creds.set(name, (await added.finally(() => station.close())).credsPath);
  }

  connect(name: Name | Sender | Party): Promise<Agent> {
    const path = this.#creds.get(name) ?? '';
    const journal = { tell: (...event: unknown[]) => this.note(`${name}: ${JSON.stringify(event)}`) };
    return client.connectAgent({ url: this.#url, creds: () => readFileSync(path), timeoutMs: TIMEOUT_MS, journal });
  }

  async start(name: Name, model: AgentModel): Promise<void> {
    const agent = await this.connect(name);
    this.running.set(name, new RunningAgent(agent, name, model, (fault) => this.faults.push(fault)));
  }

  async stop(name: Name): Promise<void> {
    await this.running.get(name)?.close();
    this.running.delete(name);
  }

  /** The client of an agent that runs. */
  agent(name: Name): Agent {
    const running = this.running.get(name);
    if (running === undefined) throw new Error(`${name} does not run`);
    return running.agent;
  }

  /** Works with a client of its own, as another process of the agent would. */
  async as<T>(name: Name | Sender | Party, work: (agent: Agent) => Promise<T>): Promise<T> {
    const agent = await this.connect(name);
    return work(agent).finally(() => agent.close());
  }

  /** Posts as docs/reference/protocol.md describes, without a message id: as if every earlier post was hours ago. */
  async postStock(post: { channel: string; [field: string]: unknown }): Promise<boolean> {
    const authenticator = credsAuthenticator(readFileSync(this.#creds.get('sender') ?? ''));
    const { nkey } = authenticator() as { nkey: string };
    const nats = await connect({ servers: this.#url, authenticator, inboxPrefix: `_INBOX_${nkey}` });
    const body = JSON.stringify({
      ts: Date.now(),
      space: 'main',
      from: { id: 'local.sender', name: 'stock' },
      ...post,
    });
    const subject = `cotal.main.chat.local.sender.${post.channel}`;
    const answer = await nats.request(subject, body, { timeout: TIMEOUT_MS }).finally(() => nats.close());
    return answer.json<{ error?: unknown }>().error === undefined;
  }

  /** Not the product's interface, but what befalls it: a part of the store is lost, or time passes. */
  async atBroker<T>(work: (api: JetStreamManager) => Promise<T>): Promise<T> {
    const keys = await spaceKeys({ root: this.ws.root, space: 'main', create: false });
    const connection = await connectAsAnybody({ url: this.#url, keys });
    return jetstreamManager(connection, { timeout: TIMEOUT_MS })
      .then(work)
      .finally(() => connection.close());
  }

  /** Meanwhile a copy that was lost with a connection comes again after a second instead of a minute. */
  async withShortAckWait({ member }: Agent, work: () => Promise<void>): Promise<void> {
    const consumer = `dlv_local-${member.actor}-${member.uid}`;
    const set = (ack_wait: number) =>
      this.atBroker(({ consumers }) => consumers.update('DLV_main', consumer, { ack_wait }));
    await set(1e9);
    await work();
    await set(ACK_WAIT);
  }

  throwFault(): void {
    if (this.faults[0] !== undefined) throw new Error(this.faults[0]);
  }

  /** Waits until `missing` says nothing. */
  async until(missing: () => string | undefined | Promise<string | undefined>): Promise<void> {
    let last: string | undefined;
    const isOver = async (): Promise<boolean> => {
      last = await missing();
      return last === undefined || this.faults.length > 0;
    };
    await until(isOver, () => last ?? 'no answer', this.#patienceMs);
    this.throwFault();
  }

  async dispose(): Promise<void> {
    await Promise.allSettled([this.questions.close(), ...[...this.running.keys()].map((name) => this.stop(name))]);
    await this.ws.dispose();
  }
}

/**
 * The real registry and engine of one node, on a SQLite in memory, with sockets, a clock and an alarm that the test moves.
 * Every method resolves once the node has nothing left to do, so no test has to wait.
 */
import { parseLimits } from '../../../src/domain/provider/limits.ts';
import { createAgent } from '../../../src/provider/engine/directory.ts';
import type { Engine } from '../../../src/provider/engine/engine.ts';
import { postMessage } from '../../../src/provider/engine/messages.ts';
import { bindAgent } from '../../../src/provider/engine/nodes.ts';
import { policy } from '../../../src/provider/registry/policy.ts';
import type { NodeSocket, StepName } from '../../../src/provider/registry/ports.ts';
import { NodeRecords } from '../../../src/provider/registry/records.ts';
import { NodeRegistry } from '../../../src/provider/registry/registry.ts';
import { sqliteObjectStore } from '../../../src/provider/server/object-store.ts';
import { openSqlite, sqliteStorage } from '../../../src/provider/storage/sqlite.ts';

export const AT = { workspace: 'acme', node: 'n1' };

/** Limits under which a silent peer stays fresh for a day. */
export const PATIENT = { HOSTED_ATTACH_MS: '86400000', HOSTED_REAP_MS: '86400001' };

export class SimulatedNode {
  readonly database = openSqlite(':memory:');
  readonly engine: Engine;
  /** The sockets that the platform lists. */
  readonly sockets = new Set<SimulatedPeer>();
  readonly logged: { event: string }[] = [];
  /** The text of each call to the database. */
  readonly calls: string[] = [];
  registry: NodeRegistry;
  now = Date.UTC(2030, 0, 1);
  alarmAt: number | null = null;
  alarms = 0;
  onStep: ((step: StepName) => void) | undefined;
  #ids = 0;
  #intercepts = [];

  /** @param limits by the names of their environment variables */
  constructor(limits = {}) {
    const storage = sqliteStorage(this.database);
    this.engine = {
      storage: {
        query: (statement) => this.#call([statement], () => storage.query(statement)),
        batch: (statements) => this.#call(statements, () => storage.batch(statements)),
      },
      limits: parseLimits(limits),
      now: () => this.now,
      newId: (prefix) => `${prefix}_${++this.#ids}`,
    };
    this.database.exec(`
      INSERT INTO workspaces (id, name, key_hash, created_at) VALUES ('acme', 'acme', 'key', 1);
      INSERT INTO nodes (id, workspace_id, name, token_hash, role, version, created_at)
      VALUES ('n1', 'acme', 'n1', 'token', 'broker', '1', 1)`);
    this.#wake();
  }

  #wake(): void {
    this.registry = new NodeRegistry({
      host: {
        ...AT,
        now: this.engine.now,
        newId: this.engine.newId,
        sockets: () => [...this.sockets],
        setAlarm: (at) => {
          this.alarmAt = at;
        },
        background: () => {},
      },
      engine: this.engine,
      records: new NodeRecords(sqliteObjectStore(this.database), AT.workspace, AT.node),
      limits: this.engine.limits,
      journal: { tell: (event, facts) => void this.logged.push({ event, ...facts }) },
      steps: { at: (step) => void this.onStep?.(step) },
      policy,
    });
  }

  async #call(statements, run) {
    const text = statements.map(({ sql }) => sql).join(';');
    this.calls.push(text);
    const index = this.#intercepts.findIndex(({ match }) => text.includes(match));
    return index === -1 ? run() : this.#intercepts.splice(index, 1)[0].instead(run);
  }

  /** Gives the next database call whose text contains `match` to `instead`, which may run it. */
  intercept(match: string, instead: (run: () => Promise<unknown>) => unknown): void {
    this.#intercepts.push({ match, instead });
  }

  /** The next database call whose text contains `match` fails, and changes nothing. */
  failOnce(match = ''): void {
    this.intercept(match, () => Promise.reject(new Error('the database is away')));
  }

  /** The node forgets its memory, and keeps its sockets, tables and alarm. */
  hibernate(): Promise<void> {
    this.#wake();
    return this.registry.idle();
  }

  /** The node also loses its sockets, without a close event. */
  reset(): Promise<void> {
    for (const socket of this.sockets) socket.isOpen = false;
    this.sockets.clear();
    return this.hibernate();
  }

  /** Lets time pass, and fires each alarm at its moment. */
  async pass(ms: number): Promise<void> {
    const end = this.now + ms;
    while (this.alarmAt !== null && this.alarmAt <= end) {
      this.now = Math.max(this.now, this.alarmAt);
      this.alarmAt = null;
      this.alarms += 1;
      await this.registry.alarm();
      await this.registry.idle();
    }
    this.now = end;
  }

  open(): SimulatedPeer {
    const peer = new SimulatedPeer(this);
    this.sockets.add(peer);
    this.registry.opened(peer);
    return peer;
  }

  /** Opens a socket, registers a provider on it, and then new agents of these names. */
  async bound(registration: Registration = {}, ...agents: string[]): Promise<SimulatedPeer> {
    const peer = this.open();
    await peer.register(registration);
    for (const name of agents) await peer.ask({ type: 'agent.register', name });
    const refusal = peer.frames.find(({ type }) => type === 'error');
    if (refusal !== undefined) throw new Error(`refused: ${JSON.stringify(refusal)}`);
    return peer;
  }

  /** Adds an agent as the HTTP API does, which does not tell the node. */
  async addAgent(name: string, provider = 'broker'): Promise<void> {
    await createAgent(this.engine, { ...AT, name, type: 'agent', metadata: {}, joinGeneral: true });
    await bindAgent(this.engine, { ...AT, agent: name, provider, only: undefined });
  }

  /** Posts a direct message. Returns `delivered`, or why it is queued. */
  async post(to: string, text = 'hello'): Promise<string> {
    const posted = await this.#post({ to }, text, ({ provider, frames }) => this.registry.send(provider, frames));
    await this.registry.idle();
    const [{ state, reason }] = posted.recipients;
    return reason ?? state;
  }

  /** Stores direct messages that do not reach the node. Returns their frames, for `offer`. */
  async store(to: string, count = 1) {
    const stored = [];
    for (let n = 0; n < count; n += 1)
      await this.#post({ to }, 'hello', async ({ frames }) => void stored.push(...frames));
    return stored;
  }

  #post(address, text, send) {
    const post = { ...address, workspace: AT.workspace, text, mode: 'wait', sender: { name: 'test' } };
    return postMessage(this.engine, { send }, post);
  }

  /** Asks the node to send frames, and stores nothing of the answer. Returns `delivered`, or why not, for each. */
  async offer(frames, provider = 'broker'): Promise<string[]> {
    const results = await this.registry.send(provider, frames);
    await this.registry.idle();
    return results.map((result) => (result.delivered ? 'delivered' : result.reason));
  }

  /** The values of a query, row after row. */
  values(sql: string, ...params): unknown[] {
    return this.database
      .prepare(sql)
      .all(...params)
      .flatMap(Object.values);
  }

  idOf(agent: string): string {
    return this.values('SELECT id FROM agents WHERE name = ? AND released_at IS NULL', agent)[0];
  }

  /** The status of each delivery of an agent, in order. */
  statuses(agent: string): string[] {
    return this.values('SELECT status FROM deliveries WHERE agent_id = ? ORDER BY seq', this.idOf(agent));
  }

  /** The records of one event of the log. */
  log(event: string) {
    return this.logged.filter((each) => each.event === event);
  }
}

interface Registration {
  readonly provider?: string;
  readonly instance?: string;
  /** False for an older peer, which declares no agents. */
  readonly usesCursors?: boolean;
  readonly actions?: readonly string[];
}

/** Both ends of a socket: the node uses it as a `NodeSocket`, and the test as the provider. */
export class SimulatedPeer implements NodeSocket {
  readonly frames = [];
  isOpen = true;
  /** How the node has closed it. */
  closed: { code: number; reason: string } | undefined;
  readonly #node: SimulatedNode;
  #record: string | undefined;
  #asked = 0;

  constructor(node: SimulatedNode) {
    this.#node = node;
  }

  send(text: string): boolean {
    if (this.isOpen) this.frames.push(JSON.parse(text));
    return this.isOpen;
  }

  /** The platform goes on listing the socket, as it does while a silent peer does not answer. */
  close(code: number, reason: string): void {
    this.isOpen = false;
    this.closed = { code, reason };
  }

  readRecord() {
    return this.#record && JSON.parse(this.#record);
  }

  writeRecord(record): void {
    this.#record = JSON.stringify(record);
  }

  /** Sends a frame to the node, where it arrives before this returns. Resolves to the answer, if there is one. */
  async ask(frame: object) {
    const id = `q${++this.#asked}`;
    await this.#node.registry.received(this, JSON.stringify({ v: 1, id, ...frame }));
    await this.#node.registry.idle();
    return this.frames.find((each) => each.id === id);
  }

  register({ provider = 'broker', instance = 'i1', usesCursors = true, actions = [] }: Registration = {}) {
    return this.ask({
      type: 'node.register',
      name: AT.node,
      node_id: AT.node,
      provider: { name: provider, instance_id: instance },
      capabilities: [...(usesCursors ? ['relay:delivery-cursor-v1'] : []), ...actions].map((name) => ({ name })),
      max_agents: 10,
      tags: [],
      version: '1',
    });
  }

  /** Sends the inventory. */
  declare(...agents: string[]) {
    return this.ask({
      type: 'inventory.sync',
      agents: agents.map((name) => ({ name, agent_id: this.#node.idOf(name) })),
    });
  }

  ack(agent: string, upTo: number) {
    return this.ask({ type: 'delivery.ack', agent, up_to_seq: upTo });
  }

  beat(news = {}) {
    return this.ask({ type: 'node.heartbeat', active_agents: 0, handlers_live: true, ...news });
  }

  /** Closes the socket from the provider's side. */
  async leave(): Promise<void> {
    this.isOpen = false;
    this.#node.sockets.delete(this);
    await this.#node.registry.closed(this);
    await this.#node.registry.idle();
  }

  /** The sequences that it was sent for an agent, in the order of their arrival. */
  seqs(agent: string): number[] {
    return this.frames.filter((frame) => frame.type === 'deliver' && frame.agent === agent).map(({ seq }) => seq);
  }
}

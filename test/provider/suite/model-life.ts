/** What the model knows of a node's agents and connections, and its checks of each frame and of each ack. */
import type { Row, Value } from '../../../src/provider/storage/port.ts';
import type { Heard, Peer } from '../support/peer.ts';
import type { Recipient } from '../support/site.ts';

type Request = { readonly type: string; readonly [key: string]: unknown };

export interface Line {
  readonly peer: Pick<Peer, 'frames' | 'isOpen' | 'send' | 'seqs' | 'beat' | 'quiet' | 'close' | 'cut'>;
  /** Makes the connection half-open. */
  freeze(): void;
}

/** Where a life takes place: one node of a server, or a simulated one. */
export interface World {
  readonly workspace: string;
  readonly node: string;
  /** The share of its chances for a stray ack that a life takes. Each costs two round trips. */
  readonly strayShare: number;
  connect(): Promise<Line>;
  post(text: string): Promise<readonly Recipient[]>;
  rows(text: string, ...params: Value[]): Promise<readonly Row[]>;
  hibernate(): Promise<void>;
  reset(): Promise<void>;
  until(condition: () => boolean, diagnostics: () => unknown): Promise<unknown>;
  pause(ms: number): Promise<void>;
  /** Called after each step, for a world whose time does not pass by itself. */
  tick?(): Promise<void>;
  leave(): Promise<void>;
}

/** `broker` declares its agents. `old` uses no cursors, so its agent is ready as soon as it is registered. */
export type Provider = 'broker' | 'old';

export class Agent {
  readonly name: string;
  readonly provider: Provider;
  id = '';
  posted = 0;
  /** Its cursor, and its highest row that was marked as delivered, when they were last read. */
  cursor = 0;
  marked = 0;
  /** The highest ack that may have counted without the model knowing. */
  doubtful = 0;

  constructor(name: string, provider: Provider) {
    this.name = name;
    this.provider = provider;
  }
}

export class Connection {
  readonly peer: Line['peer'];
  readonly provider: Provider;
  registration: 'unregistered' | 'refused' | 'bound' = 'unregistered';
  instance = '';
  isFrozen = false;
  /** The agents that may be ready here, each with its last post at the time when it was declared. */
  readonly declared = new Map<Agent, number>();
  /** For each agent that was ever declared here, the highest row that may have been written. */
  readonly reach = new Map<Agent, number>();
  /** For each agent that the checked frames show as ready, the sequence that has to come next. */
  readonly next = new Map<Agent, number>();
  /** How many frames were checked. */
  checked = 0;
  readonly #line: Line;

  constructor(line: Line, provider: Provider) {
    this.#line = line;
    this.peer = line.peer;
    this.provider = provider;
  }

  get isUsable(): boolean {
    return !this.isFrozen && this.peer.isOpen;
  }

  freeze(): void {
    this.peer.quiet();
    this.#line.freeze();
    this.isFrozen = true;
  }

  declare(agent: Agent): void {
    if (!this.declared.has(agent)) this.declared.set(agent, agent.posted);
    this.reach.set(agent, agent.posted);
  }
}

export class Life {
  readonly world: World;
  readonly random: () => number;
  readonly agents = [new Agent('Ann', 'broker'), new Agent('Bob', 'broker'), new Agent('Cy', 'old')];
  readonly all: Connection[] = [];
  /** The connection of each provider that was bound last. */
  readonly current: Partial<Record<Provider, Connection>> = {};
  readonly log: string[] = [];
  /** Each kind of row that was acknowledged, with the stage of readiness in which it was. */
  readonly tried = new Set<string>();
  #requests = 0;

  constructor(world: World, random: () => number) {
    this.world = world;
    this.random = random;
  }

  agentsOf(provider: Provider): readonly Agent[] {
    return this.agents.filter((agent) => agent.provider === provider);
  }

  oneOf<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.random() * choices.length)] as T;
  }

  /** Asks, and gives up when the connection is gone or frozen. */
  async ask({ peer, isUsable }: Connection, frame: Request): Promise<Heard | undefined> {
    if (!isUsable) return undefined;
    const id = `m${this.#requests++}`;
    const answer = () => peer.frames.findLast((each) => each.id === id);
    peer.send({ id, ...frame });
    await this.world.until(
      () => answer() !== undefined || !peer.isOpen,
      () => frame,
    );
    return answer();
  }

  /** The row up to which all of the agent's rows may have been written, to this connection or to an earlier one. */
  sentTo(connection: Connection, agent: Agent): number {
    const others = this.all.filter((each) => each !== connection);
    const heard = new Set(connection.peer.seqs(agent.name));
    let seq = Math.max(0, ...others.map(({ reach }) => reach.get(agent) ?? 0));
    while (heard.has(seq + 1)) seq += 1;
    return seq;
  }

  /** Sends an ack, and checks what has become of it. Returns false if the connection was lost on the way. */
  async acknowledge(connection: Connection, agent: Agent, upTo: number): Promise<boolean> {
    if (!connection.isUsable) return false;
    this.checkFrames(connection);
    const { name, doubtful, marked } = agent;
    const isOwn = connection.registration === 'bound' && connection.provider === agent.provider;
    const mustCount = isOwn && (upTo <= marked || upTo < (connection.next.get(agent) ?? 0));
    if (isOwn && this.all.some(({ reach }) => upTo <= (reach.get(agent) ?? 0)))
      agent.doubtful = Math.max(doubtful, upTo);
    connection.peer.send({ type: 'delivery.ack', agent: name, up_to_seq: upTo });
    // It is handled for sure once a later frame of the same connection is answered.
    const answer = await this.ask(connection, { type: 'agent.recover', name: 'nobody', expected_agent_id: 'x' });
    if (answer === undefined) return false;
    this.checkFrames(connection);
    const sent = this.sentTo(connection, agent);
    if (isOwn && marked > sent) throw new Error(`${name} ${marked} is marked as delivered, but only ${sent} were sent`);
    agent.doubtful = doubtful;
    await this.readRows(agent, isOwn && upTo <= sent ? upTo : 0);
    if (mustCount && agent.cursor < upTo && answer.code === 'agent_not_found')
      throw new Error(`the ack of ${name} up to ${upTo} was not taken: the cursor is ${agent.cursor}`);
    const next = connection.next.get(agent);
    if (next !== undefined) connection.next.set(agent, Math.max(next, agent.cursor + 1));
    return true;
  }

  /** Checks the agent's cursor and rows, and takes them over. @param mayBe where an ack may have moved the cursor */
  async readRows(agent: Agent, mayBe = 0): Promise<void> {
    const [row] = await this.world.rows(
      `SELECT a.delivery_ack_seq AS cursor, count(d.seq) AS posted, max(iif(d.status = 'delivered', d.seq, 0)) AS marked,
         min(iif((d.status = 'acked') = (d.seq <= a.delivery_ack_seq), NULL, d.seq)) AS wrong
       FROM agents a LEFT JOIN deliveries d ON d.workspace_id = a.workspace_id AND d.agent_id = a.id WHERE a.id = ?`,
      agent.id,
    );
    const { name } = agent;
    const cursor = Number(row?.cursor);
    if (row?.posted !== agent.posted) throw new Error(`${name} has ${row?.posted} rows for ${agent.posted} posts`);
    if (cursor < agent.cursor) throw new Error(`the cursor of ${name} moved back to ${cursor}`);
    if (cursor > Math.max(agent.cursor, agent.doubtful, mayBe))
      throw new Error(`the cursor of ${name} moved from ${agent.cursor} to ${cursor} without a valid ack`);
    if (row.wrong !== null) throw new Error(`the status of ${name} ${row.wrong} does not fit the cursor ${cursor}`);
    agent.cursor = cursor;
    agent.marked = Number(row.marked);
  }

  /** Checks what the connection has heard since the last check, in its order. */
  checkFrames(connection: Connection): void {
    for (const frame of connection.peer.frames.slice(connection.checked)) {
      if (frame.type === 'deliver') this.#checkDelivery(connection, frame);
      else this.#checkCursors(connection, (frame.data ?? {}) as Readonly<Record<string, unknown>>);
    }
    connection.checked = connection.peer.frames.length;
  }

  #checkDelivery({ next }: Connection, frame: Heard): void {
    const agent = this.agents.find(({ id, name }) => id === frame.agent_id && name === frame.agent);
    if (agent === undefined) throw new Error(`${frame.agent} has another id`);
    const expected = next.get(agent);
    const seq = Number(frame.seq);
    if (expected === undefined) throw new Error(`${agent.name} ${seq} was delivered before it was ready`);
    // A replay passes over rows that are acknowledged before their turn.
    if (seq < expected || seq > Math.max(expected, agent.doubtful + 1))
      throw new Error(`${agent.name} got ${seq}, expected ${expected}`);
    next.set(agent, seq + 1);
  }

  #checkCursors({ next }: Connection, data: Readonly<Record<string, unknown>>): void {
    const isInventory = Array.isArray(data.cursors);
    const certified = (isInventory ? data.cursors : [data]) as { agent_id?: string; delivery_ack_seq?: number }[];
    for (const agent of this.agents) {
      const cursor = certified.find(({ agent_id: id }) => id === agent.id)?.delivery_ack_seq;
      const expected = next.get(agent);
      if (cursor === undefined) {
        if (isInventory) next.delete(agent);
      } else if (expected === undefined) next.set(agent, cursor + 1);
      else if (cursor >= expected) throw new Error(`the cursor ${cursor} passed over ${expected}, which was not sent`);
    }
  }
}

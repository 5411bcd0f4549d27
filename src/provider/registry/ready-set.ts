/**
 * The ready set of one connection (rules 5 and 6): the machine of each agent that is ready there. It is kept in memory
 * for speed, and in the node's own table, from which it is read after hibernation.
 */
import { initialTransition, type SnapshotFrom, transition } from 'xstate';
import { type AgentEvent, providerAgentMachine } from '../../machines/provider/provider-agent.machine.ts';
import type { Look } from './ports.ts';
import type { NodeRecords } from './records.ts';

export type AgentSnapshot = SnapshotFrom<typeof providerAgentMachine>;

const [notReady] = initialTransition(providerAgentMachine);

export class ReadySet {
  readonly #connection: string;
  readonly #records: NodeRecords;
  readonly #look: Look | undefined;
  #read: Map<string, AgentSnapshot> | undefined;
  /** Agents that are replaying or draining, in the order of their turns. */
  readonly #behind = new Set<string>();

  constructor(connection: string, records: NodeRecords, look: Look | undefined) {
    this.#connection = connection;
    this.#records = records;
    this.#look = look;
  }

  of(agent: string): AgentSnapshot {
    return this.#snapshots.get(agent) ?? notReady;
  }

  agents(): readonly string[] {
    return [...this.#snapshots.keys()];
  }

  behind(): readonly string[] {
    return this.#snapshots.size === 0 ? [] : [...this.#behind];
  }

  /** Steps an agent's machine in memory. Only its end is stored at once. */
  step(agent: string, event: AgentEvent): void {
    const before = this.of(agent);
    const [after] = transition(providerAgentMachine, before, event);
    if (after === before) return;
    if (before === notReady) this.#tell(agent, { type: 'xstate.init' }, before);
    this.#tell(agent, event, after);
    this.#behind.delete(agent);
    if (after.hasTag('replaying') || after.hasTag('draining')) this.#behind.add(agent);
    if (after.hasTag('ready')) this.#snapshots.set(agent, after);
    else if (this.#snapshots.delete(agent)) this.#records.forgetReady(this.#connection, agent);
  }

  /** Writes the state of these agents to the node's table. A frame to a live agent is not worth that. */
  store(agents: readonly string[]): void {
    const rows = agents.flatMap((agent) => {
      const snapshot = this.#snapshots.get(agent);
      return snapshot === undefined ? [] : [{ agent, isReplaying: snapshot.hasTag('replaying'), ...snapshot.context }];
    });
    this.#records.keepReady(this.#connection, rows);
  }

  /** Withdraws every agent. */
  clear(): void {
    if (this.#look !== undefined) {
      const event = { type: 'agent.withdrawn' } as const;
      for (const [agent, snapshot] of this.#snapshots)
        this.#tell(agent, event, transition(providerAgentMachine, snapshot, event)[0]);
    }
    this.#read = new Map();
    this.#behind.clear();
    this.#records.clearReady(this.#connection);
  }

  /** A live agent is restored as draining, because the table does not know what it was sent or refused since. */
  get #snapshots(): Map<string, AgentSnapshot> {
    if (this.#read !== undefined) return this.#read;
    const read = new Map<string, AgentSnapshot>();
    for (const { agent, isReplaying, ...context } of this.#records.ready(this.#connection)) {
      const value = { Ready: isReplaying ? 'Replaying' : 'Draining' };
      read.set(agent, providerAgentMachine.resolveState({ value, context }));
      this.#behind.add(agent);
    }
    this.#read = read;
    return read;
  }

  #tell(agent: string, event: AgentEvent | { type: 'xstate.init' }, after: AgentSnapshot): void {
    const session = `${this.#connection}/${agent}`;
    this.#look?.({ session, id: `agent.${session}`, agent, machine: providerAgentMachine.id, event, after });
  }
}

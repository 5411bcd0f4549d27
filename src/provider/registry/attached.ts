/**
 * One socket of a node (rules 2, 6 and 8). It holds the socket's machine, which alone decides its lifecycle, its last
 * sign of life, its ready agents, the size of its queued frames, and its window of unacknowledged frames.
 */

import { initialTransition, type SnapshotFrom, transition } from 'xstate';
import type { Projection } from '../../domain/provider/liveness.ts';
import type { ProviderId } from '../../domain/provider/names.ts';
import type { ReadinessMode } from '../../domain/provider/readiness.ts';
import {
  providerSocketMachine,
  type SocketContext,
  type SocketEvent,
  type SocketInput,
} from '../../machines/provider/provider-socket.machine.ts';
import type { Dialect } from '../dialect/dialect.ts';
import { Inbound } from './inbound.ts';
import type { Look, NodeSocket, SocketRecord } from './ports.ts';
import { ReadySet } from './ready-set.ts';
import type { NodeRecords } from './records.ts';
import { Window } from './window.ts';

type SocketSnapshot = SnapshotFrom<typeof providerSocketMachine>;

interface AttachedDependencies {
  readonly records: NodeRecords;
  readonly look: Look | undefined;
}

export class Attached {
  readonly socket: NodeSocket;
  readonly window: Window;
  readonly ready: ReadySet;
  readonly inbound = new Inbound();
  /** Ids of queued rows that were written here but not marked as delivered yet. The next page marks them. */
  unmarked: readonly string[] = [];
  /**
   * Another connection or instance held the provider before. Its open invocations must become pending again before any
   * are sent.
   */
  takesOver = false;
  isPageQueued = false;
  /** Pages to read before it is worth asking again which agents have rows at all. */
  pagesToProbe = 0;
  #snapshot: SocketSnapshot;
  #lastSeen: number;
  #projection: Projection | null;
  #dialect: Dialect;
  readonly #look: Look | undefined;

  private constructor(
    socket: NodeSocket,
    record: SocketRecord,
    window: Window,
    { records, look }: AttachedDependencies,
  ) {
    this.socket = socket;
    this.#look = look;
    this.window = window;
    this.ready = new ReadySet(record.context.connection, records, look);
    this.#snapshot = providerSocketMachine.resolveState({ value: record.value, context: record.context });
    this.#lastSeen = record.lastSeen;
    this.#projection = record.projection;
    this.#dialect = record.dialect ?? 'native';
  }

  /** Creates the state of a socket that was just accepted. */
  static open(socket: NodeSocket, input: SocketInput, keepers: AttachedDependencies): Attached {
    const [snapshot] = initialTransition(providerSocketMachine, input);
    const { value, context } = snapshot;
    const record: SocketRecord = { v: 1, value, context, lastSeen: input.openedAt, projection: null };
    socket.writeRecord(record);
    const attached = new Attached(socket, record, new Window(), keepers);
    attached.#tell({ type: 'xstate.init' });
    return attached;
  }

  /** Restores a socket that outlived its node's memory, from the socket's attachment. */
  static restore(socket: NodeSocket, keepers: AttachedDependencies): Attached | undefined {
    const record = socket.readRecord();
    if (record?.v !== 1) return undefined;
    return new Attached(socket, record, Window.restored(keepers.records.windowOf(record.context.connection)), keepers);
  }

  get #context(): SocketContext {
    return this.#snapshot.context;
  }

  get connection(): string {
    return this.#context.connection;
  }

  /** Superseded, reaped, overloaded or closed: later events and frames are ignored. */
  get isGone(): boolean {
    return (
      this.#snapshot.matches('Superseded') ||
      this.#snapshot.matches('Reaped') ||
      this.#snapshot.matches('Overloaded') ||
      this.#snapshot.matches('Closed')
    );
  }

  get isBound(): boolean {
    return this.#snapshot.hasTag('bound');
  }

  /** The provider of a bound socket, otherwise undefined. */
  get provider(): ProviderId | undefined {
    return this.isBound ? (this.#context.provider ?? undefined) : undefined;
  }

  get mode(): ReadinessMode {
    if (this.#snapshot.matches({ Bound: 'Immediate' })) return 'immediate';
    return this.#snapshot.matches({ Bound: 'AgentScoped' }) ? 'agent_scoped' : 'unknown';
  }

  get isReaped(): boolean {
    return this.#snapshot.matches('Reaped');
  }

  /** When the socket was opened, in milliseconds. */
  get openedAt(): number {
    return this.#context.openedAt;
  }

  get lastSeen(): number {
    return this.#lastSeen;
  }

  get projection(): Projection | null {
    return this.#projection;
  }

  get dialect(): Dialect {
    return this.#dialect;
  }

  set dialect(dialect: Dialect) {
    this.#dialect = dialect;
    this.#write();
  }

  /** When the reaper should check this socket next, in milliseconds. */
  get due(): number {
    const { bounds, unboundSince, registerAskedAt } = this.#context;
    if (this.isBound) return this.#lastSeen + bounds.reapMs;
    const waiting = unboundSince + bounds.unboundMs;
    return registerAskedAt === 0 ? waiting : Math.max(waiting, registerAskedAt + bounds.registerMs);
  }

  /** Whether the event would end this connection. */
  wouldEnd(event: SocketEvent): boolean {
    return transition(providerSocketMachine, this.#snapshot, event)[0].status !== 'active';
  }

  step(event: SocketEvent): void {
    const [next] = transition(providerSocketMachine, this.#snapshot, event);
    if (next === this.#snapshot) return;
    this.#snapshot = next;
    this.#write();
    this.#tell(event);
  }

  /** Records an accepted frame, which is the only sign of life. */
  seen(at: number): void {
    this.#lastSeen = at;
    this.#write();
  }

  project(projection: Projection | null): void {
    this.#projection = projection;
    this.#write();
  }

  #tell(event: SocketEvent | { type: 'xstate.init' }): void {
    const { connection } = this;
    this.#look?.({
      session: connection,
      id: `socket.${connection}`,
      machine: providerSocketMachine.id,
      event,
      after: this.#snapshot,
    });
  }

  #write(): void {
    const { value, context } = this.#snapshot;
    this.socket.writeRecord({
      v: 1,
      value,
      context,
      lastSeen: this.#lastSeen,
      projection: this.#projection,
      dialect: this.#dialect,
    });
  }
}

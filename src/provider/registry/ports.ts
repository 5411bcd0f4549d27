/** What a node's registry needs from its host, which is either the in-process server or a Durable Object. */

import type { AnyEventObject, AnyMachineSnapshot, StateValue } from 'xstate';
import type { Projection } from '../../domain/provider/liveness.ts';
import type { SocketContext } from '../../machines/provider/provider-socket.machine.ts';
import type { Dialect } from '../dialect/dialect.ts';
import type { Value } from '../storage/port.ts';

/**
 * The attachment of a socket: the snapshot of its machine, and what changes with every frame. It is stored as JSON and
 * stays far below the platform's limit of 16,384 bytes.
 */
export interface SocketRecord {
  readonly v: 1;
  readonly value: StateValue;
  readonly context: SocketContext;
  /** When the last accepted frame arrived, in milliseconds. */
  readonly lastSeen: number;
  /** The provider's liveness as last written to the database. */
  readonly projection: Projection | null;
  /** Of the last accepted register; `native` if absent. */
  readonly dialect?: Dialect;
}

export interface NodeSocket {
  readonly isOpen: boolean;
  /** Returns false if the frame could not be handed to the socket. Never throws. */
  send(text: string): boolean;
  close(code: number, reason: string): void;
  /** Undefined for a new socket. */
  readRecord(): SocketRecord | undefined;
  writeRecord(record: SocketRecord): void;
}

export interface NodeHost {
  readonly workspace: string;
  readonly node: string;
  /** Milliseconds. */
  now(): number;
  newId(prefix: string): string;
  /** All sockets that the platform still lists, including closing ones. */
  sockets(): readonly NodeSocket[];
  /** Sets the node's only alarm, or clears it. */
  setAlarm(at: number | null): void;
  /** Keeps the node awake for work that no caller awaits. */
  background(work: Promise<unknown>): void;
}

/** The node's own small SQLite store: synchronous, in the Durable Object or in tables of the in-process server. */
export interface ObjectStore {
  exec(text: string, ...params: readonly Value[]): readonly Readonly<Record<string, Value>>[];
}

export type StepName =
  | 'register.owed'
  | 'register.written'
  | 'register.bound'
  | 'replay.read'
  | 'replay.sent'
  | 'replay.marked'
  | 'departure.owed'
  | 'departure.written';

/** Observes the steps of the machines. Nothing waits for it. */
export type Look = (step: {
  /** Id of the connection, or name of the node. */
  readonly session: string;
  readonly id: string;
  /** The agent's id, if the machine is an agent's. */
  readonly agent?: string;
  readonly machine: string;
  readonly event: AnyEventObject;
  readonly after: AnyMachineSnapshot;
}) => void;

/**
 * Named points of registration, replay and departure, where a test can pause the node. In production this does nothing.
 */
export interface Steps {
  at(step: StepName): Promise<void> | undefined;
}

export const noSteps: Steps = { at: () => undefined };

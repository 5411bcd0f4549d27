/** The state that the parts of a node's registry share. Lifecycles are in the machines of socket, agent and reaper. */
import { initialTransition, type SnapshotFrom, transition } from 'xstate';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { FrameErrorCode } from '../../domain/provider/codes.ts';
import { strictJson } from '../../domain/provider/json.ts';
import type { ProviderLimits } from '../../domain/provider/limits.ts';
import { errorFrame, replyFrame, type ServerFrame } from '../../domain/provider/server-frames.ts';
import { type ReaperEvent, reaperMachine } from '../../machines/provider/reaper.machine.ts';
import type { Journal } from '../../services/ports.ts';
import type { Engine, ProviderAt } from '../engine/engine.ts';
import type { Attached } from './attached.ts';
import type { Policy } from './policy.ts';
import type { Look, NodeHost, Steps } from './ports.ts';
import { NodeQueue } from './queue.ts';
import type { NodeRecords } from './records.ts';

export interface NodeParts {
  readonly host: NodeHost;
  readonly engine: Engine;
  readonly records: NodeRecords;
  readonly limits: ProviderLimits;
  readonly journal: Journal;
  readonly steps: Steps;
  readonly policy: Policy;
  /** Undefined if nobody observes the machines. */
  readonly look?: Look | undefined;
}

export class NodeState {
  readonly host: NodeHost;
  readonly engine: Engine;
  readonly records: NodeRecords;
  readonly limits: ProviderLimits;
  readonly journal: Journal;
  readonly steps: Steps;
  readonly policy: Policy;
  readonly look: Look | undefined;
  readonly queue = new NodeQueue();
  readonly sockets = new Map<string, Attached>();
  /**
   * Number of writes per key that timed out but may still take effect. Recorded departures stay until these have ended.
   */
  readonly late = new Map<string, number>();
  /** Connections that have ended while answers of theirs wait in the queue. */
  readonly answering = new Set<string>();
  /** Database time that the current job has used, in milliseconds. */
  #spentMs = 0;
  #reaper: SnapshotFrom<typeof reaperMachine>;

  constructor(parts: NodeParts) {
    this.host = parts.host;
    this.engine = parts.engine;
    this.records = parts.records;
    this.limits = parts.limits;
    this.journal = parts.journal;
    this.steps = parts.steps;
    this.policy = parts.policy;
    this.look = parts.look;
    const { alarmLeastMs: leastMs, againMs } = parts.limits;
    [this.#reaper] = initialTransition(reaperMachine, { leastMs, againMs });
  }

  at(provider: string): ProviderAt {
    return { workspace: this.host.workspace, node: this.host.node, provider };
  }

  /** The connection that holds a provider, or undefined. */
  holder(provider: string): Attached | undefined {
    for (const attached of this.sockets.values()) if (attached.provider?.name === provider) return attached;
    return undefined;
  }

  /** Steps the reaper and sets the platform's alarm accordingly. */
  reap(event: ReaperEvent): void {
    const before = this.#reaper.context.dueAt;
    [this.#reaper] = transition(reaperMachine, this.#reaper, event);
    const { workspace, node } = this.host;
    const name = `${workspace}/${node}`;
    this.look?.({ session: name, id: `reaper.${name}`, machine: reaperMachine.id, event, after: this.#reaper });
    const after = this.#reaper.context.dueAt;
    // The platform repeats an alarm whose sweep was interrupted, unless the alarm was deleted. So leave it alone here.
    if (event.type === 'alarm.fired') return;
    if (after !== before || event.type !== 'deadline.known') this.host.setAlarm(after);
  }

  /** Makes sure that the alarm fires no later than `due`. */
  watch(due: number): void {
    this.reap({ type: 'deadline.known', at: this.host.now(), due });
  }

  /** Resets the database time limit, at the start of each job or rollback. */
  freshBudget(): void {
    this.#spentMs = 0;
  }

  /**
   * Limits the database time of a job to `storageMs` (8 s by default). Work that times out may still take effect; if
   * `key` is given, it is counted in `late` until it ends.
   */
  async bounded<T>(work: Promise<T>, key?: string): Promise<T> {
    const ms = Math.max(1, this.limits.storageMs - this.#spentMs);
    const since = this.host.now();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const expired = new Promise<never>((_, reject) => {
      timer = setTimeout(() => {
        if (key !== undefined) this.#remember(key, work);
        reject(new Plane3Error('storage.timeout', { ms: this.limits.storageMs }));
      }, ms);
    });
    try {
      return await Promise.race([work, expired]);
    } finally {
      if (timer !== undefined) clearTimeout(timer);
      this.#spentMs += Math.max(0, this.host.now() - since);
    }
  }

  #remember(key: string, work: Promise<unknown>): void {
    this.late.set(key, (this.late.get(key) ?? 0) + 1);
    const landed = () => {
      const left = (this.late.get(key) ?? 1) - 1;
      if (left === 0) this.late.delete(key);
      else this.late.set(key, left);
      this.watch(this.host.now());
    };
    work.then(landed, landed);
  }

  send(attached: Attached, frame: ServerFrame): boolean {
    return attached.socket.send(strictJson(frame));
  }

  reply(attached: Attached, id: string, data: object): boolean {
    return this.send(attached, replyFrame(id, data));
  }

  refuse(attached: Attached, id: string | undefined, code: FrameErrorCode, message: string): void {
    this.journal.tell('frame.refused', { ...this.names(attached), code });
    this.send(attached, errorFrame(id ?? this.host.newId('srv'), code, message));
  }

  /** Ids for log records. */
  names(attached: Attached): { node: string; connection: string; provider: string | undefined } {
    return { node: this.host.node, connection: attached.connection, provider: attached.provider?.name };
  }
}

/** The error code that a peer gets for a database error. */
export const storageCode = (error: unknown): 'storage_timeout' | 'storage_failed' =>
  error instanceof Plane3Error && error.code === 'storage.timeout' ? 'storage_timeout' : 'storage_failed';

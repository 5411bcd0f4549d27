/**
 * The registry of one node: all its sockets, and the queue that runs everything that concerns them. The in-process
 * server and the Durable Object use the same code. `ports.ts` lists what it needs, and `policy.ts` what it decides. The
 * rules that comments cite by number are in docs/reference/provider-protocol.md.
 */
import { messageOf } from '../../domain/errors/catalogue.ts';
import type { SendResult } from '../../domain/provider/codes.ts';
import type { AckFrame, ClientFrame, FrameOf } from '../../domain/provider/frames.ts';
import { isProjectionDue } from '../../domain/provider/liveness.ts';
import type { ProviderId } from '../../domain/provider/names.ts';
import type { SendableFrame } from '../../domain/provider/server-frames.ts';
import { takeAcks, takeResult } from './answers.ts';
import { Attached } from './attached.ts';
import { closeOrphanedBindings, closeSocket, leave, settleOwed } from './departures.ts';
import {
  agentDeregister,
  agentRecover,
  agentRegister,
  heartbeat,
  inventory,
  misnamed,
  projectionOf,
} from './handlers.ts';
import type { NodeSocket } from './ports.ts';
import { deregister, register } from './register.ts';
import { send } from './send.ts';
import { type NodeParts, NodeState, storageCode } from './state.ts';
import { nextDeadline, sweep } from './sweep.ts';

export class NodeRegistry {
  readonly #node: NodeState;
  readonly #attached = new WeakMap<NodeSocket, Attached>();

  constructor(parts: NodeParts) {
    this.#node = new NodeState(parts);
    for (const socket of parts.host.sockets()) this.#restore(socket);
    this.#wake();
  }

  /** Called when a socket was accepted for this node. Only a register is accepted on it until one succeeds. */
  opened(socket: NodeSocket): void {
    const node = this.#node;
    const { reapMs, unboundMs, registerMs } = node.limits;
    const input = {
      connection: node.host.newId('conn'),
      workspace: node.host.workspace,
      node: node.host.node,
      openedAt: node.host.now(),
      bounds: { reapMs, unboundMs, registerMs },
    };
    const attached = Attached.open(socket, input, node);
    this.#keep(socket, attached);
    node.watch(attached.due);
    node.journal.tell('socket.opened', node.names(attached));
  }

  /** Called when a frame arrived. The checks before the first await are those of rule 1. */
  async received(socket: NodeSocket, data: unknown): Promise<void> {
    const node = this.#node;
    const attached = this.#attached.get(socket);
    if (attached === undefined || attached.isGone) return;
    const arrival = node.policy.arrival(attached, data, node.limits);
    if (arrival.outcome === 'refused') return node.refuse(attached, arrival.id, arrival.code, arrival.message);
    if (arrival.outcome === 'too_big') return closeSocket(node, attached, 'socket.closed', 'too_big');
    attached.seen(node.host.now());
    const { frame } = arrival;
    if (isQuiet(node, attached, frame)) return;
    const handled = attached.inbound.admit(frame, (data as string).length, node.limits);
    if (handled === undefined) return closeSocket(node, attached, 'queue.overflowed', 'overloaded');
    if (frame.type === 'node.register') attached.step({ type: 'register.asked', at: node.host.now() });
    const provider = node.policy.providerNameForConnection(attached);
    if (frame.type === 'delivery.ack') {
      const ack = { attached, frame, provider, highest: attached.window.highest(frame.agent), handled };
      return node.queue.merge('delivery.ack', ack, (waiting) => takeAcks(node, waiting));
    }
    await node.queue
      .push(() =>
        frame.type === 'action.result'
          ? takeResult(node, { attached, frame, provider })
          : handle(node, attached, frame),
      )
      .finally(handled);
  }

  /** Called when the socket closed or failed. */
  async closed(socket: NodeSocket): Promise<void> {
    const node = this.#node;
    const attached = this.#attached.get(socket);
    if (attached === undefined) return;
    node.sockets.delete(attached.connection);
    if (attached.isGone) return;
    node.journal.tell('socket.closed', node.names(attached));
    leave(node, attached, { type: 'socket.closed', at: node.host.now() });
    await node.queue.push(() => settleOwed(node));
  }

  /** Sends frames to one provider of this node. The results are in the order of the frames. */
  send(provider: string, frames: readonly SendableFrame[]): Promise<readonly SendResult[]> {
    return this.#node.queue.push(() => send(this.#node, provider, frames));
  }

  /** Called when the node's alarm is due. */
  alarm(): Promise<void> {
    return this.#node.queue.push(() => sweep(this.#node));
  }

  /** Resolves when no job is waiting or running. */
  idle(): Promise<void> {
    return this.#node.queue.idle();
  }

  /** Closes every socket and records the departures. */
  async closeAll(reason: 'revoked' | 'shutting_down'): Promise<void> {
    for (const attached of [...this.#node.sockets.values()])
      if (!attached.isGone) closeSocket(this.#node, attached, 'socket.closed', reason);
    await this.#node.queue.push(() => settleOwed(this.#node));
  }

  async stop(): Promise<void> {
    await this.closeAll('shutting_down');
    this.#node.host.setAlarm(null);
  }

  #restore(socket: NodeSocket): void {
    const attached = Attached.restore(socket, this.#node);
    if (attached !== undefined) this.#keep(socket, attached);
  }

  #keep(socket: NodeSocket, attached: Attached): void {
    this.#attached.set(socket, attached);
    this.#node.sockets.set(attached.connection, attached);
  }

  /** After hibernation or a reset: records missing connections as departed, and sets the alarm if it is needed. */
  #wake(): void {
    const node = this.#node;
    closeOrphanedBindings(node);
    const owed = node.records.owed().length;
    if (owed === 0 && node.sockets.size === 0) return;
    node.journal.tell('object.woke', { node: node.host.node, sockets: node.sockets.size, owed });
    const isReplaying = [...node.sockets.values()].some((attached) => node.records.isReplaying(attached.connection));
    node.watch(isReplaying ? node.host.now() : (nextDeadline(node) ?? node.host.now()));
    if (owed > 0) node.host.background(node.queue.push(() => settleOwed(node)));
  }
}

function speaksFor(node: NodeState, attached: Attached): ProviderId | undefined {
  const name = node.policy.providerNameForConnection(attached);
  return name === undefined ? undefined : { name, instance: attached.provider?.instance ?? attached.connection };
}

/** A heartbeat without news only counts as a sign of life. It is neither queued nor stored. */
function isQuiet(node: NodeState, attached: Attached, frame: ClientFrame): boolean {
  if (frame.type !== 'node.heartbeat') return false;
  const provider = speaksFor(node, attached);
  if (provider === undefined || misnamed(node, provider, frame) !== undefined) return false;
  return !isProjectionDue(attached.projection, projectionOf(frame, node.host.now()), node.limits);
}

type Request = Exclude<ClientFrame, AckFrame | FrameOf<'action.result'>>;

/** Handles one request in its turn. It is dropped if its socket is no longer open and current (rule 2). */
async function handle(node: NodeState, attached: Attached, frame: Request): Promise<void> {
  if (attached.isGone || !attached.socket.isOpen) return;
  node.freshBudget();
  const id = frame.id ?? node.host.newId('srv');
  if (frame.type === 'node.register') return register(node, attached, frame, id);
  const provider = speaksFor(node, attached);
  if (provider === undefined)
    return node.refuse(attached, id, 'provider_not_registered', 'node.register has not succeeded on this connection');
  const turn = { node, attached, id, provider };
  try {
    switch (frame.type) {
      case 'node.heartbeat':
      case 'node.deregister': {
        const code = misnamed(node, provider, frame);
        if (code !== undefined) return node.refuse(attached, id, code, 'the frame names another provider or node');
        return await (frame.type === 'node.heartbeat' ? heartbeat({ ...turn, frame }) : deregister(node, attached, id));
      }
      case 'agent.register':
        return await agentRegister({ ...turn, frame });
      case 'agent.recover':
        return await agentRecover({ ...turn, frame });
      case 'agent.deregister':
        return await agentDeregister({ ...turn, frame });
      case 'inventory.sync':
        return await inventory({ ...turn, frame });
    }
  } catch (error) {
    node.journal.tell('storage.failed', { ...node.names(attached), frame: frame.type, reason: messageOf(error) });
    node.refuse(attached, id, storageCode(error), 'the database did not carry the frame out');
  }
}

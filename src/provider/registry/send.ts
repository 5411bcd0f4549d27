/**
 * Decides whether a frame can be sent now (rules 6 and 9). `delivered` means that it was written to the open, bound and
 * fresh socket that currently holds the provider. A `deliver` frame also requires that its identity is live there.
 * Refused frames are not kept in the node.
 */

import type { SendReason, SendResult } from '../../domain/provider/codes.ts';
import { type Delivery, offered, wrote } from '../../domain/provider/delivery.ts';
import { byteLength } from '../../domain/provider/names.ts';
import type { DeliverFrame, SendableFrame } from '../../domain/provider/server-frames.ts';
import { deliveryText } from '../dialect/dialect.ts';
import type { Attached } from './attached.ts';
import { drain, pump } from './replay.ts';
import type { NodeState } from './state.ts';

const refused = (reason: SendReason): SendResult => ({ delivered: false, reason });
const DELIVERED: SendResult = { delivered: true };

export async function send(
  node: NodeState,
  provider: string,
  frames: readonly SendableFrame[],
): Promise<readonly SendResult[]> {
  const results: SendResult[] = [];
  node.freshBudget();
  for (const frame of frames) results.push(await sendOne(node, provider, frame));
  return results;
}

async function sendOne(node: NodeState, provider: string, frame: SendableFrame): Promise<SendResult> {
  const attached = node.holder(provider);
  if (attached === undefined) return refused(hasUnbound(node) ? 'unbound' : 'no_provider');
  const reason = node.policy.gate(attached, node.host.now(), node.limits);
  if (reason !== undefined) return refused(reason);
  if (frame.type === 'action.invoke') return node.send(attached, frame) ? DELIVERED : refused('not_open');
  return deliver(node, attached, frame);
}

const hasUnbound = (node: NodeState): boolean =>
  [...node.sockets.values()].some((attached) => !attached.isGone && !attached.isBound && attached.socket.isOpen);

async function deliver(node: NodeState, attached: Attached, frame: DeliverFrame): Promise<SendResult> {
  const { connection } = attached;
  const offer = offered(node.policy.readiness(node.ready, attached, frame.agent_id), frame.seq);
  switch (offer) {
    case 'written':
      return DELIVERED;
    case 'behind':
      return refused('behind');
    case 'not_ready':
      if (attached.mode !== 'immediate') return refused('not_ready');
      // Older peers do not declare identities. This agent was added after the register, so it becomes ready now.
      node.ready.certify(connection, [{ agent: frame.agent_id, cursor: 0, skipped: 0 }]);
      pump(node, attached);
      return refused('replaying');
    case 'replaying':
      node.ready.mark(connection, [frame.agent_id]);
      pump(node, attached);
      return refused('replaying');
    case 'drain':
      node.ready.mark(connection, [frame.agent_id]);
      await drain(node, attached, frame.agent_id);
      return afterDrain(node, attached, frame);
    case 'write':
      return write(node, attached, frame);
  }
}

/** The drained rows may have included this one. If not, the pump sends it later. */
function afterDrain(node: NodeState, attached: Attached, frame: DeliverFrame): SendResult {
  const delivery = node.policy.readiness(node.ready, attached, frame.agent_id);
  if (delivery.phase === 'Live' && delivery.base < frame.seq && frame.seq <= delivery.sent) return DELIVERED;
  if (attached.isBound) pump(node, attached);
  return refused('behind');
}

function write(node: NodeState, attached: Attached, frame: DeliverFrame): SendResult {
  const text = deliveryText(attached.dialect, frame);
  const bytes = byteLength(text);
  const { connection } = attached;
  if (!attached.window.isKnown || !attached.window.has(node.limits, frame.agent_id, bytes)) {
    node.ready.mark(connection, [frame.agent_id]);
    return refused('window');
  }
  if (!attached.socket.send(text)) return refused('not_open');
  attached.window.wrote(frame, bytes);
  const delivery: Delivery = node.policy.readiness(node.ready, attached, frame.agent_id);
  node.ready.wrote(connection, frame.agent_id, wrote(delivery, frame.seq));
  return DELIVERED;
}

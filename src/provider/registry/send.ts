/**
 * Decides whether a frame can be sent now (rules 6 and 9). `delivered` means that it was written to the open, bound and
 * fresh socket that currently holds the provider. A `deliver` frame also requires that its agent is live there.
 * Refused frames are not kept in the node.
 */

import type { SendReason, SendResult } from '../../domain/provider/codes.ts';
import type { DeliverFrame, SendableFrame } from '../../domain/provider/server-frames.ts';
import { dueRanges } from '../engine/deliveries.ts';
import type { Attached } from './attached.ts';
import { markProviderAgentsDeliveryReady } from './readiness.ts';
import { isDeliverable, page, reading, remember, replay, replayFailed, writeFrame } from './replay.ts';
import type { NodeState } from './state.ts';

/** Pages that a send waits for, however many frames it has. */
const CATCH_UP_PAGES = 4;

const refused = (reason: SendReason): SendResult => ({ delivered: false, reason });
const DELIVERED: SendResult = { delivered: true };

export async function send(
  node: NodeState,
  provider: string,
  frames: readonly SendableFrame[],
): Promise<readonly SendResult[]> {
  const attached = node.holder(provider);
  if (attached === undefined) return frames.map(() => refused(hasUnbound(node) ? 'unbound' : 'no_provider'));
  node.freshBudget();
  const posts = frames.filter((frame) => frame.type === 'deliver');
  if (isDeliverable(node, attached))
    await catchUp(node, attached, posts).catch((error: unknown) => replayFailed(node, attached, error));
  const reason = node.policy.gate(attached, node.host.now(), node.limits);
  if (reason !== undefined) return frames.map(() => refused(reason));
  const results = frames.map((frame) => {
    if (frame.type === 'deliver') return deliver(node, attached, frame);
    return node.send(attached, frame) ? DELIVERED : refused('not_open');
  });
  replay(node, attached);
  return results;
}

const hasUnbound = (node: NodeState): boolean =>
  [...node.sockets.values()].some((attached) => !attached.isGone && !attached.isBound && attached.socket.isOpen);

/**
 * Sends what live agents may have missed before these frames. Mostly, as after hibernation, they have missed nothing,
 * which one query shows for all of them.
 */
async function catchUp(node: NodeState, attached: Attached, frames: readonly DeliverFrame[]): Promise<void> {
  const { ready, window } = attached;
  const sent = (agent: string) => ready.of(agent).context.sent;
  for (const { agent_id: agent, seq } of frames) if (seq > sent(agent) + 1) ready.step(agent, { type: 'rows.queued' });
  const offered = new Map(frames.map(({ agent_id: agent, seq }) => [agent, seq]));
  const draining = (): readonly string[] => {
    const unsent = [...offered].filter(([agent, seq]) => ready.of(agent).hasTag('draining') && seq > sent(agent));
    return reading(
      node,
      attached,
      unsent.map(([agent]) => agent),
    );
  };
  if (draining().length === 0) return;
  if (!window.isKnown) await remember(node, attached);
  const wanted = draining().map((agent) => ({ agent, after: sent(agent), again: false }));
  for (const [agent, { first, last }] of await node.bounded(dueRanges(node.engine, wanted)))
    if (first === last && first === offered.get(agent)) ready.step(agent, { type: 'row.alone', seq: first });
  for (let pages = 0; pages < CATCH_UP_PAGES && draining().length > 0; pages += 1)
    if ((await page(node, attached, draining())) === 'stopped') return;
}

function deliver(node: NodeState, attached: Attached, frame: DeliverFrame): SendResult {
  const { agent_id: agent, seq } = frame;
  if (!node.policy.isProviderAgentDeliveryReady(attached, agent)) {
    if (attached.mode !== 'immediate') return refused('not_ready');
    // Older peers do not declare identities. This agent was added after the register, so it becomes ready now.
    markProviderAgentsDeliveryReady(attached, [{ agent, cursor: 0, skipped: 0 }]);
  }
  const snapshot = attached.ready.of(agent);
  const { base, sent } = snapshot.context;
  if (snapshot.hasTag('replaying')) return refused('replaying');
  if (base < seq && seq <= sent) return DELIVERED;
  if (seq !== sent + 1 || snapshot.hasTag('draining')) {
    if (seq > sent) attached.ready.step(agent, { type: 'rows.queued' });
    return refused('behind');
  }
  const result = writeFrame(node, attached, frame);
  if (result !== 'written') return refused(result);
  attached.ready.step(agent, { type: 'frames.written', seq });
  return DELIVERED;
}

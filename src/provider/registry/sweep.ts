/**
 * The sweep of a node (rules 6, 8 and 10), run by its alarm. It reaps silent sockets, records missing connections as
 * departed, completes recorded departures, looks for queued rows and stuck cursors, and continues replays. It does not
 * count as a sign of life. Even if it fails, the alarm is set again while there is anything to watch, but never for the
 * current moment.
 */

import { messageOf } from '../../domain/errors/catalogue.ts';
import { closeCodes } from '../../domain/provider/codes.ts';
import { hasElapsed } from '../../domain/provider/liveness.ts';
import { type Standing, standingOf } from '../engine/deliveries.ts';
import type { ProviderAt } from '../engine/engine.ts';
import { hasPending } from '../engine/invocations.ts';
import { RESUME_ADVICE } from '../engine/restored.ts';
import { markStuck, type Stuck } from '../engine/stuck.ts';
import type { Attached } from './attached.ts';
import { closeOrphanedBindings, leave, settleOwed } from './departures.ts';
import { sendInvocations } from './invoking.ts';
import { readyUndeclared, withdraw } from './readiness.ts';
import { mark, remember, replay } from './replay.ts';
import type { NodeState } from './state.ts';

/** Runs in the queue. Never rejects. */
export async function sweep(node: NodeState): Promise<void> {
  node.freshBudget();
  node.reap({ type: 'alarm.fired', at: node.host.now() });
  try {
    for (const attached of [...node.sockets.values()]) examine(node, attached);
    closeOrphanedBindings(node);
    await settleOwed(node);
    if (hasElapsed(node.records.retriedAt, node.host.now(), node.limits.retryMs)) await retry(node);
    for (const attached of node.sockets.values()) {
      if (!attached.isBound) continue;
      await mark(node, attached);
      replay(node, attached);
    }
    node.reap({ type: 'sweep.ended', at: node.host.now(), next: nextDeadline(node) });
  } catch (error) {
    node.journal.tell('sweep.failed', { node: node.host.node, reason: messageOf(error) });
    node.reap({ type: 'sweep.failed', at: node.host.now() });
  }
}

function examine(node: NodeState, attached: Attached): void {
  const at = node.host.now();
  if (attached.isGone) {
    if (!attached.socket.isOpen) node.sockets.delete(attached.connection);
    return;
  }
  if (!attached.socket.isOpen) {
    leave(node, attached, { type: 'socket.closed', at });
    return;
  }
  // The clock went back: the time limit starts again from now, once.
  if (attached.lastSeen > at) attached.seen(at);
  const { isBound } = attached;
  leaveIfReaped(node, attached, at);
  if (attached.isReaped) node.journal.tell('socket.reaped', { ...node.names(attached), isBound });
}

/** Marks the attachment as gone before it closes the socket: a silent peer's socket may stay listed for long. */
function leaveIfReaped(node: NodeState, attached: Attached, at: number): void {
  const event = { type: 'time.passed', at, lastSeen: node.policy.lastSign(attached, at) } as const;
  if (!attached.wouldEnd(event)) {
    attached.step(event);
    return;
  }
  leave(node, attached, event);
  attached.socket.close(closeCodes.reaped, 'reaped');
}

/** Looks for queued rows of live identities and for pending invocations that were left behind. */
async function retry(node: NodeState): Promise<void> {
  node.records.retriedAt = node.host.now();
  for (const attached of node.sockets.values()) {
    const provider = attached.provider;
    if (provider === undefined) continue;
    const at = node.at(provider.name);
    const agents = attached.ready.agents();
    if (agents.length > 0) await review(node, attached, at, agents);
    await readyUndeclared(node, attached, at, new Set(agents));
    for (const stuck of await node.bounded(markStuck(node.engine, at, attached.openedAt)))
      node.journal.tell('cursor.stuck', { ...node.names(attached), ...stuck, advice: adviceFor(stuck, attached) });
    if (attached.takesOver || (await node.bounded(hasPending(node.engine, at)))) await sendInvocations(node, attached);
  }
}

/** Compares ready agents with their rows, which the HTTP API changes without telling the node. */
async function review(node: NodeState, attached: Attached, at: ProviderAt, agents: readonly string[]): Promise<void> {
  const wanted = agents.map((agent) => ({ agent, after: attached.window.markedTo(agent), again: false }));
  const standings = await node.bounded(standingOf(node.engine, at, wanted));
  for (const agent of agents) {
    const standing = standings.get(agent);
    // Released or moved to another provider: nobody will acknowledge what was sent to it.
    if (standing === undefined) withdraw(attached, agent);
    else attached.window.acknowledged(agent, standing.cursor);
    if (standing?.firstQueued !== undefined) attached.ready.step(agent, { type: 'rows.queued' });
  }
  const isWaiting = agents.some((agent) => standings.get(agent)?.isWaiting);
  if (isWaiting && !attached.window.isKept) await keepWindow(node, attached, standings);
}

function adviceFor({ agentId, isRestored }: Stuck, attached: Attached): string {
  if (attached.ready.of(agentId).hasTag('ready')) return 'check the agent, or skip the delivery';
  return isRestored
    ? RESUME_ADVICE
    : 'its provider has not listed the agent, so it is sent nothing: start the agent there, or release it';
}

/** Keeps the window if all its rows are marked as delivered, so that later sweeps begin above them. */
async function keepWindow(
  node: NodeState,
  attached: Attached,
  standings: ReadonlyMap<string, Standing>,
): Promise<void> {
  const { window } = attached;
  if (!window.isKnown) await remember(node, attached);
  const isMarked = [...standings].every(
    ([agent, { firstQueued }]) => firstQueued === undefined || firstQueued > window.last(agent),
  );
  if (isMarked && attached.isBound) window.keep(node.records.windowOf(attached.connection));
}

/** When to look for queued rows and pending invocations next. */
const retryDue = (node: NodeState): number => node.records.retriedAt + node.limits.retryMs;

export function nextDeadline(node: NodeState): number | null {
  const now = node.host.now();
  const due: number[] = [];
  for (const attached of node.sockets.values()) {
    if (attached.isGone) continue;
    // Even if the clock jumps, every socket is checked within its time limit.
    due.push(Math.min(attached.due, now + node.limits.reapMs));
    if (attached.isBound) due.push(retryDue(node));
  }
  if (node.records.owed().length > 0) due.push(now + node.limits.againMs);
  return due.length === 0 ? null : Math.min(...due);
}

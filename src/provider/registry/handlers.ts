/**
 * Handles the requests of bound connections (rules 5, 7, 8 and 11). Every handler runs in the node's queue, for a socket
 * that was open and current when its turn came. The answer is written only if that is still true.
 */

import type { FrameErrorCode } from '../../domain/provider/codes.ts';
import type { ClientFrame, FrameOf, HeartbeatFrame } from '../../domain/provider/frames.ts';
import { isProjectionDue, type Projection } from '../../domain/provider/liveness.ts';
import type { ProviderId } from '../../domain/provider/names.ts';
import type { AgentReply, InventoryReply } from '../../domain/provider/server-frames.ts';
import { releasesTwice } from '../dialect/dialect.ts';
import { type AgentOutcome, deregisterAgent, recoverAgent, registerAgent } from '../engine/agents.ts';
import { type Certificate, certify } from '../engine/certify.ts';
import { syncInventory } from '../engine/inventory.ts';
import { projectHeartbeat } from '../engine/providers.ts';
import { markListedUnbound } from '../engine/stuck.ts';
import type { Attached } from './attached.ts';
import { closeForgotten, lateKey } from './departures.ts';
import { markProviderAgentsDeliveryReady, withdraw } from './readiness.ts';
import { replay } from './replay.ts';
import type { NodeState } from './state.ts';

export interface Turn<F extends ClientFrame = ClientFrame> {
  readonly node: NodeState;
  readonly attached: Attached;
  readonly frame: F;
  readonly id: string;
  readonly provider: ProviderId;
}

const refuse = ({ node, attached, id }: Turn, code: FrameErrorCode, message: string): void =>
  node.refuse(attached, id, code, message);

const at = ({ node, provider }: Turn) => node.at(provider.name);

/** For writes that set something online. If one takes effect only after the provider departed, it is reverted. */
const bounded = <T>({ node, attached, provider }: Turn, work: Promise<T>): Promise<T> =>
  node.bounded(work, lateKey({ connection: attached.connection, provider: provider.name }));

/** Checks that a frame that names a provider or node names those of its connection. */
export function misnamed(
  node: NodeState,
  provider: ProviderId,
  frame: Pick<HeartbeatFrame, 'provider' | 'node_id'>,
): 'node_id_mismatch' | 'provider_not_registered' | undefined {
  if (frame.node_id !== undefined && frame.node_id !== node.host.node) return 'node_id_mismatch';
  const named = frame.provider;
  if (named === undefined || (named.name === provider.name && named.instance_id === provider.instance))
    return undefined;
  return 'provider_not_registered';
}

export const projectionOf = (frame: HeartbeatFrame, now: number): Projection => ({
  at: now,
  load: frame.load ?? null,
  handlers: Number(frame.handlers_live),
  active: Array.isArray(frame.active_agents) ? frame.active_agents.length : frame.active_agents,
});

export async function heartbeat(turn: Turn<HeartbeatFrame>): Promise<void> {
  const { node, attached, provider, frame } = turn;
  const projection = projectionOf(frame, node.host.now());
  if (!isProjectionDue(attached.projection, projection, node.limits)) return;
  const instance = { ...at(turn), instance: provider.instance };
  const isOnline = await node.bounded(projectHeartbeat(node.engine, instance, projection));
  if (!isOnline) closeForgotten(node, attached);
  else if (attached.isBound) attached.project(projection);
}

export async function agentRegister(turn: Turn<FrameOf<'agent.register'>>): Promise<void> {
  const { node, frame } = turn;
  const outcome = await bounded(
    turn,
    registerAgent(node.engine, at(turn), {
      name: frame.name,
      invocation: frame.invocation_id,
      session: frame.session_ref,
      resumable: frame.resumable,
      joinGeneral: frame.auto_join_general !== false,
    }),
  );
  answerAgent(turn, outcome, outcome.outcome === 'done' ? { agent: outcome.agent, cursor: 0, skipped: 0 } : undefined);
}

export async function agentRecover(turn: Turn<FrameOf<'agent.recover'>>): Promise<void> {
  const { node, frame } = turn;
  const outcome = await bounded(
    turn,
    recoverAgent(node.engine, at(turn), {
      name: frame.name,
      expected: frame.expected_agent_id,
      invocation: frame.invocation_id,
      session: frame.session_ref,
      resumable: frame.resumable,
    }),
  );
  if (outcome.outcome === 'refused') return answerAgent(turn, outcome, undefined);
  const [certificate] = await node.bounded(certify(node.engine, at(turn), [outcome.agent]));
  answerAgent(turn, certificate === undefined ? { outcome: 'refused', code: 'agent_not_found' } : outcome, certificate);
}

/** Replies with the cursor. The identity becomes ready only after the reply was written. */
function answerAgent(turn: Turn, outcome: AgentOutcome, certificate: Certificate | undefined): void {
  const { node, attached, id } = turn;
  if (outcome.outcome === 'refused') {
    refuse(turn, outcome.code, `the agent was not accepted: ${outcome.code}`);
    return;
  }
  if (certificate === undefined || !holds(turn)) return;
  const scoped = attached.mode === 'agent_scoped';
  const reply: AgentReply = {
    agent_id: outcome.agent,
    token: outcome.token,
    name: outcome.name,
    ...(scoped ? { delivery_ack_seq: certificate.cursor } : {}),
  };
  if (!node.reply(attached, id, reply)) return;
  declareReady(turn, [certificate]);
}

export async function agentDeregister(turn: Turn<FrameOf<'agent.deregister'>>): Promise<void> {
  const { node, attached, frame, id } = turn;
  const outcome = await node.bounded(
    deregisterAgent(node.engine, at(turn), {
      agent: frame.agent_id,
      name: frame.name,
      isCleanup: releasesTwice(attached.dialect),
    }),
  );
  if (outcome.outcome === 'refused') return refuse(turn, outcome.code, `the agent was not released: ${outcome.code}`);
  withdraw(attached, frame.agent_id);
  node.reply(attached, id, { agent_id: frame.agent_id });
}

export async function inventory(turn: Turn<FrameOf<'inventory.sync'>>): Promise<void> {
  const { node, attached, frame, id } = turn;
  const ready = new Set(attached.ready.agents());
  const outcome = await bounded(turn, syncInventory(node.engine, at(turn), frame.agents, ready));
  const unbound = outcome.rejected
    .filter(({ code }) => code === 'agent_location_conflict')
    .map((each) => each.agent_id);
  for (const stuck of await node.bounded(markListedUnbound(node.engine, at(turn), unbound)))
    node.journal.tell('cursor.stuck', { ...node.names(attached), ...stuck });
  if (!holds(turn)) return;
  const reply: InventoryReply = {
    rebound_agents: outcome.rebound,
    open_invocations: outcome.invocations.open,
    completed_invocations: outcome.invocations.completed,
    rescheduled_invocations: 0,
    rejected_agents: outcome.rejected,
    cursors: outcome.certificates.map(({ agent, cursor }) => ({ agent_id: agent, delivery_ack_seq: cursor })),
  };
  if (!node.reply(attached, id, reply)) return;
  withdrawAbsent(turn, outcome.certificates);
  declareReady(turn, outcome.certificates);
}

/** An inventory is authoritative: identities that are not in it are no longer ready here. */
function withdrawAbsent({ attached }: Turn, present: readonly Certificate[]): void {
  const ids = new Set(present.map((each) => each.agent));
  for (const agent of attached.ready.agents()) if (!ids.has(agent)) withdraw(attached, agent);
}

function declareReady({ node, attached }: Turn, certificates: readonly Certificate[]): void {
  markProviderAgentsDeliveryReady(attached, certificates);
  replay(node, attached);
}

/** Whether the connection still has the provider that it had when the frame's turn began. */
const holds = ({ attached, provider }: Turn): boolean =>
  attached.socket.isOpen && attached.provider?.name === provider.name;

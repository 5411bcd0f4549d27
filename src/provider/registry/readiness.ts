/** Changes what is ready on a connection (rule 5). `policy.ts` answers whether an agent is. */
import { keepsReadiness } from '../../domain/provider/readiness.ts';
import type { SocketEvent } from '../../machines/provider/provider-socket.machine.ts';
import { agentsOf, type Certificate, certify } from '../engine/certify.ts';
import type { ProviderAt } from '../engine/engine.ts';
import type { Attached } from './attached.ts';
import type { NodeState } from './state.ts';

/**
 * Steps the socket's machine, which sets the connection's readiness: unknown, immediate or agent-scoped. Its agents stay
 * ready only if provider, instance and readiness stay the same.
 */
export function setProviderDeliveryReadiness(attached: Attached, event: SocketEvent): void {
  const held = () => attached.provider && { provider: attached.provider, mode: attached.mode };
  const before = held();
  attached.step(event);
  const after = held();
  if (after !== undefined && keepsReadiness(before, after)) return;
  attached.ready.clear();
  attached.window.clear();
}

/** Makes agents ready. Call it only after the reply with their cursors was written, unless the peer uses none. */
export function markProviderAgentsDeliveryReady(attached: Attached, certificates: readonly Certificate[]): void {
  for (const { agent, cursor, skipped } of certificates) {
    attached.window.acknowledged(agent, cursor);
    attached.ready.step(agent, { type: 'cursor.sent', cursor, skipped });
  }
  attached.ready.store(certificates.map(({ agent }) => agent));
  attached.pagesToProbe = 0;
}

/** Older peers do not declare identities: all agents of the provider are ready once it is. */
export async function readyUndeclared(
  node: NodeState,
  attached: Attached,
  at: ProviderAt,
  known: ReadonlySet<string> = new Set(),
): Promise<void> {
  if (attached.mode !== 'immediate') return;
  const agents = (await node.bounded(agentsOf(node.engine, at))).filter((agent) => !known.has(agent));
  if (agents.length === 0) return;
  const certificates = await node.bounded(certify(node.engine, at, agents));
  if (attached.mode === 'immediate') markProviderAgentsDeliveryReady(attached, certificates);
}

/** Removes one agent from a connection, and its frames from the window. */
export function withdraw(attached: Attached, agent: string): void {
  attached.ready.step(agent, { type: 'agent.withdrawn' });
  attached.window.acknowledged(agent, Number.POSITIVE_INFINITY);
}

/**
 * Departures (rules 4, 8 and 10): how a provider leaves a connection. The database update that a departure requires is
 * first recorded in the node's own table, and removed from there only once it is done. The alarm retries failed ones.
 *
 * A socket that was never bound needs no update, and a late close event of a socket that is already gone changes
 * nothing.
 */
import { messageOf } from '../../domain/errors/catalogue.ts';
import { closeCodes } from '../../domain/provider/codes.ts';
import type { SocketEvent } from '../../machines/provider/provider-socket.machine.ts';
import { disconnectProvider, restoreProvider } from '../engine/providers.ts';
import type { Attached } from './attached.ts';
import { setProviderDeliveryReadiness } from './readiness.ts';
import type { Owed } from './records.ts';
import type { NodeState } from './state.ts';

/** Takes the provider from a connection, synchronously with the event that ended it. The database follows later. */
export function leave(node: NodeState, attached: Attached, event: SocketEvent): void {
  const { provider } = attached;
  setProviderDeliveryReadiness(attached, event);
  if (provider === undefined) return;
  node.records.owe({
    connection: attached.connection,
    provider: provider.name,
    instance: provider.instance,
    before: undefined,
  });
  node.records.unbind(attached.connection);
  node.watch(node.host.now() + node.limits.againMs);
  if (!attached.inbound.hasAnswers) return;
  node.answering.add(attached.connection);
  node.host.background(node.queue.push(async () => void node.answering.delete(attached.connection)));
}

/** Closes a socket from our side. */
export function closeSocket(
  node: NodeState,
  attached: Attached,
  type: 'socket.closed' | 'queue.overflowed',
  reason: keyof typeof closeCodes,
): void {
  if (type === 'queue.overflowed') node.journal.tell('socket.overloaded', node.names(attached));
  leave(node, attached, { type, at: node.host.now() });
  attached.socket.close(closeCodes[reason], reason.replaceAll('_', ' '));
  node.host.background(node.queue.push(() => settleOwed(node)));
}

/**
 * Whether the provider's departure from another connection is still being stored. That write can land after the provider
 * has reconnected, and the row then says offline until `settle` corrects it.
 */
export const isUnsettled = (node: NodeState, { connection }: Attached, provider: string): boolean =>
  node.records.owed().some((owed) => owed.provider === provider && owed.connection !== connection);

/**
 * Closes a bound connection whose provider the database has as offline. The database was restored under it, so the
 * sequences that both ends remember are wrong.
 */
export function closeForgotten(node: NodeState, attached: Attached): void {
  if (attached.provider === undefined || isUnsettled(node, attached, attached.provider.name)) return;
  node.journal.tell('provider.forgotten', node.names(attached));
  closeSocket(node, attached, 'socket.closed', 'register_again');
}

/**
 * Carries out the recorded departures and rollbacks. Runs in the queue. A departure waits for the answers of its
 * connection: it makes open invocations pending again, whose results would then be refused.
 */
export async function settleOwed(node: NodeState): Promise<void> {
  for (const owed of node.records.owed()) if (!node.answering.has(owed.connection)) await settle(node, owed);
}

/**
 * Carries out one recorded departure or rollback. If it fails, its record stays. The provider's row then describes its
 * current connection. Without one, it is offline and has the instance from before a registration that failed.
 */
export async function settle(node: NodeState, owed: Owed): Promise<void> {
  const at = { ...node.at(owed.provider), instance: owed.instance };
  const holder = node.holder(owed.provider);
  const instance = holder?.provider?.instance ?? owed.before?.instance ?? owed.instance;
  // An older peer does not declare its agents, so its ready ones may be offline.
  const agents = holder?.mode === 'agent_scoped' ? holder.ready.agents() : [];
  const bounded = (work: Promise<void>) => node.bounded(work, lateKey(owed));
  // A write that timed out may still take effect after this one. The record stays until that write has ended.
  const mayLand = node.late.has(lateKey(owed));
  node.freshBudget();
  try {
    await node.steps.at('departure.owed');
    if (holder !== undefined || instance !== owed.instance)
      await bounded(restoreProvider(node.engine, at, { instance, before: owed.before, agents }));
    if (holder === undefined) await bounded(disconnectProvider(node.engine, { ...at, instance }));
    // The next heartbeat is stored, because the restored load and time are old.
    else holder.project(null);
    await node.steps.at('departure.written');
  } catch (error) {
    node.journal.tell('provider.owed', { node: node.host.node, ...owed, before: undefined, reason: messageOf(error) });
    node.watch(node.host.now() + node.limits.againMs);
    return;
  }
  if (mayLand) return;
  node.records.discharge(owed);
  if (holder === undefined)
    node.journal.tell('provider.offline', { node: node.host.node, provider: owed.provider, instance: owed.instance });
}

export const lateKey = ({ connection, provider }: Pick<Owed, 'connection' | 'provider'>): string =>
  `${connection} ${provider}`;

/** After a reset there are no close events: a binding in the table without an attached socket has departed. */
export function closeOrphanedBindings(node: NodeState): void {
  for (const binding of node.records.bindings()) {
    const attached = node.sockets.get(binding.connection);
    if (attached?.provider?.name === binding.provider) continue;
    node.records.owe({ ...binding, before: undefined });
    node.records.unbind(binding.connection);
    if (attached === undefined) node.records.clearReady(binding.connection);
    else attached.ready.clear();
  }
}

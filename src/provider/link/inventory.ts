/**
 * Synchronizes a connection's inventory. Every agent of the roster is looked up or registered first; then one
 * authoritative list certifies them all.
 *
 * - A cursor is applied synchronously when its reply arrives, so that the next frame is checked against it.
 * - If the reply's cursor is below one that we had already acknowledged, that acknowledgement was not stored and is
 *   sent again.
 * - While the directory does not answer, no inventory is sent: a list that lacks an agent would take it offline.
 *   Agents that the peer has refused are not ours, so nothing waits for them.
 */
import { readAgentReply, readInventoryReply } from '../../domain/provider/link-frames.ts';
import type { InventoryFact } from '../../machines/provider/provider-link.machine.ts';
import type { Journal } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';
import type { Directory } from './ports.ts';
import type { Roster } from './roster.ts';
import type { Session, SessionPorts } from './session.ts';

interface InventoryServices extends Pick<SessionPorts, 'node' | 'deliveries'> {
  readonly directory: Directory;
  readonly roster: Roster;
  readonly journal: Journal;
  readonly tally: Tally;
}

type Resolved = { readonly kind: 'done' } | Extract<InventoryFact, { type: 'inventory.refused' | 'write.failed' }>;

/** The directory did not answer. */
const UNAVAILABLE = 'directory_unavailable';
const done: Resolved = { kind: 'done' };
const refused = (code: string, message: string) => ({ type: 'inventory.refused', code, message }) as const;

export async function syncInventory(
  services: InventoryServices,
  session: Session,
  signal: AbortSignal,
): Promise<InventoryFact> {
  const { roster, tally } = services;
  const refusedBefore = new Set(roster.refusals().map(({ agent }) => agent));
  for (const name of roster.unknown()) {
    const resolved = await resolve(services, session, name, signal);
    if (!('type' in resolved)) continue;
    if (resolved.type === 'inventory.refused' && resolved.code === UNAVAILABLE && refusedBefore.has(name)) continue;
    return resolved;
  }
  const agents = roster.members().map(({ agentId, name }) => ({ agent_id: agentId, name }));
  // The peer handles frames in order. Its reply includes acknowledgements sent before this request, but maybe not later
  // ones.
  const said = new Map(session.cursors().map(({ agentId, acked }) => [agentId, acked]));
  return session.ask({ v: 1, type: 'inventory.sync', agents }, (answer): InventoryFact => {
    if (!answer.ok) return refused(answer.code, answer.message);
    const reply = readInventoryReply(answer.data);
    if (reply === undefined) return refused('unreadable_reply', 'the reply to inventory.sync has not its shape');
    for (const { agent_id: agentId, delivery_ack_seq: cursor } of reply.cursors) {
      // After a skip, what was confirmed behind the skipped delivery can be acknowledged.
      const isSkipped = certify(services, session, agentId, cursor);
      if (isSkipped || cursor < (said.get(agentId) ?? 0)) acknowledgeAgain(services, session, agentId);
    }
    for (const { agent_id: agentId, code } of reply.rejected_agents) {
      const name = roster.nameOf(agentId);
      if (name !== undefined) refuse(services, name, code);
      session.ledger.forget(agentId);
    }
    tally.add('inventories');
    const { length: rejected } = reply.rejected_agents;
    return { type: 'inventory.replied', agents: agents.length - rejected, rejected, gaps: session.ledger.gaps() };
  });
}

/**
 * Looks an agent up. One without a location is bound to this node, one that does not exist is registered, and one that
 * belongs to another node or provider is refused.
 */
async function resolve(
  services: InventoryServices,
  session: Session,
  name: string,
  signal: AbortSignal,
): Promise<Resolved> {
  const { directory, roster, node } = services;
  const found = await directory.find({ name, signal });
  if (found.kind === 'unavailable') return refused(UNAVAILABLE, `${name}: ${found.code}`);
  if (found.kind === 'absent') return register(services, session, name);
  if (!found.isLocated) {
    const bound = await directory.bind({ name, signal });
    if (bound.kind === 'unavailable') return refused(UNAVAILABLE, `${name}: ${bound.code}`);
    if (bound.kind === 'refused') refuse(services, name, bound.code);
    else if (bound.provider !== node.provider.name) refuse(services, name, 'agent_provider_conflict');
    else roster.learn(name, bound.agentId);
    return done;
  }
  if (found.node !== node.nodeId) refuse(services, name, 'agent_location_conflict');
  else if (found.provider !== node.provider.name) refuse(services, name, 'agent_provider_conflict');
  else roster.learn(name, found.agentId);
  return done;
}

/** Registers an agent. The reply carries its cursor, so it is ready at once. The token in it is not kept. */
const register = (services: InventoryServices, session: Session, name: string): Promise<Resolved> =>
  session.ask({ v: 1, type: 'agent.register', name }, (answer): Resolved => {
    if (!answer.ok) {
      if (answer.code === 'provider_not_registered') return refused(answer.code, answer.message);
      refuse(services, name, answer.code);
      return done;
    }
    const reply = readAgentReply(answer.data);
    if (reply === undefined) return refused('unreadable_reply', 'the reply to agent.register has not its shape');
    services.roster.learn(name, reply.agentId);
    certify(services, session, reply.agentId, reply.cursor);
    return done;
  });

/** Returns whether the peer's cursor was ahead of ours. */
function certify(
  { roster, journal, tally, node, deliveries }: InventoryServices,
  session: Session,
  agentId: string,
  cursor: number,
): boolean {
  const agent = roster.nameOf(agentId);
  if (agent === undefined) return false;
  const seeded = session.ledger.seed(agentId, agent, cursor);
  if (seeded.kind !== 'unchanged') deliveries.certified?.({ agentId, agent, cursor });
  if (seeded.kind === 'seeded') journal.tell('link.agent-certified', { node: node.nodeId, agentId, cursor });
  if (seeded.kind !== 'skipped') return false;
  const { from, to } = seeded;
  tally.add('skipped', '', to - from + 1);
  journal.tell('link.skipped', { node: node.nodeId, agentId, from, to });
  return true;
}

function acknowledgeAgain({ roster, tally }: InventoryServices, session: Session, agentId: string): void {
  const agent = roster.nameOf(agentId);
  const held = session.cursors().find((each) => each.agentId === agentId);
  if (agent === undefined || held === undefined) return;
  tally.add('acks.again');
  session.acknowledge(agent, held.acked);
}

function refuse({ roster, journal, tally, node }: InventoryServices, agent: string, code: string): void {
  tally.add('agents.refused', code);
  if (roster.refuse(agent, code)) journal.tell('link.agent-refused', { node: node.nodeId, agent, code });
}

/** Stuck cursors (rule 7): finds them, and records what an operator or a node skips. */
import { DEFAULT_PROVIDER } from '../../domain/provider/names.ts';
import { word } from '../../domain/terminal-text.ts';
import { listed, type Row, type Statement, sql } from '../storage/port.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { awaitsResuming } from './restored.ts';
import { lookAgain } from './retention.ts';

export interface Stuck {
  readonly agent: string;
  readonly agentId: string;
  readonly seq: number;
  /** Number of unacknowledged deliveries, including that one. */
  readonly waiting: number;
  /** A restore has given it a new id, and it has not been resumed. */
  readonly isRestored: boolean;
}

const stuckOf = (row: Row): Omit<Stuck, 'isRestored'> => ({
  agent: String(row.name),
  agentId: String(row.id),
  seq: Number(row.stuck_seq),
  waiting: Number(row.waiting),
});

/** Assignment for an agent that becomes ready. If it was stuck because it was sent nothing, that mark no longer holds. */
export const unstuckIfUnsent: Statement = sql`stuck_seq = (SELECT d.seq FROM deliveries d
  WHERE (d.workspace_id, d.agent_id, d.seq) = (agents.workspace_id, agents.id, agents.stuck_seq) AND d.status <> 'queued')`;

/**
 * Marks the agents of a connected provider whose next delivery has been unacknowledged for `stuckMs`, whether it was sent
 * or not, and returns the ones that are new. The time starts when the delivery was posted or sent, the provider connected,
 * the agent was bound or became ready, or its cursor moved, whichever was last.
 * As in `hasElapsed`, a start that lies as far in the future counts too, because the clock was set back.
 * @param connectedAt in milliseconds
 */
export async function markStuck(engine: Engine, at: ProviderAt, connectedAt: number): Promise<readonly Stuck[]> {
  // This is read first, so that an idle node writes nothing.
  const behind = await engine.storage.query(
    sql`SELECT id FROM agents WHERE +workspace_id = ${at.workspace} AND location_node_id = ${at.node}
      AND provider_name = ${at.provider} AND released_at IS NULL AND delivery_seq > delivery_ack_seq
      AND stuck_seq IS NOT delivery_ack_seq + 1`,
  );
  if (behind.length === 0) return [];
  const stuckSeconds = Math.floor(engine.limits.stuckMs / 1000);
  const [rows = []] = await engine.storage.batch([
    sql`UPDATE agents SET stuck_seq = next.seq, stuck_since = min(now, max(sent, connected, ready, moved)) FROM (
        SELECT a.id, d.seq, ${seconds(engine)} AS now, coalesce(d.delivered_at, d.created_at) AS sent,
          ${Math.floor(connectedAt / 1000)} AS connected, coalesce(a.last_seen_at, 0) AS ready,
          coalesce(p.acked_at, p.dead_lettered_at, 0) AS moved
        FROM json_each(${listed(behind.map(({ id }) => id))}) j CROSS JOIN agents a ON a.id = j.value
          CROSS JOIN deliveries d ON (d.workspace_id, d.agent_id, d.seq) = (a.workspace_id, a.id, a.delivery_ack_seq + 1)
          LEFT JOIN deliveries p ON (p.workspace_id, p.agent_id, p.seq) = (a.workspace_id, a.id, a.delivery_ack_seq)
        WHERE d.status IN ('queued', 'delivered') AND a.stuck_seq IS NOT d.seq) next
      WHERE agents.id = next.id
        AND min(abs(now - sent), abs(now - connected), abs(now - ready), abs(now - moved)) > ${stuckSeconds}
      RETURNING id, name, stuck_seq, delivery_seq - delivery_ack_seq AS waiting, ${awaitsResuming} AS restored`,
  ]);
  return rows.map((row) => ({ ...stuckOf(row), isRestored: row.restored === 1 }));
}

/**
 * Marks agents that a provider lists although they are not bound to it, if a message waits and they are on no connected
 * node. Returns the ones that are new. A mark from the time when the agent's node was connected is replaced, because
 * its warning named another cause.
 */
export async function markListedUnbound(
  engine: Engine,
  at: ProviderAt,
  ids: readonly string[],
): Promise<readonly (Omit<Stuck, 'isRestored'> & { readonly advice: string })[]> {
  if (ids.length === 0) return [];
  const itsNode = sql`FROM nodes WHERE nodes.id = location_node_id`;
  const [rows = []] = await engine.storage.batch([
    sql`UPDATE agents SET stuck_seq = delivery_ack_seq + 1, stuck_since = ${seconds(engine)}
      WHERE id IN (SELECT value FROM json_each(${listed(ids)})) AND +workspace_id = ${at.workspace}
        AND delivery_seq > delivery_ack_seq AND NOT EXISTS (SELECT 1 ${itsNode} AND nodes.status = 'online')
        AND (stuck_seq IS NOT delivery_ack_seq + 1 OR stuck_since < (SELECT last_heartbeat_at ${itsNode}))
      RETURNING id, name, stuck_seq, delivery_seq - delivery_ack_seq AS waiting, (SELECT nodes.name ${itsNode}) AS bound_to,
        (SELECT nodes.name FROM nodes WHERE nodes.id = ${at.node}) AS listed_by`,
  ]);
  return rows.map((row) => ({ ...stuckOf(row), advice: bindingAdvice(row, at.provider) }));
}

/** When a node connects again, removes the marks that its agents got while it was offline. They would hide a later warning. */
export async function unstuckOnReturn(engine: Engine, node: string, offlineSince: number): Promise<void> {
  await engine.storage.batch([
    sql`UPDATE agents SET stuck_seq = NULL
      WHERE location_node_id = ${node} AND released_at IS NULL AND stuck_seq NOT NULL AND stuck_since >= ${offlineSince}`,
  ]);
}

/** The request after which the provider's next inventory is accepted for this agent. */
function bindingAdvice({ name, bound_to: other, listed_by: here }: Row, provider: string): string {
  const curl = (options: string, node: unknown, rest = ''): string =>
    `curl -H 'Authorization: Bearer KEY' ${options} ${word(`URL/v1/nodes/${encodeURIComponent(String(node))}${rest}`)}`;
  if (other !== null)
    return `this node lists the agent, but the agent is bound to the offline node ${other}. Only if that node is gone for good, remove it: ${curl('-X DELETE', other)}`;
  const query = provider === DEFAULT_PROVIDER ? '' : `?provider=${encodeURIComponent(provider)}`;
  const body = word(JSON.stringify({ agent_name: name }));
  return `this node lists the agent, but the agent is not bound to it. To bind it: ${curl(`-d ${body}`, here, `/agents${query}`)}`;
}

export type SkipOutcome =
  { readonly outcome: 'skipped'; readonly event: string } | { readonly outcome: 'refused'; readonly why: string };

/**
 * Dead-letters an agent's deliveries from `seq` to `through`, moves its cursor there and records that, in one batch.
 * They must begin right after the cursor, so that no gap is left and a repeated request skips nothing more. While the
 * agent is online they must have been sent: its connection would miss them in the sequence.
 */
export async function skipDeliveries(
  engine: Engine,
  request: { readonly agent: string; readonly seq: number; readonly through: number; readonly detail: object },
): Promise<SkipOutcome> {
  const { agent, seq, through, detail } = request;
  const event = engine.newId('ev');
  const now = seconds(engine);
  const isRecorded = sql`EXISTS (SELECT 1 FROM workspace_events WHERE id = ${event})`;
  const waiting = sql`agent_id = ${agent} AND seq <= ${through} AND status IN ('queued', 'delivered')`;
  const [recorded, , , , [row] = []] = await engine.storage.batch([
    sql`INSERT INTO workspace_events (id, workspace_id, type, subject, detail, created_at)
      SELECT ${event}, a.workspace_id, 'delivery.skipped', a.id, ${JSON.stringify({ seq, through, ...detail })}, ${now}
      FROM agents a JOIN deliveries d ON (d.workspace_id, d.agent_id, d.seq) = (a.workspace_id, a.id, ${through})
      WHERE a.id = ${agent} AND a.delivery_ack_seq + 1 = ${seq}
        AND (a.status = 'offline' OR d.status <> 'queued') RETURNING id`,
    lookAgain(sql`FROM deliveries d WHERE ${waiting}`),
    sql`UPDATE deliveries SET status = 'dead_lettered', dead_lettered_at = ${now}, last_dispatch_error = 'skipped'
      WHERE ${waiting} AND ${isRecorded}`,
    sql`UPDATE agents SET skipped_seqs = skipped_seqs + ${through - seq + 1}, delivery_ack_seq = ${through}
      WHERE id = ${agent} AND ${isRecorded}`,
    sql`SELECT delivery_ack_seq + 1 AS next, delivery_seq AS last FROM agents WHERE id = ${agent}`,
  ]);
  if (recorded?.length === 1) return { outcome: 'skipped', event };
  const field = through === seq ? 'seq' : 'through';
  if (seq !== row?.next) return { outcome: 'refused', why: `seq: the delivery after the cursor is ${row?.next}` };
  if (through > Number(row.last)) return { outcome: 'refused', why: `${field}: the last delivery is ${row.last}` };
  return { outcome: 'refused', why: `${field}: has not been sent yet, and the agent is online` };
}

/**
 * Records that a node cannot pass a delivery on. Earlier ones may still be open, so the cursor stays: the acknowledgement
 * that covers the delivery dead-letters it. Returns the event, or undefined if the delivery has ended or was recorded before.
 */
export async function recordUndeliverable(
  engine: Engine,
  { agent, seq, detail }: { readonly agent: string; readonly seq: number; readonly detail: object },
): Promise<string | undefined> {
  const event = engine.newId('ev');
  const now = seconds(engine);
  const open = sql`agent_id = ${agent} AND seq = ${seq} AND status IN ('queued', 'delivered')
    AND dead_lettered_at IS NULL`;
  const [recorded] = await engine.storage.batch([
    sql`INSERT INTO workspace_events (id, workspace_id, type, subject, detail, created_at)
      SELECT ${event}, workspace_id, 'delivery.skipped', agent_id,
        json_set(${JSON.stringify({ seq, through: seq, ...detail })}, '$.message_id', message_id), ${now}
      FROM deliveries WHERE ${open} RETURNING id`,
    sql`UPDATE deliveries SET dead_lettered_at = ${now} WHERE ${open}`,
  ]);
  return recorded?.length === 1 ? event : undefined;
}

/**
 * Determines the cursors that a reply reports (rule 7). Expired rows are dead-lettered first, unless an older one is
 * still to be acknowledged: a peer would miss them in the sequence. Then the cursor moves over the contiguous prefix of
 * rows that can no longer be sent, which are counted as skipped. It never moves back.
 */
import { settled } from '../../domain/provider/cursors.ts';
import { numberIn, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { isAgentOf } from './agents.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';

export interface Certificate {
  readonly agent: string;
  /** The authoritative `delivery_ack_seq`. */
  readonly cursor: number;
  readonly skipped: number;
}

const lowestActive = sql`(SELECT min(d.seq) FROM deliveries d
  WHERE d.agent_id = agents.id AND d.seq > agents.delivery_ack_seq AND d.status IN ('queued', 'delivered'))`;
const settledSeq = sql`coalesce(${lowestActive} - 1, delivery_seq)`;

/** Builds three statements for the caller's batch. `ids` is a JSON list. */
export function certifying(engine: Engine, at: ProviderAt, ids: string): readonly Statement[] {
  const members = sql`id IN (SELECT value FROM json_each(${ids})) AND ${isAgentOf(at)}`;
  const now = seconds(engine);
  return [
    sql`UPDATE deliveries SET status = 'dead_lettered', dead_lettered_at = ${now}, last_dispatch_error = 'expired'
      WHERE id IN (SELECT d.id FROM json_each(${ids}) j CROSS JOIN deliveries d ON d.agent_id = j.value
        AND d.status IN ('queued', 'delivered') AND d.seq < coalesce((
          SELECT kept.seq FROM deliveries kept WHERE kept.agent_id = j.value AND kept.status IN ('queued', 'delivered')
            AND (kept.expires_at IS NULL OR kept.expires_at > ${now}) ORDER BY kept.seq LIMIT 1),
          ${Number.MAX_SAFE_INTEGER}))`,
    sql`SELECT id, delivery_ack_seq, delivery_seq, ${lowestActive} AS lowest FROM agents WHERE ${members}`,
    sql`UPDATE agents SET skipped_seqs = skipped_seqs + ${settledSeq} - delivery_ack_seq,
        delivery_ack_seq = ${settledSeq}
      WHERE ${members} AND ${settledSeq} > delivery_ack_seq`,
  ];
}

/** Reads the results of `certifying`. */
export const certificates = (results: readonly (readonly Row[])[]): readonly Certificate[] =>
  (results[1] ?? []).map((row) => {
    const position = settled({
      cursor: numberIn(row, 'delivery_ack_seq') ?? 0,
      lowestActive: numberIn(row, 'lowest'),
      highWater: numberIn(row, 'delivery_seq') ?? 0,
    });
    return { agent: textIn(row, 'id') ?? '', ...position };
  });

/** Certifies identities outside of an inventory: for a single register or recover. */
export async function certify(
  engine: Engine,
  at: ProviderAt,
  agents: readonly string[],
): Promise<readonly Certificate[]> {
  return certificates(await engine.storage.batch(certifying(engine, at, JSON.stringify(agents))));
}

/** Lists all agents of a provider that does not use cursors (an older peer). They are all ready once it registers. */
export async function agentsOf(engine: Engine, at: ProviderAt): Promise<readonly string[]> {
  const rows = await engine.storage.query(
    sql`SELECT a.id FROM agents a JOIN agent_node_bindings b
        ON b.agent_id = a.id AND b.node_id = a.location_node_id AND b.status = 'active'
      WHERE a.workspace_id = ${at.workspace} AND a.location_node_id = ${at.node} AND a.provider_name = ${at.provider}
        AND a.released_at IS NULL`,
  );
  return rows.map((row) => textIn(row, 'id') ?? '');
}

/**
 * Acknowledgements (rule 7). An ack is cumulative, counts only for agents of the acknowledging provider, and never
 * moves a cursor back. An ack is dropped and logged if it is above the highest row that was marked delivered or
 * written on the acknowledging connection, or above the agent's last delivery. The acks of an offline provider do not
 * count: after a restore, its connection still has the numbers of the replaced database.
 *
 * Cursor and rows change in one batch. Acks that were waiting together share it.
 */
import { listed, type Row, type Statement, sql } from '../storage/port.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { onlineProvider } from './providers.ts';
import { lookAgain } from './retention.ts';

export interface Ack {
  /** Name of the agent. */
  readonly agent: string;
  readonly upTo: number;
  /** Highest sequence written under this name on the acknowledging connection. */
  readonly written: number;
  /**
   * Id of the agent that `written` refers to, or null if nothing was written. Another agent may have the name by now,
   * and `written` does not count for it.
   */
  readonly writtenTo: string | null;
}

export interface AckOutcome {
  /** Id and cursor of each acknowledged agent. */
  readonly cursors: readonly { readonly agent: string; readonly cursor: number }[];
  readonly beyond: readonly { readonly agent: string; readonly upTo: number; readonly cursor: number }[];
  /** Names that belong to no agent of this provider. */
  readonly unknown: readonly string[];
  readonly isOnline: boolean;
}

/** The acks for agents of this provider. CROSS JOIN fixes the join order, so that each name is looked up once. */
const knownAcks = (at: ProviderAt, acks: readonly Ack[]): Statement =>
  sql`SELECT a.id, a.name, a.delivery_ack_seq AS cursor, a.delivery_seq AS last, j.value ->> 'upTo' AS up_to,
      CASE WHEN j.value ->> 'writtenTo' = a.id THEN j.value ->> 'written' ELSE 0 END AS written
    FROM json_each(${listed(acks)}) j CROSS JOIN agents a
      ON a.workspace_id = ${at.workspace} AND a.name = j.value ->> 'agent' AND a.released_at IS NULL
    WHERE +a.location_node_id = ${at.node} AND +a.provider_name = ${at.provider}`;

/**
 * Builds five statements for the caller's batch. Of several acks for one agent, the highest valid one counts.
 * @param assumeOnline Ignores the provider's row, which a late write may have set offline by mistake.
 */
export function acknowledging(
  engine: Engine,
  at: ProviderAt,
  acks: readonly Ack[],
  assumeOnline = false,
): readonly Statement[] {
  const known = knownAcks(at, acks);
  const online = assumeOnline ? sql`SELECT 1` : onlineProvider(at);
  const covered = sql`FROM (SELECT DISTINCT id, cursor FROM (${known})) k
    CROSS JOIN deliveries d ON d.agent_id = k.id AND d.seq <= k.cursor AND d.status IN ('queued', 'delivered')`;
  return [
    sql`WITH k AS MATERIALIZED (${known})
      UPDATE agents SET delivery_ack_seq = valid.up_to FROM (
        SELECT id, max(up_to) AS up_to FROM k WHERE cursor < up_to AND up_to <= last AND (written >= up_to OR EXISTS (
          SELECT 1 FROM deliveries d WHERE d.workspace_id = ${at.workspace} AND d.agent_id = k.id
            AND d.seq >= k.up_to AND d.status IN ('delivered', 'acked') LIMIT 1))
        GROUP BY id) valid
      WHERE agents.id = valid.id AND EXISTS (${online})`,
    lookAgain(covered),
    // A delivery that its node could not pass on has its `dead_lettered_at` already.
    sql`UPDATE deliveries SET acked_at = ${seconds(engine)},
        status = iif(dead_lettered_at IS NULL, 'acked', 'dead_lettered'),
        last_dispatch_error = iif(dead_lettered_at IS NULL, last_dispatch_error, 'skipped')
      WHERE id IN (SELECT d.id ${covered})`,
    sql`SELECT DISTINCT id, name, cursor FROM (${known})`,
    online,
  ];
}

/** Reads the results of `acknowledging`. */
export function ackOutcome(acks: readonly Ack[], [, , , rows = [], online]: readonly (readonly Row[])[]): AckOutcome {
  const agents = new Map(rows.map((row) => [String(row.name), { agent: String(row.id), cursor: Number(row.cursor) }]));
  return {
    cursors: [...agents.values()],
    beyond: acks.flatMap(({ agent, upTo }) => {
      const cursor = agents.get(agent)?.cursor ?? upTo;
      return upTo > cursor ? [{ agent, upTo, cursor }] : [];
    }),
    unknown: [...new Set(acks.map((ack) => ack.agent))].filter((name) => !agents.has(name)),
    isOnline: online?.length === 1,
  };
}

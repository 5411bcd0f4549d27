/**
 * Reads and marks the rows that are due for a socket (rules 6 and 7). The page query joins the agent's current row, so
 * it leaves out rows that were acknowledged, and agents that were released or moved to another provider.
 */
import type { DeliverFrame, DeliveryMode } from '../../domain/provider/server-frames.ts';
import { listed, numberIn, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';

export interface DueRow {
  readonly id: string;
  readonly agent: string;
  readonly seq: number;
  readonly queued: boolean;
  readonly frame: DeliverFrame;
}

export interface Wanted {
  readonly agent: string;
  /** Only rows above this sequence and above the agent's cursor are wanted. */
  readonly after: number;
  /** Whether delivered rows are wanted too, not only queued ones. */
  readonly again: boolean;
}

/** Like `isAgentOf`, for a join in which `agents` is `a`. */
const atLocation = (at: ProviderAt): Statement =>
  sql`+a.workspace_id = ${at.workspace} AND +a.location_node_id = ${at.node} AND +a.provider_name = ${at.provider}
    AND a.released_at IS NULL`;

/** The due rows of one agent. Undefined if it has some, but the page had no room for them. */
export type Page = readonly DueRow[] | undefined;

/**
 * Reads the due rows of each wanted agent in ascending order, in one round trip: at most `rows` in all, and none after
 * the one that reaches `pageBytes`. The same batch first runs the `riding` statements (waiting acknowledgements) and
 * marks the previous page (`written`) as delivered.
 */
export async function duePage(
  engine: Engine,
  at: ProviderAt,
  asked: {
    readonly wanted: readonly Wanted[];
    readonly rows: number;
    readonly written: readonly string[];
    readonly riding: readonly Statement[];
  },
): Promise<{ readonly pages: readonly Page[]; readonly riding: readonly (readonly Row[])[] }> {
  const { wanted, rows, written } = asked;
  const share = Math.max(1, Math.floor(rows / wanted.length));
  const read = selectDue(engine, at, wanted, share);
  const writes = [...asked.riding, ...(written.length > 0 ? [deliveredMark(engine, written)] : [])];
  const results =
    writes.length === 0 ? [await engine.storage.query(read)] : await engine.storage.batch([...writes, read]);
  const pages = new Map<string, DueRow[] | undefined>(wanted.map(({ agent }) => [agent, []]));
  for (const row of results.at(-1) ?? []) {
    const agent = String(row.agent_id);
    if (row.data !== null) pages.get(agent)?.push(dueRow(row));
    else if (pages.get(agent)?.length === 0) pages.set(agent, undefined);
  }
  return { pages: [...pages.values()], riding: results.slice(0, asked.riding.length) };
}

/**
 * Selects up to `share` due rows of each wanted agent. Rows beyond the byte limit come without `data`. `octet_length` does
 * not load the text that it measures.
 */
const selectDue = (engine: Engine, at: ProviderAt, wanted: readonly Wanted[], share: number): Statement =>
  sql`SELECT id, seq, status, mode, message_id, agent_id, agent_name, type, created_at,
      CASE WHEN ahead < ${engine.limits.pageBytes} THEN (SELECT data FROM messages WHERE rowid = message_row) END AS data
    FROM (SELECT *, sum(bytes) OVER (ORDER BY turn, seq) - bytes AS ahead FROM (
      SELECT j.key AS turn, d.id, d.seq, d.status, d.mode, d.message_id, d.agent_id, a.name AS agent_name, m.type,
        m.created_at, m.rowid AS message_row, octet_length(m.data) AS bytes
      FROM json_each(${listed(wanted)}) j CROSS JOIN agents a ON a.id = j.value ->> 'agent'
        CROSS JOIN deliveries d ON d.rowid IN (SELECT d.rowid FROM deliveries d WHERE d.agent_id = a.id
          AND d.seq > max(a.delivery_ack_seq, j.value ->> 'after') AND d.status IN ('queued', 'delivered')
          AND (j.value ->> 'again' = 1 OR d.status = 'queued') ORDER BY d.seq LIMIT ${share})
        CROSS JOIN messages m ON m.id = d.message_id
      WHERE ${atLocation(at)}))
    ORDER BY turn, seq`;

const dueRow = (row: Row): DueRow => {
  const agent = textIn(row, 'agent_id') ?? '';
  const seq = numberIn(row, 'seq') ?? 0;
  const id = textIn(row, 'id') ?? '';
  return {
    id,
    agent,
    seq,
    queued: textIn(row, 'status') === 'queued',
    frame: deliverFrame({
      delivery: id,
      agent,
      name: textIn(row, 'agent_name') ?? '',
      message: textIn(row, 'message_id') ?? '',
      seq,
      mode: textIn(row, 'mode') ?? 'wait',
      type: textIn(row, 'type') ?? '',
      data: textIn(row, 'data') ?? 'null',
      createdAt: Number(row.created_at),
    }),
  };
};

export const deliverFrame = (row: {
  delivery: string;
  agent: string;
  name: string;
  message: string;
  seq: number;
  mode: string;
  type: string;
  /** JSON text. */
  data: string;
  /** Unix seconds. */
  createdAt: number;
}): DeliverFrame => ({
  v: 1,
  type: 'deliver',
  delivery_id: row.delivery,
  agent_id: row.agent,
  agent: row.name,
  msg_id: row.message,
  seq: row.seq,
  mode: row.mode === 'steer' ? 'steer' : ('wait' satisfies DeliveryMode),
  payload: { type: row.type, data: JSON.parse(row.data) },
  created_at: row.createdAt,
});

/** For each wanted agent that has a due row: the sequence of the first one, and of its last row of all. One query. */
export async function dueRanges(
  engine: Engine,
  wanted: readonly Wanted[],
): Promise<ReadonlyMap<string, { readonly first: number; readonly last: number }>> {
  const rows = await engine.storage.query(
    sql`SELECT a.id, a.delivery_seq AS last, (SELECT d.seq FROM deliveries d WHERE d.agent_id = a.id
          AND d.seq > j.value ->> 'after' AND d.status IN ('queued', 'delivered')
          AND (j.value ->> 'again' = 1 OR d.status = 'queued') ORDER BY d.seq LIMIT 1) AS first
      FROM json_each(${listed(wanted)}) j CROSS JOIN agents a ON a.id = j.value ->> 'agent'
      WHERE a.delivery_seq > a.delivery_ack_seq`,
  );
  const due = rows.filter(({ first }) => first !== null);
  return new Map(due.map(({ id, first, last }) => [String(id), { first: Number(first), last: Number(last) }]));
}

export interface Standing {
  readonly cursor: number;
  /** Whether it has a row above its cursor. */
  readonly isWaiting: boolean;
  /** The sequence of its first queued row among the wanted ones. */
  readonly firstQueued: number | undefined;
}

/** Reads those of the agents that still belong to this provider, by id. */
export async function standingOf(
  engine: Engine,
  at: ProviderAt,
  wanted: readonly Wanted[],
): Promise<ReadonlyMap<string, Standing>> {
  // The wider test of the status lets SQLite use the partial index `deliveries_active`.
  const rows = await engine.storage.query(
    sql`SELECT a.id, a.delivery_ack_seq AS cursor, a.delivery_seq > a.delivery_ack_seq AS waiting,
        CASE WHEN a.delivery_seq > a.delivery_ack_seq THEN (SELECT d.seq FROM deliveries d WHERE d.agent_id = a.id
          AND d.seq > max(a.delivery_ack_seq, j.value ->> 'after') AND d.status IN ('queued', 'delivered')
          AND d.status = 'queued' ORDER BY d.seq LIMIT 1) END AS queued
      FROM json_each(${listed(wanted)}) j CROSS JOIN agents a ON a.id = j.value ->> 'agent' WHERE ${atLocation(at)}`,
  );
  return new Map(
    rows.map(({ id, cursor, waiting, queued }) => [
      String(id),
      { cursor: Number(cursor), isWaiting: waiting === 1, firstQueued: queued === null ? undefined : Number(queued) },
    ]),
  );
}

/** Marks a page as delivered in one write. Rows that are no longer queued do not change. */
export async function markDelivered(engine: Engine, ids: readonly string[]): Promise<void> {
  await engine.storage.batch([deliveredMark(engine, ids)]);
}

export const deliveredMark = (engine: Engine, ids: readonly string[]): Statement =>
  marking(engine, sql`SELECT value FROM json_each(${listed(ids)})`);

/** Marks as delivered the queued rows among those whose ids the statement `ids` selects. */
const marking = (engine: Engine, ids: Statement): Statement =>
  sql`UPDATE deliveries SET status = 'delivered', delivered_at = ${seconds(engine)},
      dispatch_attempts = dispatch_attempts + 1, last_dispatch_error = NULL, next_attempt_at = NULL
    WHERE id IN (${ids}) AND status = 'queued'`;

/** Records why rows are still queued. */
export const refusedMark = (
  engine: Engine,
  refused: readonly { readonly id: string; readonly reason: string }[],
): Statement =>
  sql`UPDATE deliveries SET dispatch_attempts = dispatch_attempts + 1, last_dispatch_error = j.value ->> 'reason',
      next_attempt_at = ${seconds(engine) + Math.ceil(engine.limits.retryMs / 1000)}
    FROM json_each(${listed(refused)}) j WHERE deliveries.id = j.value ->> 'id' AND deliveries.status = 'queued'`;

export interface Unacknowledged {
  readonly agent: string;
  readonly seq: number;
  readonly bytes: number;
}

/**
 * Rows that were written, up to `upTo` of each agent, and are not acknowledged yet. Those up to `sent` are marked as
 * delivered first, because the node may have lost its memory before it could.
 */
export async function unacknowledged(
  engine: Engine,
  written: readonly { readonly agent: string; readonly sent: number; readonly upTo: number }[],
  limit: number,
): Promise<readonly Unacknowledged[]> {
  const [, rows = []] = await engine.storage.batch([
    marking(
      engine,
      sql`SELECT d.id FROM json_each(${listed(written)}) j CROSS JOIN deliveries d ON d.agent_id = j.value ->> 'agent'
        AND d.seq <= j.value ->> 'sent' AND d.status IN ('queued', 'delivered')`,
    ),
    sql`SELECT d.agent_id, d.seq, octet_length(m.data) + 300 AS bytes
      FROM json_each(${listed(written)}) j JOIN agents a ON a.id = j.value ->> 'agent'
        JOIN deliveries d ON d.agent_id = a.id AND d.seq > a.delivery_ack_seq AND d.seq <= j.value ->> 'upTo'
          AND d.status IN ('queued', 'delivered')
        JOIN messages m ON m.id = d.message_id
      WHERE d.status = 'delivered' LIMIT ${limit}`,
  ]);
  return rows.map((row) => ({
    agent: textIn(row, 'agent_id') ?? '',
    seq: numberIn(row, 'seq') ?? 0,
    bytes: numberIn(row, 'bytes') ?? 0,
  }));
}

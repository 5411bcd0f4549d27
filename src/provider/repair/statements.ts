/**
 * The SQL that repairs agents whose provider was wrongly set to `default`. The same statements run directly on a SQLite
 * file or, with their values written into them, on D1. They read no token, message body or name, and the only column of
 * the plane that they change is `agents.provider_name`.
 */
import { type Statement, sql, type Value } from '../storage/port.ts';

/** A heartbeat up to this many seconds old is fresh (docs/reference/provider-protocol.md, rule 8). */
const FRESH_S = sql`45`;

/**
 * The time by which heartbeats are judged, in unix seconds, if the database is a copy. Null means the database's own
 * clock when the statement runs: in a live database, heartbeats continue while a person reads what to type or run.
 */
export type JudgedAt = number | null;
const timeOf = (now: JudgedAt): Statement => sql`coalesce(${now}, unixepoch())`;

const POISONED = sql`'default'`;
const CORRECT_PROVIDER = sql`'broker'`;

const isServing = (provider: Statement, now: JudgedAt): Statement =>
  sql`EXISTS (SELECT 1 FROM node_providers p WHERE p.workspace_id = a.workspace_id AND p.node_id = n.id
     AND p.name = ${provider} AND p.status = 'online' AND ${timeOf(now)} - p.last_heartbeat_at BETWEEN 0 AND ${FRESH_S})`;

/**
 * An unreleased agent with the provider `default`, bound to a node of role broker that has a live `broker` provider and
 * no live `default` one.
 */
const candidates = (now: JudgedAt): Statement => sql`agents a
  JOIN nodes n ON n.id = a.location_node_id AND n.workspace_id = a.workspace_id AND n.role = 'broker'
  JOIN agent_node_bindings b ON b.agent_id = a.id AND b.node_id = n.id AND b.status = 'active'
  WHERE a.provider_name = ${POISONED} AND a.location_type = 'via_node' AND a.released_at IS NULL
    AND ${isServing(CORRECT_PROVIDER, now)} AND NOT ${isServing(POISONED, now)}`;

const active = sql`d.status IN ('queued', 'delivered')`;
const among = (where: Statement, what = sql`count(*)`): Statement =>
  sql`(SELECT ${what} FROM deliveries d WHERE d.workspace_id = a.workspace_id AND d.agent_id = a.id AND ${active} AND ${where})`;
const above = sql`d.seq > a.delivery_ack_seq`;

/** The reported columns of an agent: only ids and numbers. */
const reportedColumns = (now: JudgedAt): Statement =>
  sql`a.id AS agent_id, a.workspace_id AS workspace_id, a.location_node_id AS node_id,
  a.delivery_ack_seq AS cursor, ${among(above)} AS above, ${among(above, sql`min(d.seq)`)} AS lowest,
  ${among(above, sql`max(d.seq)`)} AS highest,
  ${among(sql`${above} AND d.expires_at IS NOT NULL AND d.expires_at <= ${timeOf(now)}`)} AS expired,
  ${among(sql`d.seq <= a.delivery_ack_seq`)} AS hidden`;

export const survey = (now: JudgedAt): Statement =>
  sql`SELECT ${reportedColumns(now)} FROM ${candidates(now)} ORDER BY a.workspace_id, a.id`;

/** The repair's own tables. A snapshot's rows are written only once, and so is each kind of change to a row. */
const makeTables: readonly Statement[] = [
  sql`CREATE TABLE IF NOT EXISTS repair_snapshots (snapshot_id TEXT NOT NULL, agent_id TEXT NOT NULL,
    workspace_id TEXT NOT NULL, node_id TEXT NOT NULL, location_type TEXT NOT NULL, provider_name TEXT NOT NULL,
    delivery_ack_seq INTEGER NOT NULL, taken_at INTEGER NOT NULL, PRIMARY KEY (snapshot_id, agent_id))`,
  sql`CREATE TABLE IF NOT EXISTS repair_changes (snapshot_id TEXT NOT NULL, agent_id TEXT NOT NULL, kind TEXT NOT NULL,
    run_id TEXT NOT NULL, changed_at INTEGER NOT NULL, PRIMARY KEY (snapshot_id, agent_id, kind))`,
];

/** Finds out whether the repair's tables exist. Without them no other statement may run. */
export const findTables = (): Statement =>
  sql`SELECT name FROM sqlite_master WHERE type = 'table' AND name IN ('repair_snapshots', 'repair_changes')`;

export interface Run {
  readonly snapshot: string;
  /** A new id for every run. It marks the changes that this run made. */
  readonly run: string;
  readonly now: JudgedAt;
}

export interface ApprovedRun extends Run {
  readonly approvedAs: string;
}

/** Reads how far a snapshot got. Always returns one row. */
export const standing = (snapshot: string): Statement =>
  sql`SELECT (SELECT count(*) FROM repair_audit WHERE snapshot_id = ${snapshot} AND step = 'snapshot') AS taken,
    (SELECT count(*) FROM repair_snapshots WHERE snapshot_id = ${snapshot}) AS rows,
    (SELECT count(*) FROM repair_changes WHERE snapshot_id = ${snapshot} AND kind = 'applied') AS applied,
    (SELECT count(*) FROM repair_changes WHERE snapshot_id = ${snapshot} AND kind = 'restored') AS restored`;

/** The newest snapshot that was not applied yet. A run without a snapshot id continues with it. */
export const openSnapshot = (): Statement =>
  sql`SELECT a.snapshot_id AS snapshot FROM repair_audit a WHERE a.step = 'snapshot'
      AND NOT EXISTS (SELECT 1 FROM repair_audit c WHERE c.snapshot_id = a.snapshot_id AND c.step = 'apply')
    ORDER BY a.created_at DESC, a.id DESC LIMIT 1`;

type Step = 'apply' | 'rollback';
const auditId = (step: Step, { run }: Run): string => `${step}:${run}`;
/** A person may run written SQL again much later. The audit row, last in its batch, shows that it already ran. */
const isFirst = (step: Step, of: Run): Statement =>
  sql`NOT EXISTS (SELECT 1 FROM repair_audit WHERE id = ${auditId(step, of)})`;

/** Writes the audit row of a step, with the number of this run's changes of that kind. */
const audit = (step: Step, of: ApprovedRun, kind: Statement): Statement =>
  sql`INSERT OR IGNORE INTO repair_audit (id, run_id, step, snapshot_id, approved_as, rows_changed, created_at)
    VALUES (${auditId(step, of)}, ${of.run}, ${step}, ${of.snapshot}, ${of.approvedAs},
      (SELECT count(*) FROM repair_changes WHERE snapshot_id = ${of.snapshot} AND run_id = ${of.run} AND kind = ${kind}),
      ${timeOf(of.now)})
    RETURNING rows_changed AS rows`;

/** Takes the snapshot. If it exists already, nothing is written. The last statement returns its rows. */
export const takeSnapshot = ({ snapshot, run, now }: Run): readonly Statement[] => [
  ...makeTables,
  sql`INSERT OR IGNORE INTO repair_snapshots (snapshot_id, agent_id, workspace_id, node_id, location_type, provider_name,
      delivery_ack_seq, taken_at)
    SELECT ${snapshot}, a.id, a.workspace_id, a.location_node_id, a.location_type, a.provider_name, a.delivery_ack_seq,
      ${timeOf(now)}
    FROM ${candidates(now)}
      AND NOT EXISTS (SELECT 1 FROM repair_audit WHERE snapshot_id = ${snapshot} AND step = 'snapshot')`,
  sql`INSERT INTO repair_audit (id, run_id, step, snapshot_id, rows_changed, created_at)
    SELECT ${`snapshot:${snapshot}`}, ${run}, 'snapshot', ${snapshot},
      (SELECT count(*) FROM repair_snapshots WHERE snapshot_id = ${snapshot}), ${timeOf(now)}
    WHERE NOT EXISTS (SELECT 1 FROM repair_audit WHERE snapshot_id = ${snapshot} AND step = 'snapshot')`,
  snapshotRows(snapshot),
];

export function snapshotRows(snapshot: string): Statement {
  return sql`SELECT agent_id, workspace_id, node_id, delivery_ack_seq AS cursor FROM repair_snapshots
    WHERE snapshot_id = ${snapshot} ORDER BY workspace_id, agent_id`;
}

/**
 * Whether the agent `a` was used since the change `c` repaired it: it acknowledged something, its provider recovered or
 * listed it, or it was sent a message. Times are whole seconds, and the second of the repair counts as after it.
 */
const used = sql`(a.delivery_ack_seq <> s.delivery_ack_seq OR coalesce(a.last_seen_at, 0) >= c.changed_at
  OR ${among(sql`d.delivered_at >= c.changed_at`)} > 0)`;

/** Reads the snapshot's rows with their current state: which run changed them, or why they were left alone. */
export const state = (snapshot: string, now: JudgedAt): Statement =>
  sql`SELECT ${reportedColumns(now)}, a.provider_name AS provider, a.location_type AS location, a.released_at AS released_at,
      s.node_id AS taken_node, s.delivery_ack_seq AS taken_cursor,
      (SELECT run_id FROM repair_changes c WHERE c.snapshot_id = s.snapshot_id AND c.agent_id = s.agent_id
        AND c.kind = 'applied') AS applied,
      (SELECT run_id FROM repair_changes c WHERE c.snapshot_id = s.snapshot_id AND c.agent_id = s.agent_id
        AND c.kind = 'restored') AS restored,
      EXISTS (SELECT 1 FROM repair_changes c WHERE c.snapshot_id = s.snapshot_id AND c.agent_id = s.agent_id
        AND c.kind = 'applied' AND ${used}) AS used
    FROM repair_snapshots s JOIN agents a ON a.id = s.agent_id WHERE s.snapshot_id = ${snapshot}
    ORDER BY a.workspace_id, a.id`;

/** Agents of the snapshot that still, or again, need the repair. */
export const poisonedStill = (snapshot: string, now: JudgedAt): Statement =>
  sql`SELECT a.id AS agent_id FROM ${candidates(now)}
    AND a.id IN (SELECT agent_id FROM repair_snapshots WHERE snapshot_id = ${snapshot}) ORDER BY a.id`;

/**
 * Changes only `provider_name`, and only in rows of the snapshot that still need the repair. A row that was applied
 * once is never applied again, even if it changed since.
 */
export const apply = (of: ApprovedRun): readonly Statement[] => [
  sql`INSERT OR IGNORE INTO repair_changes (snapshot_id, agent_id, kind, run_id, changed_at)
    SELECT s.snapshot_id, a.id, 'applied', ${of.run}, ${timeOf(of.now)} FROM repair_snapshots s JOIN ${candidates(of.now)}
      AND s.snapshot_id = ${of.snapshot} AND s.agent_id = a.id AND s.node_id = a.location_node_id
      AND ${isFirst('apply', of)}`,
  sql`UPDATE agents SET provider_name = ${CORRECT_PROVIDER} WHERE provider_name = ${POISONED} AND id IN
      (SELECT agent_id FROM repair_changes WHERE snapshot_id = ${of.snapshot} AND kind = 'applied' AND run_id = ${of.run})
      AND ${isFirst('apply', of)}
    RETURNING id AS agent_id`,
  audit('apply', of, sql`'applied'`),
];

/** Rows that were applied and not restored, and are still as the repair left them. */
const asLeft = (snapshot: string, includeUsed: boolean): Statement =>
  sql`repair_changes c JOIN repair_snapshots s ON s.snapshot_id = c.snapshot_id AND s.agent_id = c.agent_id
  JOIN agents a ON a.id = c.agent_id AND a.provider_name = ${CORRECT_PROVIDER} AND a.location_type = s.location_type
    AND a.location_node_id = s.node_id AND a.released_at IS NULL
  WHERE c.snapshot_id = ${snapshot} AND c.kind = 'applied' AND NOT EXISTS (SELECT 1 FROM repair_changes r
    WHERE r.snapshot_id = c.snapshot_id AND r.agent_id = c.agent_id AND r.kind = 'restored')
    ${includeUsed ? sql`` : sql`AND NOT ${used}`}`;

/** The rows that a rollback would restore now. */
export const restorable = (snapshot: string, includeUsed: boolean): Statement =>
  sql`SELECT a.id AS agent_id FROM ${asLeft(snapshot, includeUsed)} ORDER BY a.id`;

/** Restores the provider from the snapshot, in rows that are still as the repair left them. */
export const rollBack = (of: ApprovedRun, includeUsed: boolean): readonly Statement[] => [
  sql`INSERT OR IGNORE INTO repair_changes (snapshot_id, agent_id, kind, run_id, changed_at)
    SELECT c.snapshot_id, c.agent_id, 'restored', ${of.run}, ${timeOf(of.now)} FROM ${asLeft(of.snapshot, includeUsed)}
      AND ${isFirst('rollback', of)}`,
  sql`UPDATE agents SET provider_name = (SELECT s.provider_name FROM repair_snapshots s
      WHERE s.snapshot_id = ${of.snapshot} AND s.agent_id = agents.id)
    WHERE provider_name = ${CORRECT_PROVIDER} AND id IN
      (SELECT agent_id FROM repair_changes WHERE snapshot_id = ${of.snapshot} AND kind = 'restored' AND run_id = ${of.run})
      AND ${isFirst('rollback', of)}
    RETURNING id AS agent_id`,
  audit('rollback', of, sql`'restored'`),
];

/** Writes a statement's values into its text, so that it can be run elsewhere. */
export function written({ sql: text, params }: Statement): string {
  let next = 0;
  return `${text.replaceAll(/\s+/g, ' ').replaceAll('?', () => literal(params[next++] ?? null))};`;
}

const literal = (value: Value): string =>
  value === null ? 'NULL' : typeof value === 'number' ? String(value) : `'${value.replaceAll("'", "''")}'`;

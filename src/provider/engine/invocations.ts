/**
 * Invocations of actions (rule 11). Each attempt is one frame, always with the same invocation id. A result counts only
 * from the provider that the invocation was dispatched to. If that provider goes away, its open invocations become
 * pending again. An invocation for an agent is never sent once another agent could be taken for it.
 */
import type { InvokeFrame } from '../../domain/provider/server-frames.ts';
import { listed, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';

/** SQLite uses the partial index of open invocations only if a query repeats its condition. */
export const OPEN: Statement = sql`status IN ('pending', 'dispatched')`;

/** Condition: the invocation waits to be sent to this provider. */
const pendingFor = (at: ProviderAt): Statement =>
  sql`workspace_id = ${at.workspace} AND node_id = ${at.node} AND provider_name = ${at.provider}
    AND ${OPEN} AND status = 'pending'`;

/** Condition: the invocation was dispatched to this provider. It may have ended since. */
export const dispatchedTo = (at: ProviderAt): Statement =>
  sql`workspace_id = ${at.workspace} AND node_id = ${at.node} AND dispatched_provider = ${at.provider}`;

/** Queues an invocation for the provider that serves the action on that node. Returns undefined if none does. */
export async function invoke(
  engine: Engine,
  request: {
    readonly workspace: string;
    readonly node: string;
    readonly action: string;
    readonly input: unknown;
    readonly agent?: { readonly id: string; readonly name: string };
  },
): Promise<{ readonly id: string; readonly provider: string } | undefined> {
  const id = engine.newId('inv');
  const [rows] = await engine.storage.batch([
    sql`INSERT INTO action_invocations
        (id, workspace_id, node_id, provider_name, action, input, agent_id, agent_name, created_at)
      SELECT ${id}, workspace_id, node_id, provider_name, name, ${JSON.stringify(request.input ?? null)},
        ${request.agent?.id ?? null}, ${request.agent?.name ?? null}, ${seconds(engine)} FROM actions
      WHERE workspace_id = ${request.workspace} AND node_id = ${request.node} AND name = ${request.action}
      RETURNING provider_name`,
  ]);
  const provider = textIn(rows?.[0], 'provider_name');
  return provider === undefined ? undefined : { id, provider };
}

/**
 * Cancels the pending invocations of released agents. Only the release itself outlives its agent, to stop the worker.
 * Providers find a worker by name, so the release is cancelled too once the name has a new agent that is on this node
 * or may come to it.
 */
const cancelling = (engine: Engine, at: ProviderAt): Statement =>
  sql`UPDATE action_invocations AS i SET status = 'cancelled', completed_at = ${seconds(engine)}
    WHERE ${pendingFor(at)} AND EXISTS (SELECT 1 FROM agents a WHERE a.id = i.agent_id AND a.released_at IS NOT NULL)
      AND (action <> 'release' OR EXISTS (SELECT 1 FROM agents a WHERE a.workspace_id = i.workspace_id
        AND a.name = i.agent_name AND a.released_at IS NULL AND coalesce(a.location_node_id, i.node_id) = i.node_id))`;

/** Marks up to `limit` pending invocations as dispatched, in one write. The caller sends the returned frames. */
export async function takePending(
  engine: Engine,
  at: ProviderAt,
  limit: number,
  takenAt = seconds(engine),
): Promise<readonly InvokeFrame[]> {
  const [, rows] = await engine.storage.batch([
    cancelling(engine, at),
    sql`UPDATE action_invocations SET status = 'dispatched', dispatched_provider = provider_name,
        attempts = attempts + 1, dispatched_at = ${takenAt}
      WHERE id IN (SELECT id FROM action_invocations WHERE ${pendingFor(at)} ORDER BY created_at, id LIMIT ${limit})
      RETURNING id, action, input, agent_id, agent_name`,
  ]);
  return (rows ?? []).map(invokeFrame);
}

/** Marks one invocation as dispatched. Returns undefined if it was taken or cancelled. */
export async function takeInvocation(engine: Engine, at: ProviderAt, id: string): Promise<InvokeFrame | undefined> {
  const [, rows] = await engine.storage.batch([
    cancelling(engine, at),
    sql`UPDATE action_invocations SET status = 'dispatched', dispatched_provider = provider_name,
        attempts = attempts + 1, dispatched_at = ${seconds(engine)}
      WHERE id = ${id} AND workspace_id = ${at.workspace} AND status = 'pending'
      RETURNING id, action, input, agent_id, agent_name`,
  ]);
  const row = rows?.[0];
  return row && invokeFrame(row);
}

const invokeFrame = (row: Row): InvokeFrame => {
  const agent = textIn(row, 'agent_id');
  const name = textIn(row, 'agent_name');
  return {
    v: 1,
    type: 'action.invoke',
    invocation_id: textIn(row, 'id') ?? '',
    action: textIn(row, 'action') ?? '',
    input: JSON.parse(textIn(row, 'input') ?? 'null'),
    ...(agent === undefined ? {} : { agent_id: agent }),
    ...(name === undefined ? {} : { agent_name: name }),
  };
};

export async function hasPending(engine: Engine, at: ProviderAt): Promise<boolean> {
  const rows = await engine.storage.query(sql`SELECT 1 FROM action_invocations WHERE ${pendingFor(at)} LIMIT 1`);
  return rows.length > 0;
}

/** Makes unsent invocations pending again. With `takenAt`, only those that nobody has taken since. */
export async function returnPending(
  engine: Engine,
  at: ProviderAt,
  ids: readonly string[],
  takenAt?: number,
): Promise<void> {
  await engine.storage.batch([
    sql`UPDATE action_invocations SET status = 'pending', dispatched_provider = NULL
      WHERE workspace_id = ${at.workspace} AND status = 'dispatched'
        AND id IN (SELECT value FROM json_each(${listed(ids)}))
        AND dispatched_at IS coalesce(${takenAt ?? null}, dispatched_at)`,
  ]);
}

/** Stores a result. Returns `unknown` if no open invocation with that id was dispatched to this provider. */
export async function settleInvocation(
  engine: Engine,
  at: ProviderAt,
  result: { readonly invocation: string; readonly end: 'output' | 'error'; readonly value: unknown },
): Promise<'counted' | 'unknown'> {
  const value = JSON.stringify(result.value ?? null);
  const [rows] = await engine.storage.batch([
    sql`UPDATE action_invocations SET status = ${result.end === 'output' ? 'completed' : 'failed'},
        output = ${result.end === 'output' ? value : null}, error = ${result.end === 'error' ? value : null},
        completed_at = ${seconds(engine)}
      WHERE id = ${result.invocation} AND ${dispatchedTo(at)} AND status = 'dispatched' RETURNING id`,
  ]);
  return rows?.length === 1 ? 'counted' : 'unknown';
}

/** After another connection took over the provider, makes the invocations of the old one pending again. */
export async function reschedule(engine: Engine, at: ProviderAt): Promise<void> {
  await engine.storage.batch([
    sql`UPDATE action_invocations SET status = 'pending', dispatched_provider = NULL
      WHERE ${dispatchedTo(at)} AND ${OPEN} AND status = 'dispatched'`,
  ]);
}

/**
 * Agents of a provider (rule 11). Register creates an agent, recover rotates the token of an existing one, deregister
 * releases it. A name is taken until its agent is released.
 */
import type { FrameErrorCode } from '../../domain/provider/codes.ts';
import { isConflict, numberIn, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { hashToken, newToken } from './keys.ts';
import { awaitsResuming } from './restored.ts';
import { unstuckIfUnsent } from './stuck.ts';

export type AgentOutcome =
  | { readonly outcome: 'done'; readonly agent: string; readonly name: string; readonly token: string }
  | { readonly outcome: 'refused'; readonly code: FrameErrorCode };

export interface AgentSession {
  readonly invocation?: string | undefined;
  readonly session?: string | undefined;
  readonly resumable?: boolean | undefined;
}

const refused = (code: FrameErrorCode): AgentOutcome => ({ outcome: 'refused', code });

/**
 * Condition on a row of `agents`: it belongs to this provider, and is not released. Unary plus keeps SQLite from using the
 * provider's index, so that a statement starts with the agents that it lists.
 */
export const isAgentOf = (at: ProviderAt): Statement =>
  sql`+workspace_id = ${at.workspace} AND +location_node_id = ${at.node} AND +provider_name = ${at.provider}
    AND released_at IS NULL`;

const byName = (engine: Engine, workspace: string, name: string) =>
  engine.storage.query(
    sql`SELECT a.id, a.location_node_id, a.provider_name, b.status AS binding FROM agents a
        LEFT JOIN agent_node_bindings b ON b.agent_id = a.id AND b.node_id = a.location_node_id
      WHERE a.workspace_id = ${workspace} AND a.name = ${name} AND a.released_at IS NULL`,
  );

/**
 * Why an existing name cannot be registered here. The code tells whether its agent is already here, on another node or
 * under another provider.
 */
function conflictCodeOf(row: Row, at: ProviderAt): FrameErrorCode {
  if (textIn(row, 'location_node_id') !== at.node) return 'agent_location_conflict';
  return textIn(row, 'provider_name') === at.provider ? 'agent_already_exists' : 'agent_provider_conflict';
}

export async function registerAgent(
  engine: Engine,
  at: ProviderAt,
  { name, joinGeneral, ...session }: AgentSession & { readonly name: string; readonly joinGeneral: boolean },
): Promise<AgentOutcome> {
  const [existing] = await byName(engine, at.workspace, name);
  if (existing !== undefined) return refused(conflictCodeOf(existing, at));
  const agent = engine.newId('agent');
  const token = newToken('at_live');
  const now = seconds(engine);
  const statements = [
    sql`INSERT INTO agents (id, workspace_id, name, token_hash, status, location_type,
        location_node_id, provider_name, origin_node_id, session_ref, invocation_id,
        resumable, last_seen_at, created_at)
      VALUES (${agent}, ${at.workspace}, ${name}, ${await hashToken(token)}, 'online', 'via_node',
        ${at.node}, ${at.provider}, ${at.node}, ${session.session ?? null}, ${session.invocation ?? null},
        ${session.resumable === true ? 1 : 0}, ${now}, ${now})`,
    sql`INSERT INTO agent_node_bindings (id, workspace_id, agent_id, node_id, status, created_at, updated_at)
      VALUES (${engine.newId('bind')}, ${at.workspace}, ${agent}, ${at.node}, 'active', ${now}, ${now})`,
    ...(joinGeneral ? joinsGeneral(engine, at.workspace, agent) : []),
    eventOf(engine, at.workspace, 'agent.registered', agent),
  ];
  try {
    await engine.storage.batch(statements);
  } catch (error) {
    if (!isConflict(error)) throw error;
    const [winner] = await byName(engine, at.workspace, name);
    return refused(winner === undefined ? 'agent_already_exists' : conflictCodeOf(winner, at));
  }
  return { outcome: 'done', agent, name, token };
}

export async function recoverAgent(
  engine: Engine,
  at: ProviderAt,
  { name, expected, ...session }: AgentSession & { readonly name: string; readonly expected: string },
): Promise<AgentOutcome> {
  const [row] = await byName(engine, at.workspace, name);
  if (row === undefined) return refused('agent_not_found');
  if (textIn(row, 'id') !== expected) return refused('agent_identity_mismatch');
  if (textIn(row, 'location_node_id') !== at.node) return refused('agent_location_conflict');
  if (textIn(row, 'provider_name') !== at.provider) return refused('agent_provider_conflict');
  if (textIn(row, 'binding') !== 'active') return refused('agent_location_conflict');
  const token = newToken('at_live');
  const [, changed] = await engine.storage.batch([
    eventOf(engine, at.workspace, 'agent.recovered', expected),
    sql`UPDATE agents SET token_hash = ${await hashToken(token)}, status = 'online',
        session_ref = coalesce(${session.session ?? null}, session_ref),
        invocation_id = coalesce(${session.invocation ?? null}, invocation_id),
        resumable = coalesce(${session.resumable === undefined ? null : Number(session.resumable)}, resumable),
        last_seen_at = ${seconds(engine)}, ${unstuckIfUnsent}
      WHERE id = ${expected} AND location_node_id = ${at.node} AND provider_name = ${at.provider}
        AND released_at IS NULL RETURNING id`,
  ]);
  if (changed?.length !== 1) return refused('agent_not_found');
  return { outcome: 'done', agent: expected, name, token };
}

/**
 * Releases an agent of this provider: it goes offline, its binding becomes inactive, its pending deliveries are
 * dead-lettered, and its name is free again. A relay broker's cleanup succeeds without a release if the agent is released
 * already, is unknown, or awaits resuming. A refusal would make the broker block the worker's name.
 */
export async function deregisterAgent(
  engine: Engine,
  at: ProviderAt,
  {
    agent,
    name,
    isCleanup,
  }: { readonly agent: string; readonly name: string | undefined; readonly isCleanup: boolean },
): Promise<{ readonly outcome: 'done' } | { readonly outcome: 'refused'; readonly code: FrameErrorCode }> {
  const [row] = await engine.storage.query(
    sql`SELECT name, location_node_id, provider_name, released_at, ${awaitsResuming} AS restored FROM agents
      WHERE id = ${agent} AND workspace_id = ${at.workspace}`,
  );
  if (isCleanup && (row === undefined || row.restored === 1)) return { outcome: 'done' };
  const isReleased = numberIn(row, 'released_at') !== undefined;
  if (row === undefined || (isReleased && !isCleanup)) return { outcome: 'refused', code: 'agent_not_found' };
  if (name !== undefined && textIn(row, 'name') !== name)
    return { outcome: 'refused', code: 'agent_identity_mismatch' };
  if (textIn(row, 'location_node_id') !== at.node) return { outcome: 'refused', code: 'agent_location_conflict' };
  if (textIn(row, 'provider_name') !== at.provider) return { outcome: 'refused', code: 'agent_provider_conflict' };
  if (!isReleased) await engine.storage.batch(releases(engine, at.workspace, agent));
  return { outcome: 'done' };
}

/** Builds the batch of a release. It does not check the provider: the caller has decided who may release the agent. */
export function releases(engine: Engine, workspace: string, agent: string): readonly Statement[] {
  const now = seconds(engine);
  return [
    sql`UPDATE agents SET status = 'offline', released_at = ${now}
      WHERE id = ${agent} AND workspace_id = ${workspace} AND released_at IS NULL`,
    sql`UPDATE agent_node_bindings SET status = 'inactive', updated_at = ${now}
      WHERE agent_id = ${agent} AND status = 'active'`,
    sql`UPDATE deliveries SET status = 'dead_lettered', dead_lettered_at = ${now},
        last_dispatch_error = 'agent_released'
      WHERE agent_id = ${agent} AND status IN ('queued', 'delivered')`,
    sql`DELETE FROM channel_members WHERE agent_id = ${agent}`,
    eventOf(engine, workspace, 'agent.released', agent),
  ];
}

export const joinsGeneral = (engine: Engine, workspace: string, agent: string): readonly Statement[] => [
  sql`INSERT INTO channels (id, workspace_id, name, created_at)
    VALUES (${engine.newId('ch')}, ${workspace}, 'general', ${seconds(engine)})
    ON CONFLICT (workspace_id, name) DO NOTHING`,
  sql`INSERT INTO channel_members (channel_id, agent_id, joined_at)
    SELECT id, ${agent}, ${seconds(engine)} FROM channels WHERE workspace_id = ${workspace} AND name = 'general'
    ON CONFLICT (channel_id, agent_id) DO NOTHING`,
];

export const eventOf = (engine: Engine, workspace: string, type: string, subject: string): Statement =>
  sql`INSERT INTO workspace_events (id, workspace_id, type, subject, created_at)
    VALUES (${engine.newId('ev')}, ${workspace}, ${type}, ${subject}, ${seconds(engine)})`;

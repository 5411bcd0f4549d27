/**
 * Creates and removes nodes, and binds agents. A node id belongs to one workspace; reusing it requires the node's token. If
 * the caller proposes a token for a new node, the node gets that one, so a creation whose answer was lost can be repeated.
 */
import type { InventoryMember } from '../../domain/provider/frames.ts';
import { DEFAULT_PROVIDER } from '../../domain/provider/names.ts';
import { isConflict, listed, type Row, sql, textIn } from '../storage/port.ts';
import { eventOf } from './agents.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { callerOf, hashToken, isNodeToken, newToken } from './keys.ts';
import { type ListQuery, type Page, readPage } from './lists.ts';

export type NodeOutcome =
  | { readonly outcome: 'created' | 'known'; readonly token: string }
  | {
      readonly outcome: 'refused';
      readonly code: 'node_token_proof_required' | 'node_id_conflict' | 'node_name_conflict';
    };

export async function createNode(
  engine: Engine,
  request: {
    readonly workspace: string;
    readonly node: string;
    readonly name: string;
    readonly role: string;
    readonly version: string;
    /** The token that the caller presented: that of the node, or the one that a new node is to get. */
    readonly proof: string | undefined;
  },
): Promise<NodeOutcome> {
  const known = await existing(engine, request);
  if (known !== undefined) return known;
  const { proof } = request;
  const isFree = proof !== undefined && isNodeToken(proof) && (await callerOf(engine, proof)) === undefined;
  const token = isFree ? proof : newToken('nt_live');
  try {
    await engine.storage.batch([
      sql`INSERT INTO nodes (id, workspace_id, name, token_hash, role, version, created_at)
        VALUES (${request.node}, ${request.workspace}, ${request.name}, ${await hashToken(token)}, ${request.role},
          ${request.version}, ${seconds(engine)})`,
    ]);
  } catch (error) {
    if (!isConflict(error)) throw error;
    return (await existing(engine, request)) ?? { outcome: 'refused', code: 'node_name_conflict' };
  }
  return { outcome: 'created', token };
}

async function existing(
  engine: Engine,
  { workspace, node, proof }: { workspace: string; node: string; proof: string | undefined },
): Promise<NodeOutcome | undefined> {
  const [row] = await engine.storage.query(sql`SELECT workspace_id, token_hash FROM nodes WHERE id = ${node}`);
  if (row === undefined) return undefined;
  if (textIn(row, 'workspace_id') !== workspace) return { outcome: 'refused', code: 'node_id_conflict' };
  if (proof === undefined || (await hashToken(proof)) !== textIn(row, 'token_hash'))
    return { outcome: 'refused', code: 'node_token_proof_required' };
  return { outcome: 'known', token: proof };
}

/** Gives the node with this name a new token, and records that. Returns undefined if there is none. */
export async function rotateNodeToken(
  engine: Engine,
  { workspace, name }: { readonly workspace: string; readonly name: string },
): Promise<{ readonly id: string; readonly token: string } | undefined> {
  const [row] = await engine.storage.query(
    sql`SELECT id FROM nodes WHERE workspace_id = ${workspace} AND name = ${name}`,
  );
  if (row === undefined) return undefined;
  const id = String(row.id);
  const token = newToken('nt_live');
  await engine.storage.batch([
    sql`UPDATE nodes SET token_hash = ${await hashToken(token)} WHERE id = ${id}`,
    eventOf(engine, workspace, 'node.token_rotated', id),
  ]);
  return { id, token };
}

/** Removes a node. Its agents keep their cursors, channels and waiting posts, and can be bound to any node. */
export async function removeNode(engine: Engine, workspace: string, id: string): Promise<void> {
  await engine.storage.batch([
    sql`UPDATE agents SET status = 'offline', location_type = 'self_connected', provider_name = ${DEFAULT_PROVIDER},
        origin_node_id = coalesce(origin_node_id, location_node_id), location_node_id = NULL, stuck_seq = NULL
      WHERE location_node_id = ${id}`,
    ...[sql`agent_node_bindings`, sql`action_invocations`, sql`actions`, sql`node_providers`].map(
      (table) => sql`DELETE FROM ${table} WHERE workspace_id = ${workspace} AND node_id = ${id}`,
    ),
    sql`DELETE FROM nodes WHERE id = ${id}`,
    eventOf(engine, workspace, 'node.removed', id),
  ]);
}

/** Binds those of the agents whose node was removed. A relay broker does not bind a worker that it spawns again. */
export async function adoptAgents(engine: Engine, at: ProviderAt, members: readonly InventoryMember[]): Promise<void> {
  const orphans = sql`SELECT a.id FROM json_each(${listed(members)}) j
      CROSS JOIN agents a ON a.id = j.value ->> 'agent_id'
    WHERE a.name = j.value ->> 'name' AND a.workspace_id = ${at.workspace} AND a.released_at IS NULL
      AND a.location_node_id IS NULL AND a.origin_node_id IS NOT NULL`;
  const now = seconds(engine);
  await engine.storage.batch([
    sql`INSERT INTO agent_node_bindings (id, workspace_id, agent_id, node_id, created_at, updated_at)
      SELECT 'bind_' || lower(hex(randomblob(12))), ${at.workspace}, id, ${at.node}, ${now}, ${now}
      FROM (${orphans}) GROUP BY id`,
    sql`UPDATE agents SET location_type = 'via_node', location_node_id = ${at.node}, provider_name = ${at.provider}
      WHERE id IN (${orphans})`,
  ]);
}

/** The public fields of a node. */
const columns = sql`id, name, kind, role, version, status, handlers_live, load, active_agents, max_agents, created_at`;

export async function findNode(engine: Engine, id: string): Promise<Row> {
  const [row = {}] = await engine.storage.query(sql`SELECT ${columns} FROM nodes WHERE id = ${id}`);
  return row;
}

/** With `capability`, lists only the nodes that have a provider with that capability. */
export function listNodes(
  engine: Engine,
  { capability, ...query }: ListQuery & { readonly capability?: string | undefined },
): Promise<Page<Row>> {
  const isCapable = sql`EXISTS (SELECT 1 FROM node_providers p, json_each(p.capabilities) c
    WHERE p.workspace_id = nodes.workspace_id AND p.node_id = nodes.id AND c.value ->> 'name' = ${capability ?? null})`;
  const where = capability === undefined ? sql`true` : isCapable;
  return readPage(engine, query, {
    table: sql`nodes`,
    columns: sql`${columns}, last_heartbeat_at`,
    where,
    bytes: sql`0`,
  });
}

export interface Bound {
  readonly outcome: 'bound';
  readonly agent: string;
  readonly node: string;
  readonly provider: string;
  /** Its `id`, `status` and `created_at`. */
  readonly binding: Row;
}

export type BindOutcome =
  | Bound
  | {
      readonly outcome: 'refused';
      readonly code: 'node_not_found' | 'agent_not_found' | 'agent_location_conflict' | 'agent_provider_conflict';
    };

/**
 * Binds an agent to a provider of a node: the requested one, or else the only one, or else `broker`. `default`
 * counts only on a node that never had another provider. An agent that is on another node or under another provider
 * stays there; none is adopted from `default`.
 *
 * `only` is the id of the calling node, if the caller is one: it may bind agents only to itself.
 */
export async function bindAgent(
  engine: Engine,
  request: {
    readonly workspace: string;
    readonly node: string;
    readonly agent: string;
    readonly provider?: string | undefined;
    readonly session?: string | undefined;
    readonly only: string | undefined;
  },
): Promise<BindOutcome> {
  const { workspace, node: name, agent, only } = request;
  const [nodes, agents, providers = []] = await engine.storage.batch([
    sql`SELECT id FROM nodes WHERE workspace_id = ${workspace} AND name = ${name}`,
    sql`SELECT id, location_type, location_node_id, provider_name FROM agents
      WHERE workspace_id = ${workspace} AND name = ${agent} AND released_at IS NULL`,
    sql`SELECT p.name FROM node_providers p JOIN nodes n ON n.id = p.node_id
      WHERE n.workspace_id = ${workspace} AND n.name = ${name}`,
  ]);
  const node = textIn(nodes?.[0], 'id');
  const row = agents?.[0];
  const id = textIn(row, 'id');
  if (node === undefined || (only !== undefined && only !== node))
    return { outcome: 'refused', code: 'node_not_found' };
  if (row === undefined || id === undefined) return { outcome: 'refused', code: 'agent_not_found' };
  const eligible = providers.length > 1 ? providers.filter((each) => each.name !== DEFAULT_PROVIDER) : providers;
  const single = eligible.length === 1 ? textIn(eligible[0], 'name') : undefined;
  const provider = request.provider ?? single ?? 'broker';
  const isLocated = textIn(row, 'location_type') === 'via_node';
  if (isLocated && textIn(row, 'location_node_id') !== node)
    return { outcome: 'refused', code: 'agent_location_conflict' };
  if (isLocated && textIn(row, 'provider_name') !== provider)
    return { outcome: 'refused', code: 'agent_provider_conflict' };
  const now = seconds(engine);
  const [, bound] = await engine.storage.batch([
    sql`UPDATE agents SET location_type = 'via_node', location_node_id = ${node}, provider_name = ${provider},
        origin_node_id = coalesce(origin_node_id, ${node}),
        session_ref = coalesce(${request.session ?? null}, session_ref), last_seen_at = ${now}, stuck_seq = NULL
      WHERE id = ${id} AND released_at IS NULL AND location_type = 'self_connected'`,
    sql`INSERT INTO agent_node_bindings (id, workspace_id, agent_id, node_id, status, created_at, updated_at)
      SELECT ${engine.newId('bind')}, workspace_id, id, location_node_id, 'active', ${now}, ${now} FROM agents
      WHERE id = ${id} AND location_node_id = ${node} AND provider_name = ${provider} AND released_at IS NULL
      ON CONFLICT (agent_id, node_id) DO UPDATE SET status = 'active', updated_at = excluded.updated_at
      RETURNING id, status, created_at`,
  ]);
  const binding = bound?.[0];
  // Another node was faster, or the agent was released in the meantime.
  if (binding === undefined) return { outcome: 'refused', code: 'agent_location_conflict' };
  return { outcome: 'bound', agent: id, node, provider, binding };
}

/** Reads and changes agents for the HTTP API. */
import { isConflict, type Row, sql, textIn } from '../storage/port.ts';
import { eventOf, joinsGeneral, releases } from './agents.ts';
import { type Engine, seconds } from './engine.ts';
import { hashToken, newToken } from './keys.ts';
import { type ListQuery, type Page, readPage } from './lists.ts';
import { awaitsResuming, RESUME_ADVICE } from './restored.ts';

const columns = sql`id, name, type, metadata, status, location_type, location_node_id, provider_name, delivery_ack_seq,
  delivery_seq, created_at, profile, stuck_seq, stuck_since, ${awaitsResuming} AS restored`;

/** The public fields of an agent; never its token. */
export type Agent = Readonly<Record<string, unknown>> & {
  readonly id: string;
  /** The delivery after its cursor, if that has been unacknowledged for too long, and since when. */
  readonly stuck?: { readonly seq: number; readonly since: number };
};

const shown = ({ profile, stuck_seq: seq, stuck_since: since, restored, ...row }: Row): Agent => ({
  ...row,
  id: String(row.id),
  metadata: JSON.parse(textIn(row, 'metadata') ?? '{}') as unknown,
  ...(JSON.parse(String(profile)) as object),
  ...(seq === Number(row.delivery_ack_seq) + 1 ? { stuck: { seq, since: Number(since) } } : {}),
  ...(restored === 1 ? { advice: RESUME_ADVICE } : {}),
});

export async function createAgent(
  engine: Engine,
  request: {
    readonly workspace: string;
    readonly name: string;
    readonly type: string;
    readonly metadata: object;
    readonly profile?: object;
    readonly joinGeneral: boolean;
  },
): Promise<
  { readonly outcome: 'created'; readonly id: string; readonly token: string } | { readonly outcome: 'taken' }
> {
  const id = engine.newId('agent');
  const token = newToken('at_live');
  try {
    await engine.storage.batch([
      sql`INSERT INTO agents (id, workspace_id, name, type, metadata, profile, token_hash, created_at)
        VALUES (${id}, ${request.workspace}, ${request.name}, ${request.type}, ${JSON.stringify(request.metadata)},
          ${JSON.stringify(request.profile ?? {})}, ${await hashToken(token)}, ${seconds(engine)})`,
      ...(request.joinGeneral ? joinsGeneral(engine, request.workspace, id) : []),
      eventOf(engine, request.workspace, 'agent.created', id),
    ]);
  } catch (error) {
    if (isConflict(error)) return { outcome: 'taken' };
    throw error;
  }
  return { outcome: 'created', id, token };
}

export async function findAgent(engine: Engine, { workspace, name }: { workspace: string; name: string }) {
  const [row] = await engine.storage.query(
    sql`SELECT ${columns} FROM agents WHERE workspace_id = ${workspace} AND name = ${name} AND released_at IS NULL`,
  );
  return row && shown(row);
}

export async function listAgents(engine: Engine, query: ListQuery): Promise<Page<Agent>> {
  // The relay dialect adds the agent's channels, each with about 256 bytes at most.
  const bytes = sql`octet_length(metadata) + octet_length(profile)
    + 256 * (SELECT count(*) FROM channel_members WHERE agent_id = agents.id)`;
  const page = await readPage(engine, query, { table: sql`agents`, columns, where: sql`released_at IS NULL`, bytes });
  return { ...page, items: page.items.map(shown) };
}

/** Returns undefined if no agent has this name. */
export async function agentIdOf(engine: Engine, workspace: string, name: string): Promise<string | undefined> {
  const [row] = await engine.storage.query(
    sql`SELECT id FROM agents WHERE workspace_id = ${workspace} AND name = ${name} AND released_at IS NULL`,
  );
  return textIn(row, 'id');
}

export async function changeAgent(
  engine: Engine,
  request: {
    workspace: string;
    name: string;
    type?: string | undefined;
    metadata?: object | undefined;
    status?: string | undefined;
    /** Null removes it. */
    persona?: string | null | undefined;
  },
) {
  const [rows] = await engine.storage.batch([
    sql`UPDATE agents SET type = coalesce(${request.type ?? null}, type),
        metadata = coalesce(${request.metadata === undefined ? null : JSON.stringify(request.metadata)}, metadata),
        status = coalesce(${request.status ?? null}, status),
        profile = json_patch(profile, ${JSON.stringify({ persona: request.persona })})
      WHERE workspace_id = ${request.workspace} AND name = ${request.name} AND released_at IS NULL
      RETURNING ${columns}`,
  ]);
  const row = rows?.[0];
  return row && shown(row);
}

/**
 * Gives an agent a new token, and records that with `detail`. Its id, place and cursor stay. Returns undefined if it has
 * been released.
 */
export async function rotateToken(
  engine: Engine,
  { agent, detail }: { readonly agent: string; readonly detail: object },
): Promise<{ readonly token: string; readonly event: string } | undefined> {
  const token = newToken('at_live');
  const event = engine.newId('ev');
  const [changed] = await engine.storage.batch([
    sql`UPDATE agents SET token_hash = ${await hashToken(token)}
      WHERE id = ${agent} AND released_at IS NULL RETURNING id`,
    sql`INSERT INTO workspace_events (id, workspace_id, type, subject, detail, created_at)
      SELECT ${event}, workspace_id, 'agent.token_rotated', id, ${JSON.stringify(detail)}, ${seconds(engine)}
      FROM agents WHERE id = ${agent} AND released_at IS NULL`,
  ]);
  return changed?.length === 1 ? { token, event } : undefined;
}

export type ReleaseOutcome =
  | { readonly outcome: 'released'; readonly id: string; readonly node: string | undefined }
  | { readonly outcome: 'released_before'; readonly id: string }
  | { readonly outcome: 'spared'; readonly id: string }
  | { readonly outcome: 'other_token' }
  | { readonly outcome: 'unknown' };

/**
 * Releases an agent by name. With `tokenHash` it must have that token, so a late release spares a newer namesake.
 * A relay broker's cleanup spares an agent that awaits resuming, so that its messages still wait.
 */
export async function releaseAgent(
  engine: Engine,
  {
    workspace,
    name,
    tokenHash,
    isCleanup,
  }: { workspace: string; name: string; tokenHash?: string | undefined; isCleanup?: boolean },
): Promise<ReleaseOutcome> {
  const named = sql`SELECT id, location_node_id, token_hash, ${awaitsResuming} AS restored FROM agents
    WHERE workspace_id = ${workspace} AND name = ${name}`;
  const [live] = await engine.storage.query(sql`${named} AND released_at IS NULL`);
  if (isCleanup && live?.restored === 1) return { outcome: 'spared', id: String(live.id) };
  if (live !== undefined && (tokenHash === undefined || tokenHash === live.token_hash)) {
    const id = String(live.id);
    await engine.storage.batch(releases(engine, workspace, id));
    return { outcome: 'released', id, node: textIn(live, 'location_node_id') };
  }
  // The token has to match only if a living agent has the name.
  const [before] = await engine.storage.query(
    sql`${named} AND released_at IS NOT NULL
      AND token_hash = coalesce(${live === undefined ? null : (tokenHash ?? null)}, token_hash)
      ORDER BY released_at DESC LIMIT 1`,
  );
  if (before !== undefined) return { outcome: 'released_before', id: String(before.id) };
  return { outcome: live === undefined ? 'unknown' : 'other_token' };
}

export async function findWorkspace(engine: Engine, id: string): Promise<Row> {
  const [row = {}] = await engine.storage.query(sql`SELECT id, name, created_at FROM workspaces WHERE id = ${id}`);
  return row;
}

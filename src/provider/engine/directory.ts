/** Reads and changes agents and channels for the HTTP API. */
import { isConflict, type Row, sql, textIn } from '../storage/port.ts';
import { eventOf, joinsGeneral, releases } from './agents.ts';
import { type Engine, seconds } from './engine.ts';
import { hashToken, newToken } from './keys.ts';

const columns = `id, name, type, metadata, status, location_type, location_node_id, provider_name, delivery_ack_seq,
  delivery_seq, created_at`;

/** The public fields of an agent; never its token. */
export type Agent = Readonly<Record<string, unknown>> & { readonly id: string };

const shown = (row: Row): Agent => ({
  ...row,
  id: String(row.id),
  metadata: JSON.parse(textIn(row, 'metadata') ?? '{}') as unknown,
});

export async function createAgent(
  engine: Engine,
  request: {
    readonly workspace: string;
    readonly name: string;
    readonly type: string;
    readonly metadata: object;
    readonly joinGeneral: boolean;
  },
): Promise<
  { readonly outcome: 'created'; readonly id: string; readonly token: string } | { readonly outcome: 'taken' }
> {
  const id = engine.newId('agent');
  const token = newToken('at_live');
  try {
    await engine.storage.batch([
      sql(
        `INSERT INTO agents (id, workspace_id, name, type, metadata, token_hash, created_at) VALUES (?, ?, ?, ?, ?, ?, ?)`,
        id,
        request.workspace,
        request.name,
        request.type,
        JSON.stringify(request.metadata),
        await hashToken(token),
        seconds(engine),
      ),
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
    sql(`SELECT ${columns} FROM agents WHERE workspace_id = ? AND name = ? AND released_at IS NULL`, workspace, name),
  );
  return row && shown(row);
}

export async function changeAgent(
  engine: Engine,
  request: {
    workspace: string;
    name: string;
    type?: string | undefined;
    metadata?: object | undefined;
    status?: string | undefined;
  },
) {
  const [rows] = await engine.storage.batch([
    sql(
      `UPDATE agents SET type = coalesce(?, type), metadata = coalesce(?, metadata), status = coalesce(?, status)
       WHERE workspace_id = ? AND name = ? AND released_at IS NULL RETURNING ${columns}`,
      request.type ?? null,
      request.metadata === undefined ? null : JSON.stringify(request.metadata),
      request.status ?? null,
      request.workspace,
      request.name,
    ),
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
    sql(
      'UPDATE agents SET token_hash = ? WHERE id = ? AND released_at IS NULL RETURNING id',
      await hashToken(token),
      agent,
    ),
    sql(
      `INSERT INTO workspace_events (id, workspace_id, type, subject, detail, created_at)
       SELECT ?, workspace_id, 'agent.token_rotated', id, ?, ? FROM agents WHERE id = ? AND released_at IS NULL`,
      event,
      JSON.stringify(detail),
      seconds(engine),
      agent,
    ),
  ]);
  return changed?.length === 1 ? { token, event } : undefined;
}

export type ReleaseOutcome =
  | { readonly outcome: 'released'; readonly id: string; readonly node: string | undefined }
  | { readonly outcome: 'released_before'; readonly id: string }
  | { readonly outcome: 'other_token' }
  | { readonly outcome: 'unknown' };

/** Releases an agent by name. With `tokenHash` it must have that token, so a late release spares a newer namesake. */
export async function releaseAgent(
  engine: Engine,
  { workspace, name, tokenHash }: { workspace: string; name: string; tokenHash?: string | undefined },
): Promise<ReleaseOutcome> {
  const named = 'SELECT id, location_node_id, token_hash FROM agents WHERE workspace_id = ? AND name = ?';
  const [live] = await engine.storage.query(sql(`${named} AND released_at IS NULL`, workspace, name));
  if (live !== undefined && (tokenHash === undefined || tokenHash === live.token_hash)) {
    const id = String(live.id);
    await engine.storage.batch(releases(engine, workspace, id));
    return { outcome: 'released', id, node: textIn(live, 'location_node_id') };
  }
  const [before] = await engine.storage.query(
    sql(
      `${named} AND released_at IS NOT NULL AND token_hash = coalesce(?, token_hash) ORDER BY released_at DESC LIMIT 1`,
      workspace,
      name,
      live === undefined ? null : (tokenHash ?? null),
    ),
  );
  if (before !== undefined) return { outcome: 'released_before', id: String(before.id) };
  return { outcome: live === undefined ? 'unknown' : 'other_token' };
}

/** The channels that the agent with this id has joined. */
export const channelsOf = (engine: Engine, agent: string): Promise<readonly Row[]> =>
  engine.storage.query(
    sql(
      `SELECT c.id, c.name, m.joined_at FROM channel_members m JOIN channels c ON c.id = m.channel_id
       WHERE m.agent_id = ? ORDER BY c.name`,
      agent,
    ),
  );

export const listChannels = (engine: Engine, workspace: string) =>
  engine.storage.query(
    sql(
      `SELECT c.id, c.name, c.topic, c.created_at,
         (SELECT count(*) FROM channel_members m WHERE m.channel_id = c.id) AS members
       FROM channels c WHERE c.workspace_id = ? ORDER BY c.name LIMIT 1000`,
      workspace,
    ),
  );

/** Returns the new channel, or undefined if the name is taken. */
export async function createChannel(
  engine: Engine,
  { workspace, name, topic }: { workspace: string; name: string; topic?: string | null | undefined },
): Promise<Row | undefined> {
  const [rows] = await engine.storage.batch([
    sql(
      `INSERT INTO channels (id, workspace_id, name, topic, created_at) VALUES (?, ?, ?, ?, ?)
       ON CONFLICT (workspace_id, name) DO NOTHING RETURNING id, name, topic, created_at`,
      engine.newId('ch'),
      workspace,
      name,
      topic ?? null,
      seconds(engine),
    ),
  ]);
  return rows?.[0];
}

export interface Membership {
  readonly workspace: string;
  readonly channel: string;
  readonly agent: string;
}

const pair = `SELECT c.id AS channel_id, a.id AS agent_id FROM channels c JOIN agents a ON a.workspace_id = c.workspace_id
  WHERE c.workspace_id = ? AND c.name = ? AND a.name = ? AND a.released_at IS NULL`;

/** Returns false if the channel or the agent does not exist. Joining twice changes nothing. */
export async function joinChannel(engine: Engine, { workspace, channel, agent }: Membership): Promise<boolean> {
  const [, rows] = await engine.storage.batch([
    sql(
      `INSERT INTO channel_members (channel_id, agent_id, joined_at) SELECT channel_id, agent_id, ? FROM (${pair})
       WHERE true ON CONFLICT (channel_id, agent_id) DO NOTHING`,
      seconds(engine),
      workspace,
      channel,
      agent,
    ),
    sql(pair, workspace, channel, agent),
  ]);
  return rows?.length === 1;
}

/** Returns false if the agent is not a member of the channel. A muted member gets no deliveries from it. */
export async function muteChannel(
  engine: Engine,
  { workspace, channel, agent, muted }: Membership & { readonly muted: boolean },
): Promise<boolean> {
  const [rows] = await engine.storage.batch([
    sql(
      `UPDATE channel_members SET muted = ? WHERE (channel_id, agent_id) IN (${pair}) RETURNING agent_id`,
      muted ? 1 : 0,
      workspace,
      channel,
      agent,
    ),
  ]);
  return rows?.length === 1;
}

/** Returns undefined if there is no such channel. */
export async function channelMembers(engine: Engine, { workspace, channel }: { workspace: string; channel: string }) {
  const [channels, members] = await engine.storage.batch([
    sql('SELECT id FROM channels WHERE workspace_id = ? AND name = ?', workspace, channel),
    sql(
      `SELECT a.id, a.name, a.status, m.muted, m.joined_at FROM channel_members m JOIN agents a ON a.id = m.agent_id
         JOIN channels c ON c.id = m.channel_id WHERE c.workspace_id = ? AND c.name = ? ORDER BY a.name`,
      workspace,
      channel,
    ),
  ]);
  return channels?.length === 1 ? (members ?? []) : undefined;
}

export async function findWorkspace(engine: Engine, id: string): Promise<Row> {
  const [row = {}] = await engine.storage.query(sql('SELECT id, name, created_at FROM workspaces WHERE id = ?', id));
  return row;
}

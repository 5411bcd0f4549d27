/** Channels and their members. */
import { type Row, type Statement, sql } from '../storage/port.ts';
import { type Engine, seconds } from './engine.ts';
import { lookAgain } from './retention.ts';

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

/**
 * Returns false if the channel or the agent does not exist. Leaving twice changes nothing. An agent on a node still gets
 * what was posted before. One that is on no node cannot read that, so it gives it up.
 */
export async function leaveChannel(engine: Engine, { workspace, channel, agent }: Membership): Promise<boolean> {
  const [row] = await engine.storage.query(sql(pair, workspace, channel, agent));
  if (row === undefined) return false;
  const ids = [String(row.channel_id), String(row.agent_id)] as const;
  await engine.storage.batch([
    sql('DELETE FROM channel_members WHERE channel_id = ? AND agent_id = ?', ...ids),
    ...givingUp(engine, ...ids),
  ]);
  return true;
}

/**
 * Dead-letters the waiting posts of a channel for an agent that is on no node. No peer accepts a gap in the sequence, so
 * the cursor moves past all numbers, and the other waiting posts get new ones, in their order.
 */
function givingUp(engine: Engine, channel: string, agent: string): readonly Statement[] {
  const waiting = "d.agent_id = a.id AND d.status IN ('queued', 'delivered')";
  const left = `FROM agents a CROSS JOIN deliveries d ON ${waiting} CROSS JOIN messages m ON m.id = d.message_id
    WHERE a.id = ? AND a.location_node_id IS NULL AND m.channel_id = ?`;
  return [
    lookAgain(sql(left, agent, channel)),
    sql(
      `UPDATE deliveries SET status = 'dead_lettered', dead_lettered_at = ?, last_dispatch_error = 'left'
       WHERE id IN (SELECT d.id ${left})`,
      seconds(engine),
      agent,
      channel,
    ),
    sql(
      `UPDATE agents AS a SET skipped_seqs = skipped_seqs + delivery_seq - delivery_ack_seq, delivery_ack_seq = delivery_seq,
         delivery_seq = delivery_seq + (SELECT count(*) FROM deliveries d WHERE ${waiting})
       WHERE id = ? AND EXISTS (SELECT 1 FROM deliveries d WHERE d.workspace_id = a.workspace_id AND d.agent_id = a.id
         AND d.seq > a.delivery_ack_seq AND d.last_dispatch_error = 'left')`,
      agent,
    ),
    sql(
      `UPDATE deliveries SET seq = moved.seq, status = 'queued' FROM (
         SELECT d.id, a.delivery_ack_seq + row_number() OVER (ORDER BY d.seq) AS seq
         FROM agents a CROSS JOIN deliveries d ON ${waiting} AND d.seq <= a.delivery_ack_seq WHERE a.id = ?) moved
       WHERE deliveries.id = moved.id`,
      agent,
    ),
  ];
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

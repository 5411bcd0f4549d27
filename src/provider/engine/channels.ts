/** Channels and their members. */
import { listed, type Row, type Statement, sql } from '../storage/port.ts';
import { type Engine, seconds } from './engine.ts';
import { lookAgain } from './retention.ts';

/** The channels that the agents with these ids have joined. */
export const channelsOf = (engine: Engine, agents: readonly string[]): Promise<readonly Row[]> =>
  engine.storage.query(
    sql`SELECT m.agent_id, c.id, c.name, m.joined_at FROM channel_members m JOIN channels c ON c.id = m.channel_id
      WHERE m.agent_id IN (SELECT value FROM json_each(${listed(agents)})) ORDER BY c.name`,
  );

export const listChannels = (engine: Engine, workspace: string) =>
  engine.storage.query(
    sql`SELECT c.id, c.name, c.topic, c.created_at,
        (SELECT count(*) FROM channel_members m WHERE m.channel_id = c.id) AS members
      FROM channels c WHERE c.workspace_id = ${workspace} ORDER BY c.name LIMIT 1000`,
  );

/** Returns the new channel, or undefined if the name is taken. */
export async function createChannel(
  engine: Engine,
  { workspace, name, topic }: { workspace: string; name: string; topic?: string | null | undefined },
): Promise<Row | undefined> {
  const [rows] = await engine.storage.batch([
    sql`INSERT INTO channels (id, workspace_id, name, topic, created_at)
      VALUES (${engine.newId('ch')}, ${workspace}, ${name}, ${topic ?? null}, ${seconds(engine)})
      ON CONFLICT (workspace_id, name) DO NOTHING RETURNING id, name, topic, created_at`,
  ]);
  return rows?.[0];
}

export interface Membership {
  readonly workspace: string;
  readonly channel: string;
  readonly agent: string;
}

/** Selects the ids of the channel and the agent. There is no row if either does not exist. */
const idsOf = ({ workspace, channel, agent }: Membership): Statement =>
  sql`SELECT c.id AS channel_id, a.id AS agent_id FROM channels c JOIN agents a ON a.workspace_id = c.workspace_id
    WHERE c.workspace_id = ${workspace} AND c.name = ${channel} AND a.name = ${agent} AND a.released_at IS NULL`;

/** Returns false if the channel or the agent does not exist. Joining twice changes nothing. */
export async function joinChannel(engine: Engine, membership: Membership): Promise<boolean> {
  const [, rows] = await engine.storage.batch([
    sql`INSERT INTO channel_members (channel_id, agent_id, joined_at)
      SELECT channel_id, agent_id, ${seconds(engine)} FROM (${idsOf(membership)})
      WHERE true ON CONFLICT (channel_id, agent_id) DO NOTHING`,
    idsOf(membership),
  ]);
  return rows?.length === 1;
}

/**
 * Returns false if the channel or the agent does not exist. Leaving twice changes nothing. An agent on a node still gets
 * what was posted before. One that is on no node cannot read that, so it gives it up.
 */
export async function leaveChannel(engine: Engine, membership: Membership): Promise<boolean> {
  const [row] = await engine.storage.query(idsOf(membership));
  if (row === undefined) return false;
  const channel = String(row.channel_id);
  const agent = String(row.agent_id);
  await engine.storage.batch([
    sql`DELETE FROM channel_members WHERE channel_id = ${channel} AND agent_id = ${agent}`,
    ...givingUp(engine, channel, agent),
  ]);
  return true;
}

/**
 * Dead-letters the waiting posts of a channel for an agent that is on no node. No peer accepts a gap in the sequence, so
 * the cursor moves past all numbers, and the other waiting posts get new ones, in their order.
 */
function givingUp(engine: Engine, channel: string, agent: string): readonly Statement[] {
  const waiting = sql`d.agent_id = a.id AND d.status IN ('queued', 'delivered')`;
  const left = sql`FROM agents a CROSS JOIN deliveries d ON ${waiting} CROSS JOIN messages m ON m.id = d.message_id
    WHERE a.id = ${agent} AND a.location_node_id IS NULL AND m.channel_id = ${channel}`;
  return [
    lookAgain(left),
    sql`UPDATE deliveries SET status = 'dead_lettered', dead_lettered_at = ${seconds(engine)},
        last_dispatch_error = 'left'
      WHERE id IN (SELECT d.id ${left})`,
    sql`UPDATE agents AS a SET skipped_seqs = skipped_seqs + delivery_seq - delivery_ack_seq,
        delivery_ack_seq = delivery_seq,
        delivery_seq = delivery_seq + (SELECT count(*) FROM deliveries d WHERE ${waiting})
      WHERE id = ${agent} AND EXISTS (SELECT 1 FROM deliveries d WHERE d.workspace_id = a.workspace_id
        AND d.agent_id = a.id AND d.seq > a.delivery_ack_seq AND d.last_dispatch_error = 'left')`,
    sql`UPDATE deliveries SET seq = moved.seq, status = 'queued' FROM (
        SELECT d.id, a.delivery_ack_seq + row_number() OVER (ORDER BY d.seq) AS seq
        FROM agents a CROSS JOIN deliveries d ON ${waiting} AND d.seq <= a.delivery_ack_seq WHERE a.id = ${agent}) moved
      WHERE deliveries.id = moved.id`,
  ];
}

/** Returns false if the agent is not a member of the channel. A muted member gets no deliveries from it. */
export async function muteChannel(
  engine: Engine,
  { muted, ...membership }: Membership & { readonly muted: boolean },
): Promise<boolean> {
  const [rows] = await engine.storage.batch([
    sql`UPDATE channel_members SET muted = ${muted ? 1 : 0}
      WHERE (channel_id, agent_id) IN (${idsOf(membership)}) RETURNING agent_id`,
  ]);
  return rows?.length === 1;
}

/** Returns undefined if there is no such channel. */
export async function channelMembers(engine: Engine, { workspace, channel }: { workspace: string; channel: string }) {
  const [channels, members] = await engine.storage.batch([
    sql`SELECT id FROM channels WHERE workspace_id = ${workspace} AND name = ${channel}`,
    sql`SELECT a.id, a.name, a.status, m.muted, m.joined_at FROM channel_members m JOIN agents a ON a.id = m.agent_id
        JOIN channels c ON c.id = m.channel_id
      WHERE c.workspace_id = ${workspace} AND c.name = ${channel} ORDER BY a.name`,
  ]);
  return channels?.length === 1 ? (members ?? []) : undefined;
}

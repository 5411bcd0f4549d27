import { sql } from '../../support/provider/sql.ts';
import type { Site } from './site.ts';

/** Rows for an agent as if their posts had met nobody. */
export async function plantRows(site: Site, agent: string, count: number): Promise<void> {
  const list = JSON.stringify(Array.from({ length: count }, (_, index) => index + 1));
  await site.stage.sql(
    sql(
      `INSERT INTO messages (id, workspace_id, type, data, created_at)
       SELECT ? || value, ?, 'message', '{"channel":"general","from":"bench","text":"planted"}', 1 FROM json_each(?)`,
      `${agent}_m`,
      site.workspace,
      list,
    ),
    sql(
      `INSERT INTO deliveries (id, workspace_id, message_id, agent_id, seq, created_at)
       SELECT ? || value, ?, ? || value, ?, value, 1 FROM json_each(?)`,
      `${agent}_d`,
      site.workspace,
      `${agent}_m`,
      agent,
      list,
    ),
    sql('UPDATE agents SET delivery_seq = ? WHERE id = ?', count, agent),
  );
}

export const upTo = (last: number): number[] => Array.from({ length: last }, (_, index) => index + 1);

export interface Planted {
  readonly id: string;
  readonly name: string;
}

/** Agents `a1`, `a2` … of the provider `broker`, in the channel `general`. */
export async function plantAgents(site: Site, count: number): Promise<readonly Planted[]> {
  const agents = upTo(count).map((nth) => ({ id: `${site.workspace}_a${nth}`, name: `a${nth}` }));
  await site.api('POST', '/v1/channels', { name: 'general' });
  const each = (text: string) => sql(text, site.workspace, site.node, JSON.stringify(agents));
  await site.stage.sql(
    each(`INSERT INTO agents (id, workspace_id, name, token_hash, location_type, location_node_id, provider_name, created_at)
      SELECT value ->> 'id', ?, value ->> 'name', value ->> 'id', 'via_node', ?, 'broker', 1 FROM json_each(?)`),
    each(`INSERT INTO agent_node_bindings (id, workspace_id, agent_id, node_id, created_at, updated_at)
      SELECT value ->> 'id', ?, value ->> 'id', ?, 1, 1 FROM json_each(?)`),
    sql(
      `INSERT INTO channel_members (channel_id, agent_id, joined_at)
       SELECT c.id, j.value ->> 'id', 1 FROM channels c, json_each(?) j WHERE c.workspace_id = ? AND c.name = 'general'`,
      JSON.stringify(agents),
      site.workspace,
    ),
  );
  return agents;
}

/** Posts `post 1`, `post 2` … that wait for each of the agents, which had none before. */
export async function plantPosts(site: Site, agents: readonly Planted[], count: number): Promise<void> {
  const ids = JSON.stringify(agents.map(({ id }) => id));
  const each = (text: string) => sql(text, site.workspace, `${agents[0]?.id}_m`, JSON.stringify(upTo(count)));
  await site.stage.sql(
    each(`INSERT INTO messages (workspace_id, id, type, data, created_at)
      SELECT ?, ? || value, 'message', json_object('channel', 'general', 'from', 'ops', 'text', 'post ' || value), 1
      FROM json_each(?)`),
    sql(
      `INSERT INTO deliveries (id, workspace_id, message_id, agent_id, seq, created_at)
       SELECT a.value || '_d' || n.value, ?, ? || n.value, a.value, n.value, 1 FROM json_each(?) a, json_each(?) n`,
      site.workspace,
      `${agents[0]?.id}_m`,
      ids,
      JSON.stringify(upTo(count)),
    ),
    sql('UPDATE agents SET delivery_seq = ? WHERE id IN (SELECT value FROM json_each(?))', count, ids),
  );
}
